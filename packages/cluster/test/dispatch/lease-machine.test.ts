import { expect, test } from 'vitest'
import { LeaseMachine } from '../../src/dispatch/leases/lease-machine.ts'
import { decodeLeaseRecord } from '../../src/dispatch/leases/lease-record.ts'
import { encodeRecord } from '../../src/base/znodes/record-format.ts'

const TERMS = { leaseMs: 15_000, queues: [] }
const NO_LEASES = { by: 'other', terms: TERMS, lapsed: [], graced: [] }

function leader({ nowMs = 0, ...options } = {}) {
  const memory = { id: 'self', heardAtMs: new Map() }
  const machine = new LeaseMachine({
    ...{ record: undefined, memory, officeAtMs: nowMs, wanted: () => TERMS, isInOffice: () => false },
    ...options,
  })
  const step = event => {
    const effects = machine.step({ nowMs, ...event })
    machine.validate()
    return effects
  }
  return {
    machine,
    memory,
    step,
    ask: (nodeId, hasGrace = false, more = {}) =>
      step({ type: 'asked', nodeId, request: { type: 'renew', sentAt: [nowMs, nowMs], hasGrace, ...more } }),
    /** Returns the effects up to this time, without those for people. */
    passTo(untilMs: number) {
      const effects: unknown[] = []
      while ((machine.wakeAtMs ?? Infinity) <= untilMs) {
        nowMs = Math.max(nowMs, machine.wakeAtMs!)
        effects.push(...step({ type: 'woke' }).filter(({ type }) => type !== 'silence'))
      }
      nowMs = untilMs
      return effects
    },
  }
}

const typesOf = effects => effects.map(({ type }) => type)

test('lease machine - answers a renewal only after a write that began later', () => {
  const { ask, step, passTo } = leader()
  expect(typesOf(ask('a'))).toEqual(['write'])
  expect([...ask('b'), ...ask('c')]).toEqual([])
  expect(step({ type: 'written' })).toMatchObject([{ type: 'answer', nodeId: 'a', terms: TERMS }])
  expect(typesOf(passTo(100))).toEqual(['write'])
  expect(step({ type: 'written' })).toMatchObject([{ nodeId: 'b' }, { nodeId: 'c' }])
})

test('lease machine - beside its own server, only the first answer and that after a lapse need a write', () => {
  const { ask, step, passTo } = leader({ isInOffice: () => true })
  expect(typesOf([...ask('a'), ...step({ type: 'written' }), ...ask('a')])).toEqual([
    'write',
    'answer',
    'answer',
  ])
  expect(typesOf([...passTo(16_000), ...step({ type: 'written' })])).toEqual(['write', 'lapse'])
  expect(ask('a').at(-1)).toMatchObject({ type: 'write', record: { lapsed: [] } })
})

test.each([false, true])(
  'lease machine - gives a worker up only after a write; it speaks meanwhile: %s',
  speaks => {
    const { ask, step, passTo } = leader()
    step({ type: 'found', nodeId: 'a' })
    expect(passTo(14_999)).toEqual([])
    expect(passTo(15_000)).toMatchObject([{ type: 'write', record: { lapsed: [['a', 15_000]] } }])
    if (speaks) ask('a')
    expect(typesOf(step({ type: 'written' }))).toEqual(speaks ? [] : ['lapse'])
  },
)

test('lease machine - ends the longer lease of a queue later', () => {
  const { step, passTo } = leader({ wanted: () => ({ ...TERMS, queues: [['slow', 60_000]] }) })
  step({ type: 'found', nodeId: 'a' })
  passTo(15_000)
  expect(step({ type: 'written' })).toMatchObject([{ lapse: { except: ['slow'] } }])
  expect(passTo(59_999)).toEqual([])
  passTo(60_000)
  expect(step({ type: 'written' })).toMatchObject([{ lapse: { except: [] } }])
})

test.each([
  ['self', 15_000],
  ['other', 25_000],
])(
  'lease machine - continues the leases of its last term only if no other leader has written: %s',
  (by, endMs) => {
    const first = leader()
    first.ask('a')
    first.step({ type: 'written' })
    first.machine.remember()
    const { step, passTo } = leader({ nowMs: 10_000, memory: first.memory, record: { ...NO_LEASES, by } })
    step({ type: 'found', nodeId: 'a' })
    expect([passTo(endMs - 1), typesOf(passTo(endMs))]).toEqual([[], ['write']])
  },
)

test('lease machine - a grace ends when its worker says so, and not with a link', () => {
  const { machine, ask, step } = leader({ record: { ...NO_LEASES, graced: ['a', 'gone'] } })
  for (const type of ['found', 'allFound', 'linked']) step({ type, nodeId: 'a' })
  expect(ask('a', true)).toMatchObject([{ record: { graced: ['a'] } }])
  ask('a', false)
  expect(machine.hasGrace('a')).toBe(false)
})

test('lease machine - a request that crosses the grace does not end it', () => {
  const { machine, ask, step } = leader()
  step({ type: 'linked', nodeId: 'a' })
  expect(step({ type: 'stopping', graced: ['a'], recordedTerm: '1.1' })).toMatchObject([
    { record: { graced: ['a'], recordedTerm: '1.1' } },
  ])
  ask('a', false)
  expect(step({ type: 'written' })).toEqual([{ type: 'grace', nodeIds: ['a'] }])
  expect(machine.hasGrace('a')).toBe(true)
})

test('lease machine - a worker that misses answers is silent, but not while the leader owes them', () => {
  const { machine, ask, step, passTo } = leader()
  const isSilentAt = (atMs: number, more: object = { isUnanswered: true }) => {
    passTo(atMs)
    ask('a', false, more)
    return machine.isSilent('a')
  }
  expect([0, 2_000, 4_000].map(atMs => isSilentAt(atMs))).toEqual([false, false, false])
  step({ type: 'written' })
  expect([6_000, 6_999, 7_000, 8_000].map(atMs => isSilentAt(atMs))).toEqual([false, false, true, true])
  expect(isSilentAt(8_001, {})).toBe(false)
})

test.for([
  [64, ['write']],
  [65, []],
] as const)('lease machine - beside %i workers, a new link causes at once: %j', ([count, types]) => {
  const { ask, step } = leader()
  for (let i = 0; i < count; i++) step({ type: 'found', nodeId: `w${i}` })
  ask('w0')
  step({ type: 'written' })
  step({ type: 'linked', nodeId: 'w1' })
  expect(typesOf(ask('w1'))).toEqual(types)
})

test('lease machine - a worker is silent after 3 s without a request', () => {
  const { machine, step, passTo } = leader()
  step({ type: 'linked', nodeId: 'a' })
  passTo(2_999)
  expect(machine.isSilent('a')).toBe(false)
  passTo(3_000)
  expect(machine.isSilent('a')).toBe(true)
})

test("lease machine - grants a queue's lowered lease at once, but waits for the former lease", () => {
  let leaseMs = 60_000
  const wanted = () => ({ ...TERMS, queues: [['q', leaseMs]] })
  const { machine, ask, step, passTo } = leader({ wanted, isInOffice: () => true })
  ask('a')
  step({ type: 'written' })
  leaseMs = 20_000
  passTo(250)
  expect(ask('a')).toMatchObject([{ terms: { queues: [['q', 20_000]] } }])
  expect([60_249, 60_250].map(atMs => machine.termsAt(atMs).queues[0]![1])).toEqual([60_000, 20_000])
})

test('lease record - is ignored if any part is damaged', () => {
  const decode = (changes: object) => decodeLeaseRecord(encodeRecord({ ...NO_LEASES, ...changes }), '/leases')
  expect(decode({})).toMatchObject(NO_LEASES)
  for (const terms of [null, { ...TERMS, leaseMs: 'long' }, { ...TERMS, queues: [['q']] }])
    expect(decode({ terms })).toBeUndefined()
  expect([decode({ lapsed: [1] }), decode({ graced: 1 })]).toEqual([undefined, undefined])
})

test('lease machine - extends only the lease of the known process, and only until it is given up', () => {
  const { machine, step, passTo } = leader()
  step({ type: 'found', nodeId: 'a', incarnation: 'first' })
  expect(machine.mayExtend('a', 'first')).toBe(true)
  expect([machine.mayExtend('a', 'second'), machine.mayExtend('b', 'first')]).toEqual([false, false])
  step({ type: 'linked', nodeId: 'a', incarnation: 'second' })
  passTo(14_999)
  expect([machine.mayExtend('a', 'first'), machine.mayExtend('a', 'second')]).toEqual([false, true])
  passTo(15_000)
  expect(machine.mayExtend('a', 'second')).toBe(false)
})

test('lease machine - an extension needs a write, and ends neither a grace period nor a silence', () => {
  const { machine, step, passTo } = leader({ record: { ...NO_LEASES, graced: ['a'] } })
  const extend = () => typesOf(step({ type: 'extended', nodeId: 'a', sentAt: [0, 0] }))
  step({ type: 'found', nodeId: 'a', incarnation: 'first' })
  expect([extend(), typesOf(step({ type: 'written' }))]).toEqual([['write'], ['answer']])
  passTo(10_000)
  extend()
  expect([machine.heardAtMsOf('a'), machine.hasGrace('a'), machine.isSilent('a')]).toEqual([
    10_000,
    true,
    true,
  ])
})
