import { WARM_UP_SECONDS, type Comparison, type Turn } from '../harness/compare.ts'

const FIRST_COUNT = 2_000

/**
 * One process adds batches while the workers drain the queue. The time runs from the first add to the end of the last
 * task. The systems differ too much for one number of tasks, so each gets as many as it runs in about `seconds`.
 */
export function bulk(seconds: number): Comparison {
  return {
    title: 'Adding in bulk and draining',
    unit: 'task',
    details: ['tasks in a turn'],
    processes: 1,
    async prepare(stage) {
      const { producer } = stage
      let count = FIRST_COUNT
      const runTurn = async (): Promise<Turn> => {
        const tasks = count
        const startMs = performance.now()
        await producer.call('addInBulk', { task: 'deliver', count: tasks })
        await producer.call('drained')
        count = Math.ceil((tasks * seconds * 1_000) / (performance.now() - startMs))
        return { tasks, details: [tasks] }
      }
      // These turns also find the number of tasks.
      const endMs = performance.now() + stage.warmUpSeconds(WARM_UP_SECONDS) * 1_000
      while (performance.now() < endMs) await runTurn()
      return runTurn
    },
  }
}
