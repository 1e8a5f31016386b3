import { expect, test } from 'vitest'
import type { KindBacklog } from '../../src/queues/machine/kind-backlog.ts'
import { QueueMachine } from '../../src/queues/machine/queue-machine.ts'
import { Ledger } from '../../src/queues/ledger/ledger.ts'
import { MAX_KINDS } from '../../src/queues/model/limits.ts'
import { RETURNED, type Ending } from '../../src/base/tasks/outcome.ts'
import { RetryLaterError } from '../../src/base/tasks/retry-later.ts'
import { describeThrown, failureOf } from '../../src/base/tasks/task-error.ts'

const KIND = { queue: 'q', task: 'work', attempts: 3 }
const LINK = 1

/** The machine of a leader. The test is its dispatcher, and its servers confirm at once. */
function open(ledger = new Ledger()) {
  const clock = { nowMs: 1_000 }
  const ports = { now: () => clock.nowMs, random: () => 0, onChange: () => {} }
  const limits = { commits: Infinity, bytes: Infinity, ageMs: Infinity }
  const machine = new QueueMachine(ledger, { generation: 0, commits: 0, bytes: 0 }, ports, limits)
  machine.subscribers.join(LINK)
  const backlogs: KindBacklog[] = []
  let frames = 0
  /** Returns what the machine tells the dispatcher and the producer. */
  const flush = () => {
    const told = []
    for (let effects; (effects = machine.takeEffects()).length > 0;)
      for (const effect of effects) {
        if (effect.type === 'commit') machine.committed(1n)
        else if (effect.type === 'tell') told.push(effect.message)
        else if (effect.type === 'dispatch') told.push(effect.event)
      }
    backlogs.push(...told.flatMap(({ type, backlog }) => (type === 'backlogAdded' ? backlog : [])))
    return told
  }
  /** The item 0 is a task of the first kind. The first frame begins with the id 100,000. */
  const add = (items, { kinds = [KIND], watch = false } = {}) => {
    const frame = { producer: 1, number: ++frames, firstId: frames * 100_000, kinds, items }
    machine.addFrame(LINK, frame, Array(items.length).fill('null'), watch)
    return flush()
  }
  /** Starts the next task of the first kind. */
  const start = () => {
    const backlog = backlogs[0]!
    const ticket = backlog.next()!
    const attempt = backlog.start(ticket)
    const end = (ending: Ending, isInFlight = false) => {
      const reporter = { workerId: 'w', isInFlight: () => isInFlight }
      backlog.settle({ index: ticket, attempt, runMs: 1, ...ending }, reporter)
      return flush()
    }
    return { ticket, end }
  }
  return { machine, clock, backlogs, flush, add, start }
}

test('queue machine - hands out new tasks before it answers their add', () => {
  const { add } = open()
  add([0])
  const told = add([0])
  expect(told.map(({ type }) => type)).toEqual([expect.stringMatching(/^backlog/), 'added'])
})

test.for([true, false])('queue machine - sends outcomes unasked only for a watched frame: %s', watch => {
  const { add, start } = open()
  expect(add([0], { watch }).at(-1)).toMatchObject({ type: 'added', isWatched: watch })
  const told = start().end({ end: 'succeeded', json: '1' })
  expect(told.filter(({ type }) => type === 'outcomes')).toMatchObject(watch ? [{ ids: [100_000] }] : [])
})

test('queue machine - recalls the tasks of a queue that an attempt holds, and of no other queue', () => {
  const { add, start, backlogs } = open()
  add([0, 1, 2], { kinds: [KIND, { ...KIND, task: 'other' }, { ...KIND, queue: 'r' }] })
  const later = new RetryLaterError({ delayMs: 1_000, scope: 'queue' })
  expect(start().end(failureOf(describeThrown(later)))).toContainEqual({
    type: 'backlogsRestricted',
    backlogIds: backlogs.slice(0, 2).map(({ spec }) => spec.id),
  })
})

test('queue machine - hands out a returned task again, unless another worker has it', () => {
  const { add, start, backlogs } = open()
  add([0])
  const { end } = start()
  end(RETURNED, true)
  expect(backlogs[0]!.readyCount()).toBe(0)
  end(RETURNED)
  expect(backlogs[0]!.readyCount()).toBe(1)
})

test('queue machine - buries a task that parks without waiting for anything', () => {
  const { machine, add, start } = open()
  add([0])
  start().end({ end: 'parked', json: JSON.stringify({ seen: 0, requests: [] }) })
  const view = machine.inspection.inspect(100_000)!
  expect(view.state).toBe('dead')
  expect(JSON.parse(view.error)).toMatchObject({ name: 'JournalMismatchError', code: 'JOURNAL_MISMATCH' })
})

test('queue machine - keeps the events of two waits if a worker repeats its request', () => {
  const { machine, add, start, flush } = open()
  add([0])
  const { ticket } = start()
  const loser = { kind: 'event', name: 'loser', event: 'e', after: 0 }
  const next = { ...loser, name: 'next', losers: ['loser'] }
  machine.recordSteps('w', ticket, { seen: 0, requests: [loser, next] })
  const send = { type: 'send', id: 100_000, event: 'e' }
  machine.addFrame(LINK, { producer: 2, number: 1, firstId: 1, kinds: [], items: [send, send] }, ['1', '2'])
  flush()
  const journalOf = () => structuredClone(machine.inspection.inspect(100_000)!.journal!)
  const journal = journalOf()
  expect(journal.map(({ end }) => end?.value)).toEqual(['1', '2'])
  machine.recordSteps('w', ticket, { seen: 0, requests: [next] })
  expect(journalOf()).toEqual(journal)
})

test('queue machine - retries the step with the error of a dead letter, if its worker has named no cause', () => {
  const { machine, add, start, flush } = open()
  add([0], { kinds: [{ ...KIND, attempts: 1 }] })
  const { ticket, end } = start()
  const errorOf = (message: string): string => JSON.stringify({ name: 'Error', message })
  const requests = [
    { kind: 'step', name: 'caught', after: 0, status: 'failed', value: errorOf('busy'), runMs: 1 },
    { kind: 'step', name: 'thrown', after: 1, status: 'failed', value: errorOf('declined'), runMs: 1 },
    { kind: 'step', name: 'clean up', after: 2, status: 'succeeded', value: 'null', runMs: 1 },
  ]
  machine.recordSteps('w', ticket, { seen: 0, requests })
  end({ end: 'failed', json: errorOf('declined') })
  machine.applyToDeadLetter({ type: 'retry', queue: 'q', id: 100_000, by: 'ann' })
  flush()
  expect(machine.inspection.inspect(100_000)!.journal!.map(({ name }) => name)).toEqual([
    'caught',
    'clean up',
  ])
})

test('queue machine - lets other work pass while very many delays end at once', () => {
  const { machine, clock, add, backlogs } = open()
  add(Array(20_001).fill([0, { delayMs: 500 }]))
  clock.nowMs += 500
  machine.advance(() => new Map())
  expect(backlogs[0]!.readyCount()).toBe(20_000)
  expect(machine.wakeAtMs).toBeLessThanOrEqual(clock.nowMs)
  machine.advance(() => new Map())
  expect(backlogs[0]!.readyCount()).toBe(20_001)
})

test('queue machine - sleeps until the only delay ends', () => {
  const { machine, add } = open()
  add([[0, { delayMs: 25_000 }]])
  expect(machine.wakeAtMs).toBe(26_000)
})

test.for([
  [MAX_KINDS / 2 - 1, MAX_KINDS / 2],
  [MAX_KINDS / 2, 1],
] as const)('queue machine - a new kind beside %i kinds without tasks leaves %i', ([unused, left]) => {
  const ledger = new Ledger()
  for (let number = 0; number < unused; number++)
    ledger.apply(['kind', number, { ...KIND, task: `old${number}` }], '')
  const { machine, add } = open(ledger)
  add([0])
  expect(machine.usage().kinds).toBe(left)
})
