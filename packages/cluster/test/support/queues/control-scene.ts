import { codeOf } from '@conclave/core'
import type { QueuedTask } from '../../../src/queues/client/queued-task.ts'
import { FINAL } from './flow-plan.ts'
import { QueueWorld } from './queue-world.ts'
import type { TaskCode } from './scripted-flow.ts'

const FOLD_LIMITS = { commits: 4, bytes: 1e6, ageMs: 2_000 }

export type Context = Parameters<TaskCode>[1]

/** Makes the task a dead letter. */
export function die(): never {
  throw new Error(FINAL)
}

/** Returns its input, and dies if that begins with `bad`. */
function echo(input: unknown): unknown {
  return typeof input === 'string' && input.startsWith('bad') ? die() : input
}

/** One node that runs `task`, and a producer. The log folds often. */
export async function startScene(
  task: (input: never, context: Context) => unknown = echo,
  { foldLimits = FOLD_LIMITS, slots = 1 } = {},
) {
  const world = await QueueWorld.start({ foldLimits })
  const producer = await world.addProducer()
  const queue = producer.queue()
  /** The input of each attempt. */
  const begun: unknown[] = []
  const code: TaskCode = async (text, context) => {
    begun.push(JSON.parse(text))
    return (await task(JSON.parse(text) as never, context)) ?? null
  }
  const does = <T>(call: Promise<T>): Promise<T> => world.passing(call)
  const start = async (): Promise<void> => {
    world.addNode(slots, { code })
    await does(queue.stats())
  }
  const stop = async (): Promise<void> => {
    await world.advance(200)
    for (const node of world.nodes) world.kill(node)
    await world.advance(200)
  }
  await start()
  return {
    ...{ world, producer, queue, begun, does, start, stop },
    /** The next leader loads what this leader has stored. */
    takeOver: () => stop().then(start),
    /** Resolves to the result, or to the code of the error. */
    endOf: (handle: QueuedTask) => does(handle.result().catch(codeOf)),
    async skip(ms: number): Promise<void> {
      world.leader!.leader!.queues!.skip(ms)
      await world.advance(200)
    },
    [Symbol.asyncDispose]: () => world[Symbol.asyncDispose](),
  }
}
