import { WARM_UP_SECONDS, type Comparison, type Turn } from '../harness/compare.ts'
import type { Stage } from '../harness/stage.ts'

export interface AwaitedLoad {
  readonly task: string
  /** The producers of all processes together. */
  readonly producers: number
  readonly processes: number
  readonly seconds: number
}

/** Each producer adds one task, awaits its result, and adds the next. */
export function awaited(title: string, load: AwaitedLoad): Comparison {
  return {
    title,
    unit: 'task',
    details: ['99th percentile, ms'],
    processes: load.processes,
    async prepare(stage) {
      // A process that runs few tasks warms up more slowly.
      const isSlow = load.processes > 1 || load.producers === 1
      await addAndAwait(stage, { ...load, seconds: stage.warmUpSeconds(WARM_UP_SECONDS * (isSlow ? 2 : 1)) })
      return () => addAndAwait(stage, load)
    },
  }
}

async function addAndAwait(
  stage: Stage,
  { task, producers, processes, seconds }: AwaitedLoad,
): Promise<Turn> {
  const calls = stage.producers.map(each => each.call('addAndAwait', task, producers / processes, seconds))
  const latencies = Float64Array.from((await Promise.all(calls)).flat()).sort()
  return { tasks: latencies.length, details: [latencies[Math.floor(latencies.length * 0.99)]!] }
}
