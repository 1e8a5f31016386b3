import { messageOf } from '@conclave/core'
import { seededRandom } from '@conclave/testing'
import { LOAN_MS } from '../../../src/queues/ledger/fold.ts'
import { between, choose } from '../seeds.ts'
import { isLookForRivals } from '../memory-store.ts'
import type { Rules } from './checker.ts'
import { replaceNode } from './faults.ts'
import type { History } from './history.ts'
import { QueueWorld } from './queue-world.ts'
import {
  act,
  addSleeper,
  finish,
  FOLD_AGE_MS,
  settingsOf,
  TAKEOVER_MS,
  underFaults,
  unfinished,
} from './scenarios.ts'

/** A shelf has about three tasks. */
const SHELVES = { ledgerBytes: 2_000, frontBytes: 600, shelfBytes: 600, soonMs: 500 }
/** Longer than a request pins its task in the ledger. */
const TOP_UP_MS = 30_000
const FOLD_LIMITS = { commits: 5, bytes: 1e6, ageMs: FOLD_AGE_MS, shelves: SHELVES }

/** Like `simulateQueues`, with a backlog in a store that fails, loses answers, and answers late. */
export async function simulateShelves(seed: number, { plainTasks = 0 } = {}): Promise<History> {
  const source = seededRandom(seed)
  const random = (): number => source.float()
  await using world = await QueueWorld.start({ seed, foldLimits: FOLD_LIMITS })
  const { store } = world
  const settings = { ...settingsOf(random), maxBytes: null }
  const rules = { settings: { q: settings, r: settings }, isOrderly: random() < 0.5 }
  try {
    for (let count = 0; count < 2; count++) await world.addProducer()
    await world.openStore()
    await addSleeper(world)
    for (const name of ['q', 'r']) await world.passing(world.producers[0]!.queue(name).configure(settings))
    for (let count = 0; count < 20; count++) act(world, random, false)
    for (let count = 0; count < plainTasks; count++) world.producers[0]!.add({})
    // A takeover that `act` has planned would start a worker, which runs the backlog before it can move.
    await world.advance(TAKEOVER_MS)
    world.addNode(1, { only: 'leads' })
    await untilShelved(world)
    for (let count = between(random, 1, 3); count > 0; count--) world.addNode(between(random, 1, 2))
    const failureRate = choose(random, [0, 0.1, 0.5])
    store.fail = () => random() < failureRate && choose(random, [true, 'answer'] as const)
    store.delayMs = () => choose(random, [0, 0, 20, 300, 6_000])
    await underFaults(world, random, rules.isOrderly, () => act(world, random, false))
    store.fail = false
    store.delayMs = 0
    await finishWithStore(world, rules)
  } catch (cause) {
    throw new Error(`seed ${seed}: ${messageOf(cause)}`, { cause })
  }
  return world.history
}

/** The random tasks may all be pinned or fit into the fronts. The leader then looks again only after the ledger has grown. */
async function untilShelved(world: QueueWorld): Promise<void> {
  const { clock } = world.simulated
  let topUpAtMs = clock.nowMs() + TOP_UP_MS
  await world.until(() => {
    if (world.store.pages().length > 0) return false
    if (clock.nowMs() >= topUpAtMs) {
      topUpAtMs += TOP_UP_MS
      for (let count = 0; count < 30; count++) world.producers[0]!.add({})
    }
    return 'nothing moves to the store'
  })
}

/**
 * A fixed course in which a backlog moves to the store and back. The leader dies at this step: at a write to the servers, or at a
 * request to the store, which then still has its effect. Resolves to `false` if the course has fewer steps.
 */
export async function killShelverAtStep(step: number): Promise<boolean> {
  await using world = await QueueWorld.start({ foldLimits: FOLD_LIMITS })
  const producer = await world.addProducer()
  await world.openStore()
  await addSleeper(world)
  await world.passing(producer.queue().pause())
  for (let at = 0; at < 22; at++) producer.add(at % 2 === 0 ? { orderKey: 'a' } : {})
  let steps = 0
  const isDeath = (): boolean => {
    if (++steps !== step) return false
    replaceNode(world, world.leader!)
    return true
  }
  world.onWrite = () => (isDeath() ? 'cut' : 'pass')
  world.store.delayMs = request =>
    world.leader !== undefined && !isLookForRivals(request) && isDeath() ? 3_000 : 10
  for (let count = 0; count < 2; count++) world.addNode()
  await world.until(() => world.store.pages().length < 2 && 'nothing moves to the store')
  await world.advance(500)
  producer.add({ orderKey: 'a' })
  await world.passing(producer.queue().resume())
  await world.until(() => unfinished(world))
  await world.advance(FOLD_AGE_MS)
  world.onWrite = () => 'pass'
  world.store.delayMs = 0
  await finishWithStore(world, { settings: {}, isOrderly: true }).catch((cause: unknown) => {
    throw new Error(`step ${step}: ${messageOf(cause)}`, { cause })
  })
  return steps >= step
}

/** A late write of a dead leader stays until the next term. Then the store has exactly what the ledger names. */
async function finishWithStore(world: QueueWorld, rules: Rules): Promise<void> {
  await finish(world, rules)
  await world.advance(2 * LOAN_MS)
  replaceNode(world, world.leader!)
  const named = (): string =>
    Array.from(world.auditor.ledger.shelves.values(), ({ summary }) => summary.object)
      .sort()
      .join()
  const stored = (): string => world.store.pages().join()
  await world.until(
    () => named() !== stored() && `the ledger names ${named()}, but the store has ${stored()}`,
  )
}
