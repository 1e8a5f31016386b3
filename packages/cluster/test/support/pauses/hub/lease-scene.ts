import { expect } from 'vitest'
import { withHub, type HubWorld, type HubWorldOptions } from './hub-world.ts'

/** The task `hang` runs until its signal aborts, except on the worker `rival`. The times are those of the virtual clock. */
async function start(world: HubWorld) {
  const told: string[] = []
  const tokens: bigint[] = []
  const producer = await world.connect('producer')
  const addWorker = async (name: string) => {
    const application = await world.connect(name)
    const handler = (_, { task, signal, attempt, fencingToken }) => {
      told.push(`${task} begins on ${name}`)
      tokens.push(fencingToken)
      if (task !== 'hang' || name === 'rival') return `${name} ${attempt}`
      return new Promise(resolve =>
        signal.addEventListener('abort', () => resolve(told.push(`${task} aborts on ${name}`))),
      )
    }
    return Object.assign(application, { worker: await application.queue().work(handler, { concurrency: 4 }) })
  }
  const queue = producer.queue()
  const w = await addWorker('w')
  return {
    ...{ world, told, tokens, queue, w, addWorker },
    cluster: producer.cluster,
    /** Resolves when `w` runs the task, and the rival is idle. */
    async hang(options) {
      const task = await queue.add('hang', null, options)
      await world.sleep(1_000)
      await addWorker('rival')
      expect(told.splice(0)).toEqual(['hang begins on w'])
      return task
    },
    /** Resolves to the whole seconds until the promise settles. */
    async secondsFor(promise: Promise<unknown>) {
      const startMs = world.clock.nowMs()
      await promise.catch(() => {})
      return Math.round((world.clock.nowMs() - startMs) / 1_000)
    },
  }
}

export const story = (
  tell: (scene: Awaited<ReturnType<typeof start>>) => Promise<void>,
  options?: HubWorldOptions,
) => withHub(async world => tell(await start(world)), options)
