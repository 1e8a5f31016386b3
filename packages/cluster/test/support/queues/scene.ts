import type { Add } from './history.ts'
import { QueueWorld, type QueueWorldOptions } from './queue-world.ts'
import type { Order, SimulatedProducer } from './simulated-producer.ts'

export const OFTEN = { foldLimits: { commits: 4, bytes: 1e6, ageMs: 2_000 } }

/** A world with one producer. The first node leads, and the others work. */
export async function startScene(nodes: number, options: QueueWorldOptions = OFTEN) {
  const world = await QueueWorld.start(options)
  const producer = await world.addProducer()
  for (let count = 0; count < nodes; count++) {
    world.addNode()
    await world.advance(0)
  }
  if (nodes > 0) await world.passing(producer.queue().stats())
  const runsOf = ({ script }: Add) => world.history.runs.filter(({ serial }) => serial === script.serial)
  return {
    world,
    producer,
    queue: producer.queue(),
    runsOf,
    pass: <T>(promise: Promise<T>) => world.passing(promise),
    /** Resolves when the add has resolved. */
    async add(order?: Order): Promise<Add & Required<Pick<Add, 'task'>>> {
      const add = producer.add(order)
      await world.advance(0)
      await world.until(() => add.task === undefined && 'an add does not resolve')
      return add as Add & Required<Pick<Add, 'task'>>
    },
    untilBegun: (add: Add) => world.until(() => runsOf(add).length === 0 && 'a task does not begin'),
    untilOver: (...adds: Add[]) =>
      world.until(() => adds.some(({ result }) => result === undefined) && 'a task does not end'),
    async replaceLeader(): Promise<void> {
      world.kill(world.leader!)
      world.addNode()
      await world.passing(producer.queue().stats())
    },
    [Symbol.asyncDispose]: () => world[Symbol.asyncDispose](),
  }
}

/** Runs short tasks, so that the workers fetch further tasks with these options ahead. */
export async function warmUp(
  { world, producer }: { world: QueueWorld; producer: SimulatedProducer },
  order: Order = {},
) {
  const adds = Array.from({ length: 80 }, () => producer.add({ ...order, runMs: 0 }))
  await world.until(() => adds.some(({ result }) => result === undefined) && 'a task does not end')
}
