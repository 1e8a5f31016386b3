import { takeTurns } from '../../cluster/turns.ts'
import type { Comparison, Turn } from '../harness/comparison.ts'
import { Stage, type Settings } from '../harness/stage.ts'
import type { System } from '../harness/system.ts'

const COLD_LOAD: AwaitedLoad = { task: 'deliver', producers: 100, processes: 1 }
const COLD_SECONDS = 5
const WARM_UP_TASKS = { busy: 50_000, light: 5_000 }

export interface AwaitedLoad {
  readonly task: string
  /** The producers of all processes together. */
  readonly producers: number
  readonly processes: number
  /** The length of each input's URL. Default: about 50. */
  readonly paddingChars?: number
}

/** Each producer adds one task, awaits its result, and adds the next. */
export function awaited(title: string, load: AwaitedLoad): Comparison {
  return {
    title,
    unit: 'task',
    details: ['99th percentile, ms'],
    processes: load.processes,
    warmUp: { tasks: WARM_UP_TASKS[load.producers > 1 ? 'busy' : 'light'] },
    run: (stage, seconds) => addAndAwait(stage, load, seconds),
  }
}

/** Each turn starts new processes, whose code V8 has not compiled yet. */
export async function measureColdStart(systems: readonly System[], settings: Settings): Promise<void> {
  const contenders = systems.map(system => ({
    name: system.name,
    async measure(): Promise<number[]> {
      await using stage = await Stage.start(system, settings)
      const { value, seconds } = await stage.measure(() => addAndAwait(stage, COLD_LOAD, COLD_SECONDS))
      return [value.tasks / seconds]
    },
  }))
  const title = '100 producers that await results, in the first five seconds'
  await takeTurns({ title, columns: ['tasks per second'], rounds: settings.turns }, contenders)
}

async function addAndAwait(
  stage: Stage,
  { task, producers, processes, paddingChars }: AwaitedLoad,
  seconds: number,
): Promise<Turn> {
  const calls = stage.producers.map(each =>
    each.call('addAndAwait', task, producers / processes, seconds, paddingChars),
  )
  const latencies = Float64Array.from((await Promise.all(calls)).flat()).sort()
  return { tasks: latencies.length, details: [latencies[Math.floor(latencies.length * 0.99)]!] }
}
