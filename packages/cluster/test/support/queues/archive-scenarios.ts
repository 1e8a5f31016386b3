import { codeOf, messageOf } from '@conclave/core'
import { seededRandom } from '@conclave/testing'
import { ARCHIVE_LIMITS } from '../../../src/queues/archive/archive-machine.ts'
import { namedObjects } from '../../../src/queues/leader/repair/named-objects.ts'
import { SHELF_LIMITS } from '../../../src/queues/shelf/shelf-limits.ts'
import { isLookForRivals } from '../memory-store.ts'
import { replaceNode } from './faults.ts'
import type { Add } from './history.ts'
import { QueueWorld } from './queue-world.ts'
import { addSleeper, finish, FOLD_AGE_MS, unfinished } from './scenarios.ts'

const BRIEF_MS = 15_000
const ROUNDS = 4
/** Every second page causes a move, and most moves cause a merge. */
const ARCHIVE = { ...ARCHIVE_LIMITS, pages: 1, bundleBytes: 400, blockRows: 4, scanBytes: 0 }

/** A world whose outcomes move to its store at once. Those of the queue `brief` expire during a scenario. */
export async function startArchiveWorld(seed = 1): Promise<QueueWorld> {
  const foldLimits = { commits: 4, bytes: 1e6, ageMs: FOLD_AGE_MS, shelves: SHELF_LIMITS, archive: ARCHIVE }
  const world = await QueueWorld.start({ seed, foldLimits })
  await world.openStore()
  const producer = await world.addProducer()
  await addSleeper(world)
  for (let count = 0; count < 3; count++) world.addNode()
  await world.passing(producer.queue('brief').configure({ retentionMs: BRIEF_MS }))
  return world
}

/**
 * A fixed course of moves, merges, look-ups and removals. The leader dies at this step: at a request to the store, before a write to
 * the servers, or between that write and its reply. Resolves to `false` if the course has fewer steps.
 */
export async function killArchivistAtStep(step: number): Promise<boolean> {
  await using world = await startArchiveWorld()
  let steps = 0
  world.onWrite = leader => {
    if (++steps !== step) return 'pass'
    replaceNode(world, leader)
    return 'cut'
  }
  world.store.delayMs = request => {
    if (isLookForRivals(request) || ++steps !== step) return 1
    replaceNode(world, world.leader!)
    // The request of the dead leader takes effect under the next one.
    return 1_500
  }
  await runCourse(world, `step ${step}`, () => (steps = steps >= step ? Infinity : -Infinity))
  return steps > 0
}

/** The same course, while the store fails and answers late, and leaders die. */
export async function simulateArchive(seed: number): Promise<void> {
  await using world = await startArchiveWorld(seed)
  const random = seededRandom(seed)
  world.store.fail = () => random.float() < 0.2 && (random.float() < 0.5 || 'answer')
  world.store.delayMs = () => {
    if (random.float() < 0.02) world.later(0, () => world.leader && replaceNode(world, world.leader))
    return random.float() < 0.1 ? 3_000 * random.float() : 5
  }
  await runCourse(world, `seed ${seed}`, () => Object.assign(world.store, { fail: false, delayMs: 0 }))
}

async function runCourse(world: QueueWorld, name: string, endFaults: () => unknown): Promise<void> {
  const producer = world.producers[0]!
  const lasting: Add[] = []
  try {
    for (let round = 0; round < ROUNDS; round++) {
      lasting.push(producer.add({ key: `key-${round}` }), producer.add())
      producer.add({ queue: 'brief' })
      await world.until(() => unfinished(world))
      await world.advance(FOLD_AGE_MS)
      await checkResults(world, [lasting[round]!], 'STORE_UNAVAILABLE')
    }
    await world.advance(BRIEF_MS + FOLD_AGE_MS)
    endFaults()
    // Late writes of dead leaders arrive, and the next term sweeps them.
    await world.advance(10_000)
    replaceNode(world, world.leader!)
    await checkResults(world, lasting)
    await finish(world, { settings: {}, isOrderly: true })
    await checkStore(world, lasting.length)
  } catch (cause) {
    throw new Error(`${name}: ${messageOf(cause)}`, { cause })
  }
}

async function checkResults(world: QueueWorld, adds: readonly Add[], excused?: string): Promise<void> {
  for (const { task, result } of adds) {
    const found: unknown = await world.passing(world.producers[0]!.task(task!.id).result().catch(codeOf))
    if (found !== excused && JSON.stringify(found) !== JSON.stringify(result))
      throw new Error(`task ${task!.id} has the result ${JSON.stringify(found)}`)
  }
}

async function checkStore(world: QueueWorld, lasting: number): Promise<void> {
  const { auditor, store, zk, layout } = world
  let ledger
  while ((ledger = await world.passing(auditor.compare())) === undefined) await world.advance(FOLD_AGE_MS)
  const named = [...(await namedObjects(ledger, auditor.readObject)).names].sort()
  if (named.join() !== store.pages().join())
    throw new Error(`the ledger names ${named.join()}, but the store has ${store.pages().join()}`)
  const { outcomes } = ledger.archive.totals()
  if (outcomes === 0 || outcomes > lasting) throw new Error(`the store has ${outcomes} outcomes`)
  if ([...world.loggedErrors].some(message => message.includes('damaged')))
    throw new Error('a leader has reported damage')
  // An object whose reads keep failing is listed too, but only until it can be read.
  const listed =
    (await zk.exists(layout.damage)) === null ? '[]' : String((await zk.getData(layout.damage)).data)
  if (listed !== '[]') throw new Error(`objects count as unreadable: ${listed}`)
}
