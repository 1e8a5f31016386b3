import { assert } from '@conclave/core'
import fc from 'fast-check'
import { describe, expect, test } from 'vitest'
import { candidateName, electionRule } from '../../src/election-rule.ts'
import { ContenderMachine, type ContenderEvent } from '../../src/queue/contender-machine.ts'
import { inOrder, oneAtATime } from '../../src/queue/contenders.ts'
import { readersTogether, isReader } from '../../src/read-write-lock.ts'
import { MARGIN_MS, SimulatedQueue, type SimulatedRule } from './simulated-queue.ts'

const WEIGHTS = {
  toEnsemble: 24,
  toContender: 24,
  disconnect: 3,
  reconnect: 6,
  expire: 3,
  write: 4,
  pass: 3,
  deleteByOthers: 3,
  handOver: 1,
  release: 1,
}

const action = fc.record({
  who: fc.nat(2),
  what: fc.oneof(
    ...Object.entries(WEIGHTS).map(([what, weight]) => ({ weight, arbitrary: fc.constant(what) })),
  ),
})

function act(
  queue: SimulatedQueue,
  { who, what }: { readonly who: number; readonly what: string },
  kind: SimulatedRule,
): void {
  const contender = queue.contenders[who]!
  switch (what) {
    case 'toEnsemble':
      return queue.deliver(contender, 'ensemble')
    case 'toContender':
      return queue.deliver(contender, 'contender')
    case 'disconnect':
      return queue.disconnect(contender)
    case 'reconnect':
      return queue.reconnect(contender)
    case 'expire':
      return queue.expire(contender)
    case 'write':
      return queue.write(contender)
    case 'pass':
      return queue.pass(250)
    case 'deleteByOthers': {
      // Whoever deletes the znode of a holder lets the next one enter. Only the fence protects then. The first contender can
      // hold the right, even if its rule would make it queue again now.
      const { own } = contender
      const contenders = inOrder([...queue.znodes.keys()])
      const place = contenders.indexOf(own ?? '')
      if (own === undefined || place <= 0 || kind.rule(contenders, place) === 'enter') return
      queue.someLostTheirPlace = true
      return queue.remove(own)
    }
    case 'handOver':
      if (!kind.takesOffice || contender.leaseToken === undefined) return
      contender.successor = queue.contenders[(who + 1) % queue.contenders.length]!.own
      return queue.step(contender, { type: 'release' })
    case 'release':
      return queue.step(contender, { type: 'release' })
  }
}

/** `expect` would be too slow for so many steps. */
function assertExclusion(queue: SimulatedQueue): void {
  const { holders } = queue
  assert(holders.length <= 1 || holders.every(({ own }) => isReader(own!)), 'there are two holders')
  queue.assertNoHerd()
}

const KINDS: Record<string, SimulatedRule> = {
  lock: { rule: oneAtATime, takesOffice: false, names: ['lock-', 'lock-', 'lock-'] },
  'read-write lock': {
    rule: readersTogether,
    takesOffice: false,
    names: ['__READ__', '__WRIT__', '__READ__'],
  },
  election: {
    rule: electionRule('predecessor'),
    takesOffice: true,
    names: ['latch-', 'latch-', 'latch-'],
  },
  'election with priorities': {
    rule: electionRule('predecessor'),
    takesOffice: true,
    names: [0, 1, 2].map(priority => candidateName(priority)),
  },
}

describe.each(Object.entries(KINDS))('queue of a %s', (_, kind) => {
  test(
    'interleavings - never two holders, tokens only grow, and in the end there is a holder',
    { tags: ['ci'] },
    () => {
      // The counter wraps around after 2^31 - 1.
      const firstSequence = fc.constantFrom(0, 2 ** 31 - 3)
      const actions = fc.array(action, { maxLength: 150, size: 'max' })
      fc.assert(
        fc.property(firstSequence, fc.boolean(), actions, (first, isWarm, chosen) => {
          const queue = new SimulatedQueue(first, kind)
          const check = (): void => assertExclusion(queue)
          if (isWarm) queue.settle(check)
          for (const each of chosen) {
            act(queue, each, kind)
            check()
          }
          for (const contender of queue.contenders) queue.reconnect(contender)
          queue.settle(check)
          const running = queue.contenders.filter(({ ended }) => ended === undefined)
          expect(queue.holders.length).toBeGreaterThanOrEqual(Math.min(1, running.length))
          // Contenders that have ended leave nothing behind.
          expect(queue.znodes.size).toBeLessThanOrEqual(running.length)
        }),
        { numRuns: 400 },
      )
    },
  )

  test('cut off - the old holder has stopped before its session expires and the next one enters', () => {
    const queue = new SimulatedQueue(0, kind)
    queue.settle()
    const holder = queue.holders[0]!
    queue.disconnect(holder)
    queue.expire(holder)
    queue.settle()
    expect(holder.ended).toBe('unproven')
    expect(queue.holders).toHaveLength(1)
  })
})

describe('contender machine', () => {
  const first = { name: 'a-lock-0000000001', token: 7n }
  const children = ['a-lock-0000000001', 'b-lock-0000000002', 'c-lock-0000000003']

  function machineOf(): ContenderMachine {
    const machine = new ContenderMachine({ rule: oneAtATime, takesOffice: false, marginMs: MARGIN_MS })
    machine.step({ type: 'start', connected: true, nowMs: 0 })
    return machine
  }

  test('a change before the reply to its creation - it lists again, because nothing watches the old list', () => {
    const machine = machineOf()
    machine.step({ type: 'changed', nowMs: 0 })
    const effects = machine.step({
      type: 'entered',
      attempt: 1,
      ...first,
      children,
      deadlineMs: 1_000,
      nowMs: 0,
    })
    expect(effects).toEqual([{ type: 'list', attempt: 2 }])
  })

  function holding(): ContenderMachine {
    const machine = machineOf()
    const effects = machine.step({
      type: 'entered',
      attempt: 1,
      ...first,
      children,
      deadlineMs: 1_000,
      nowMs: 0,
    })
    expect(effects).toEqual([{ type: 'granted', name: first.name, fencingToken: 7n }])
    expect(machine.wakeAtMs).toBe(50)
    expect(machine.step({ type: 'wake', deadlineMs: 1_000, nowMs: 50 })).toEqual([
      { type: 'verify', attempt: 2, name: first.name },
    ])
    return machine
  }

  const ends: [string, ContenderEvent, string, boolean][] = [
    ['the session is lost', { type: 'lost' }, 'sessionLost', false],
    ['the client is closed', { type: 'closed' }, 'closed', false],
    [
      'the own znode is gone',
      { type: 'verified', attempt: 2, mine: false, deadlineMs: 1_000 },
      'deleted',
      false,
    ],
    ['the deadline is near', { type: 'wake', deadlineMs: MARGIN_MS }, 'unproven', true],
    ['it is released', { type: 'release' }, 'released', true],
  ]
  test.each(ends)('lease - it ends when %s', (_, event, reason, withdraws) => {
    const effects = holding().step({ ...event, nowMs: 0 })
    expect(effects.at(-1)).toEqual({ type: 'ended', reason })
    expect(effects.some(({ type }) => type === 'withdraw')).toBe(withdraws)
  })

  test('lease - a reconnect in time keeps it, but verifies', () => {
    const machine = holding()
    expect(machine.wakeAtMs).toBe(1_000 - MARGIN_MS)
    expect(machine.step({ type: 'wake', deadlineMs: MARGIN_MS + 1, nowMs: 0 })).toEqual([])
    expect(machine.wakeAtMs).toBe(1)
    expect(machine.step({ type: 'connected', nowMs: 0 })).toMatchObject([{ type: 'verify' }])
  })

  test('frozen before the reply was handled - the reply grants nothing, and the contender asks again', () => {
    const reply = { type: 'entered', attempt: 1, ...first, children } as const
    expect(machineOf().step({ ...reply, deadlineMs: 1_000, nowMs: 1_000 - MARGIN_MS })).toEqual([
      { type: 'list', attempt: 2 },
    ])
  })

  test('wait - when the predecessor is gone, the contender reads the list again before it enters', () => {
    const machine = machineOf()
    const own = { name: 'c-lock-0000000003', token: 9n }
    expect(
      machine.step({ type: 'entered', attempt: 1, ...own, children, deadlineMs: 1_000, nowMs: 0 }),
    ).toMatchObject([{ type: 'waitFor', name: 'b-lock-0000000002' }])
    expect(machine.step({ type: 'changed', nowMs: 0 })).toMatchObject([{ type: 'list', attempt: 3 }])
    // The machine ignores the reply to an older request.
    const late = { type: 'listed', attempt: 2, children: [own.name], deadlineMs: 1_000, nowMs: 0 } as const
    expect(machine.step(late)).toEqual([])
  })

  test('wait - released before the reply to the create, its znode is removed later', () => {
    const machine = machineOf()
    expect(machine.step({ type: 'release', nowMs: 0 })).toEqual([{ type: 'ended', reason: 'released' }])
    const reply = { type: 'entered', attempt: 1, ...first, children, deadlineMs: 1_000, nowMs: 0 } as const
    expect(machine.step(reply)).toEqual([{ type: 'withdraw', name: first.name }])
  })
})

describe('contenders', () => {
  test('order - by number, whatever comes before it, and over the wrap', () => {
    const names = [
      '_c_zzz-latch-2147483645',
      'ccc__lock__2147483646',
      '_c_aaa-lock-2147483647',
      '_c_mmm-latch--2147483648',
      'bbb__lock__-2147483647',
      'n_-2147483646',
    ]
    expect(inOrder([...names].reverse())).toEqual(names)
    expect(inOrder(['something', ...names])).toEqual(names)
  })
})
