import type { Comparison } from '../harness/comparison.ts'
import type { Stage } from '../harness/stage.ts'

const FIRST_COUNT = 2_000
const WARM_UP_TASKS = 200_000

/**
 * One process adds batches while the workers drain the queue. The time runs from the first add to the end of the last
 * task. The systems differ too much for one number of tasks, so each gets as many as it runs in about one turn.
 */
export function bulk(): Comparison {
  const throughputs = new Map<Stage, number>()
  return {
    title: 'Adding in bulk and draining',
    unit: 'task',
    details: [],
    processes: 1,
    warmUp: { tasks: WARM_UP_TASKS },
    async run(stage, seconds) {
      const throughput = throughputs.get(stage)
      const tasks = throughput === undefined ? FIRST_COUNT : Math.ceil(throughput * seconds)
      const startMs = performance.now()
      await stage.producer.call('addInBulk', { task: 'deliver', count: tasks })
      await stage.producer.call('drained')
      throughputs.set(stage, (tasks * 1_000) / (performance.now() - startMs))
      return { tasks, details: [] }
    },
  }
}
