import { messageOf } from '@conclave/core'
import { seededRandom } from '@conclave/testing'
import type { QueueChanges } from '../../../src/queues/model/queue-settings.ts'
import { between, choose } from '../seeds.ts'
import { checkHistory, type Rules } from './checker.ts'
import { DEATHS, PARTITIONS, replaceNode } from './faults.ts'
import type { History } from './history.ts'
import { QueueWorld } from './queue-world.ts'
import type { Order } from './simulated-producer.ts'

const DAY_MS = 24 * 3_600_000
export const FOLD_AGE_MS = 2_000
/** A takeover that `act` plans comes within this time. */
export const TAKEOVER_MS = 300
const ROUNDS = 25
/** With its other fields, the input is just below the largest input that the log takes. */
const LARGE = 'x'.repeat(255 * 1024)

/** Runs random tasks under random faults. Throws if a guarantee breaks. */
export async function simulateQueues(seed: number): Promise<History> {
  const source = seededRandom(seed)
  const random = (): number => source.float()
  const foldLimits = { commits: choose(random, [2, 5, 20]), bytes: 1024 * 1024, ageMs: FOLD_AGE_MS }
  await using world = await QueueWorld.start({ seed, foldLimits })
  const rules = { settings: { q: settingsOf(random), r: settingsOf(random) }, isOrderly: random() < 0.5 }
  try {
    for (let count = 0; count < 2; count++) await world.addProducer()
    for (const [name, settings] of Object.entries(rules.settings))
      await world.passing(world.producers[0]!.queue(name).configure(settings))
    await addSleeper(world)
    for (let count = between(random, 1, 3); count > 0; count--) world.addNode(between(random, 1, 4))
    const isLarge = random() < 0.05
    await underFaults(world, random, rules.isOrderly, () => {
      act(world, random, isLarge)
      // The checker knows only the first limits, and ignores them after partitions.
      if (!rules.isOrderly && random() < 0.1) {
        // A shorter period deletes the dead letters, before a producer that is cut off can get their errors.
        const { deadLetterMs: _, ...limits } = settingsOf(random)
        world.producers[1]!.queue('q').configure(limits).catch(ignore)
      }
    })
    await finish(world, rules)
  } catch (cause) {
    throw new Error(`seed ${seed}: ${messageOf(cause)}`, { cause })
  }
  return world.history
}

/** Calls `act` again and again, between faults. */
export async function underFaults(
  world: QueueWorld,
  random: () => number,
  isOrderly: boolean,
  act: () => void,
): Promise<void> {
  const faults = Object.entries(isOrderly ? DEATHS : { ...DEATHS, ...PARTITIONS })
  const [deathRate, lossRate] = [choose(random, [0, 0.01, 0.04]), choose(random, [0, 0.02])]
  world.onWrite = world.onWorkerWrite = node => {
    if (random() >= deathRate) return !isOrderly && random() < lossRate ? 'cut' : 'pass'
    replaceNode(world, node, choose(random, [0, 500]))
    return 'cut'
  }
  world.onProducerWrite = () => (random() < 4 * lossRate ? 'cut' : 'pass')
  for (let round = 0; round < ROUNDS; round++) {
    act()
    if (random() < 0.2) {
      const [name, fault] = choose(random, faults)
      // The fault comes while the messages of this round are on their way.
      for (let turns = between(random, 0, 12); turns > 0; turns--) await new Promise(setImmediate)
      world.history.tell(name, '')
      fault(world, random)
    }
    await world.advance(choose(random, [0, 10, 50, 200, 800]))
  }
  world.onWrite = world.onWorkerWrite = world.onProducerWrite = () => 'pass'
}

/**
 * A fixed course of adds to the inbox and to the leader, folds, merges and clean-ups. The leader dies at this step: before a
 * write, or between the write and its reply. Resolves to `false` if the course has fewer steps.
 */
export async function killLeaderAtStep(step: number): Promise<boolean> {
  await using world = await QueueWorld.start({ foldLimits: { commits: 3, bytes: 1e6, ageMs: FOLD_AGE_MS } })
  let steps = 0
  world.onWrite = leader => {
    if (++steps !== step) return 'pass'
    replaceNode(world, leader)
    return 'cut'
  }
  const producer = await world.addProducer()
  await addSleeper(world)
  const addSome = async (): Promise<void> => {
    producer.add({ orderKey: 'a', failures: 1, backoff: { delayMs: 100 } })
    producer.add({ orderKey: 'a' })
    producer.add({ debounceKey: 'b', delayMs: 300 })
    producer.add({ dedupKey: 'c', dedupMs: 200 })
    producer.add({ failures: 1, attempts: 1 })
    await world.advance(200)
  }
  await addSome()
  for (let count = 0; count < 3; count++) world.addNode()
  await addSome()
  await addSome()
  await world.until(() => unfinished(world))
  await world.advance(FOLD_AGE_MS)
  world.onWrite = () => 'pass'
  await finish(world, { settings: {}, isOrderly: true }).catch((cause: unknown) => {
    throw new Error(`step ${step}: ${messageOf(cause)}`, { cause })
  })
  return steps >= step
}

/** Waits for all tasks, and checks the history, the leader's view, and what remains on the server. */
export async function finish(world: QueueWorld, rules: Rules): Promise<void> {
  const { history, auditor, layout, zk } = world
  await world.until(() => unfinished(world))
  // A fold also removes what earlier leaders have left behind.
  const queue = (await world.addProducer()).queue('sleeper')
  let ledger
  while (ledger === undefined || (await zk.getChildren(layout.queues.log)).children.length > 0) {
    await world.passing(queue.configure({}))
    await world.advance(2 * FOLD_AGE_MS)
    ledger = await world.passing(auditor.compare())
    if (world.simulated.clock.nowMs() > 300_000) history.fail('the log is never removed')
  }
  await world.until(() => unfinished(world))
  history.problems.push(...checkHistory(history, rules))
  const [pages, inbox] = await Promise.all(
    [layout.queues.pages, layout.queues.inbox].map(async path => (await zk.getChildren(path)).children),
  )
  // The manifest has one spare.
  if (pages!.length > ledger.pages.length + ledger.outcomePages.length + 1 || inbox!.length > 0)
    history.fail(`znodes are left over among ${[...pages!, ...inbox!].join()}`)
  if ((await world.passing(queue.stats())).delayed !== 1) history.fail('the sleeper is lost')
  history.assertNoProblems()
}

/** A task that is delayed for a day stays in the pages through all folds. */
export async function addSleeper(world: QueueWorld): Promise<void> {
  await world.passing(world.producers[0]!.queue('sleeper').add('work', null, { delayMs: DAY_MS }))
}

/** Returns what keeps the simulation from its end. */
export function unfinished({ history, auditor: { ledger }, nodes, leader }: QueueWorld): string | false {
  if (nodes.size === 0 || leader === undefined) return 'there is no leader'
  const add = history.adds.find(({ state, result }) => state === 'pending' || (state === 'added' && !result))
  if (add !== undefined) return `add ${add.script.serial} (${add.task?.id}) is ${add.state} without a result`
  const { kinds, details, ids } = ledger.tasks
  const slot = kinds.findIndex((kind, at) => kind && kind.kind.queue !== 'sleeper' && !details[at]?.state)
  return slot >= 0 && `task ${ids[slot]} does not end`
}

export function settingsOf(random: () => number): QueueChanges {
  const maybe = <T>(value: T): T | null => (random() < 0.25 ? value : null)
  return {
    concurrency: maybe(between(random, 1, 3)),
    keyConcurrency: maybe(between(random, 1, 2)),
    rateLimit: maybe({ max: between(random, 3, 8), durationMs: 500 }),
    keyRateLimit: maybe({ max: between(random, 1, 3), durationMs: 400 }),
    maxBytes: maybe(1_500),
    deadLetterMs: maybe(0),
  }
}

/** What the users do in one round. */
export function act(world: QueueWorld, random: () => number, isLarge: boolean): void {
  const producer = choose(random, world.producers)
  const { adds } = world.history
  for (let count = between(random, 0, 4); count > 0; count--) {
    const aborter = random() < 0.1 ? new AbortController() : undefined
    if (aborter !== undefined) world.later(choose(random, [0, 100]), () => aborter.abort())
    const padding = isLarge && random() < 0.3 ? LARGE : undefined
    producer.add({ ...orderOf(random), padding, signal: aborter?.signal })
  }
  const choice = random()
  if (choice < 0.15) choose(random, adds.slice(-6))?.task?.cancel().catch(ignore)
  else if (choice < 0.2) producer.queue('r').retryDead().catch(ignore)
  else if (choice < 0.25) {
    const queue = producer.queue('q')
    const resume = (): void => void queue.resume().catch(resume)
    queue.pause().catch(ignore)
    world.later(500, resume)
  } else if (choice < 0.28) cancelBeforeTakeover(world, random)
}

/** The next leader finds a task whose predecessor may still be stopping. */
function cancelBeforeTakeover(world: QueueWorld, random: () => number): void {
  const producer = choose(random, world.producers)
  const orderKey = `behind ${world.history.adds.length}`
  const first = producer.add({ orderKey, runMs: 2_000 })
  producer.add({ orderKey })
  world.later(200, () => void first.task?.cancel().catch(ignore))
  world.later(choose(random, [200, TAKEOVER_MS]), () => world.leader && replaceNode(world, world.leader))
}

function ignore(): void {}

function orderOf(random: () => number): Order {
  const key = choose(random, ['a', 'b', 'c'])
  const placings = [
    {},
    { key },
    { orderKey: key },
    { orderKey: key },
    { dedupKey: key, dedupMs: choose(random, [undefined, 500]) },
    { debounceKey: `changes of ${key}`, delayMs: 200 },
    { delayMs: between(random, 1, 2_000), orderKey: choose(random, [undefined, key]) },
  ]
  return {
    queue: choose(random, ['q', 'q', 'r']),
    task: choose(random, ['work', 'work', 'other']),
    runMs: choose(random, [0, 10, 10, 100, 600]),
    failures: choose(random, [0, 0, 0, 0, 1, 3]),
    waitMs: choose(random, [1_000, 10_000, 10_000]),
    ...choose(random, [{}, {}, { attempts: 2 }, { priority: 1, backoff: { delayMs: 100 } }]),
    ...choose(random, placings),
  }
}
