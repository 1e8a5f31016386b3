// @module-tag ci

import { afterEach, expect, test, vi } from 'vitest'
import { WaitKeeper } from '../../src/dispatch/waits/wait-keeper.ts'
import { QueueMachine } from '../../src/queues/machine/queue-machine.ts'
import { Effects } from '../../src/queues/state/effects.ts'
import { LedgerWriter } from '../../src/queues/leader/records/ledger-writer.ts'
import { Ledger } from '../../src/queues/ledger/ledger.ts'
import { Page } from '../../src/queues/ledger/structures/page.ts'
import { OutcomeWatch } from '../../src/queues/client/outcome-watch.ts'
import { OrderKeys } from '../../src/queues/ready/order-keys.ts'
import { Turns } from '../../src/queues/ready/turns.ts'
import { decodeQueuedInput, encodeQueuedInput } from '../../src/base/tasks/queued-input.ts'
import type { Plan } from '../support/queues/flow-plan.ts'
import { killFlowAtStep, simulateFlows } from '../support/queues/flow-scenarios.ts'
import { QueueWorld } from '../support/queues/queue-world.ts'
import { addSleeper, finish, killLeaderAtStep, simulateQueues } from '../support/queues/scenarios.ts'

const FLOWS: Record<string, Plan[]> = {
  'steps, children and waits': [
    { kind: 'flaky', name: 'a', ms: 10 },
    {
      kind: 'all',
      name: 'b',
      parts: [
        { kind: 'child', name: 'c', plan: { kind: 'step', name: 'c/', ms: 10 } },
        { kind: 'doomed', name: 'd' },
        { kind: 'event', name: 'e' },
      ],
    },
    {
      kind: 'race',
      name: 'f',
      parts: [
        { kind: 'sleep', name: 'g', ms: 100 },
        { kind: 'step', name: 'h', ms: 10 },
      ],
    },
  ],
  'a map': [{ kind: 'map', name: 'a', count: 4, ms: 10, isPadded: true }],
  'lent slots': [
    {
      kind: 'all',
      name: 'a',
      parts: [
        { kind: 'job', name: 'b', count: 2, ms: 10, isNested: true },
        { kind: 'task', name: 'c', ms: 10 },
      ],
    },
  ],
}

afterEach(() => void vi.restoreAllMocks())

test('queues - keep their guarantees if the leader dies at any write', async () => {
  let step = 1
  while (await killLeaderAtStep(step)) step++
  expect(step).toBeGreaterThan(50)
})

test('queues - keep their guarantees under random faults', { tags: ['full'] }, async () => {
  const seen = new Set<string>()
  for (let seed = 100; seed < 140; seed++)
    for (const what of (await simulateQueues(seed)).counts.keys()) seen.add(what)
  const wanted = ['reloads', 'depose a leader that lives on', 'kill all nodes', 'QUEUE_FULL', 'ABORTED']
  expect([...seen]).toEqual(expect.arrayContaining(wanted))
})

test.for(
  Object.keys(FLOWS).flatMap(
    name =>
      [
        [name, 'leader'],
        [name, 'workers'],
      ] as const,
  ),
)('flow with %s - has its result after a death of the %s at any write', async ([name, victim]) => {
  let step = 1
  while (await killFlowAtStep({ kind: 'sequence', name: 'flow', parts: FLOWS[name]! }, step, victim)) step++
  expect(step).toBeGreaterThan(20)
})

test('flows - have their results under random faults', { tags: ['full'] }, async () => {
  const totals = { steps: 0, maps: 0, loans: 0 }
  for (let seed = 100; seed < 125; seed++) {
    const { stepRuns, childJobs, counts } = await simulateFlows(seed)
    totals.steps += stepRuns.size
    totals.maps += childJobs.size
    totals.loans += counts.get('lent slots') ?? 0
  }
  for (const total of Object.values(totals)) expect(total).toBeGreaterThan(50)
})

const { inputsOf } = QueueMachine.prototype
const { apply } = Ledger.prototype

function withoutSteps(line: string): string {
  const { extras, ...task } = decodeQueuedInput(line)
  return encodeQueuedInput({
    ...task,
    extras: { journal: extras?.journal?.filter(({ kind }) => kind !== 'step') },
  })
}

/** The leader dies while a cancelled attempt still runs. Random faults rarely meet this second. */
async function cancelBeforeTakeover(): Promise<void> {
  await using world = await QueueWorld.start({ foldLimits: { commits: 1_000, bytes: 1e6, ageMs: 2_000 } })
  const producer = await world.addProducer()
  await addSleeper(world)
  for (let count = 0; count < 3; count++) {
    world.addNode()
    await world.advance(1_000)
  }
  const first = producer.add({ orderKey: 'k', runMs: 60_000 })
  producer.add({ orderKey: 'k' })
  await world.until(() => world.history.runs.length === 0 && 'the task does not begin')
  await world.advance(100)
  first.task!.cancel().catch(world.history.fail)
  await world.advance(100)
  world.kill(world.leader!)
  await finish(world, { settings: {}, isOrderly: true })
}

test('simulation - passes a cancellation before a takeover', () => cancelBeforeTakeover())

/** Each bug, and what the simulation must say about it. */ const whenDurable = Reflect.get(
  Effects.prototype,
  'whenDurable',
)

const PLANTED_BUGS: Record<
  string,
  [plant: () => unknown, complaint: RegExp, simulate?: typeof simulateFlows]
> = {
  'answers before the commit is durable': [
    () =>
      vi.spyOn(Effects.prototype, 'whenDurable').mockImplementation(function (this: Effects, effect) {
        if (effect.type === 'tell') this.push(effect)
        else whenDurable.call(this, effect)
      }),
    /is lost|has the result/,
  ],
  'forgets the frames of producers': [
    () =>
      vi.spyOn(Ledger.prototype, 'apply').mockImplementation(function (this: Ledger, record, text) {
        if (record[0] !== 'frame') apply.call(this, record, text)
      }),
    /applied twice|a reload changes|has a phase/,
  ],
  'ignores order keys': [
    () => [
      vi.spyOn(OrderKeys.prototype, 'firstBefore').mockImplementation(slot => slot),
      vi.spyOn(OrderKeys.prototype, 'join').mockReturnValue(true),
      vi.spyOn(OrderKeys.prototype, 'leave').mockReturnValue(-1),
    ],
    /has begun before the outcome/,
  ],
  'forgets cancelled attempts in a takeover': [
    () =>
      vi.spyOn(Ledger.prototype, 'apply').mockImplementation(function (this: Ledger, record, text) {
        if (record[0] !== 'keep') apply.call(this, record, text)
      }),
    /run together/,
    cancelBeforeTakeover,
  ],
  'ignores the limits of a queue': [
    () => vi.spyOn(Turns.prototype, 'roomOf').mockReturnValue(Infinity),
    /run together|were handed out/,
  ],
  'stores no ends of folded tasks': [
    () => vi.spyOn(Page.prototype, 'goneRows').mockReturnValue(''),
    /a reload changes/,
  ],
  'removes nothing after a fold': [
    () => vi.spyOn(LedgerWriter.prototype, 'removeReplaced').mockResolvedValue(),
    /never removed|left over/,
  ],
  'asks no new leader for outcomes': [
    () => vi.spyOn(OutcomeWatch.prototype, 'onLinked').mockReturnValue(),
    /without a result/,
  ],
  'hands out tasks without the steps of their journals': [
    () =>
      vi.spyOn(QueueMachine.prototype, 'inputsOf').mockImplementation(function (this: QueueMachine, tickets) {
        const { lines, isDurable } = inputsOf.call(this, tickets)
        return { lines: lines.map(withoutSteps), isDurable }
      }),
    /has run again/,
    simulateFlows,
  ],
  'lends no slots': [
    () => vi.spyOn(WaitKeeper.prototype, 'change').mockReturnValue(),
    /no progress/,
    simulateFlows,
  ],
  'keeps the jobs of ended tasks': [
    () => vi.spyOn(QueueMachine.prototype, 'adoptJob').mockReturnValue(),
    /has outlived/,
    simulateFlows,
  ],
}

test.for(Object.keys(PLANTED_BUGS))(
  'simulation - finds an engine that %s',
  { tags: ['full'] },
  async name => {
    const [plant, complaint, simulate = simulateQueues] = PLANTED_BUGS[name]!
    plant()
    for (let seed = 0; seed < 100; seed++) {
      const error = await simulate(seed).catch((error: unknown) => error)
      if (error instanceof Error && complaint.test(error.message)) return
    }
    expect.unreachable('no seed has found the bug')
  },
)
