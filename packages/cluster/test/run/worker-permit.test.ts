import { settle, VirtualClock } from '@conclave/testing'
import { expect, test } from 'vitest'
import { CUT_OFF_TIMEOUTS } from '../../src/base/members/presence.ts'
import { PermitRelay } from '../../src/run/permit/permit-relay.ts'
import { NO_LEASE, timeLeftFor, type StopTerms } from '../../src/run/permit/stop-terms.ts'
import { WorkerPermit } from '../../src/run/permit/worker-permit.ts'
import type { Attempt } from '../../src/run/run-events.ts'

const TIMEOUT_MS = 1_000

function start() {
  const clock = new VirtualClock()
  const facts = { leftMs: TIMEOUT_MS, isStranded: false, token: 1n as bigint | undefined }
  const aborts: StopTerms[] = []
  const permit = new WorkerPermit({
    clock,
    session: { timeoutMs: () => TIMEOUT_MS, leftMs: () => facts.leftMs, onExpired: () => () => {} },
    lease: undefined,
    isStranded: () => facts.isStranded,
    officeToken: async () => facts.token,
    abort: terms => aborts.push(terms),
  })
  permit.start()
  return { clock, facts, aborts, permit }
}

test('worker permit - ends when the session may expire', async () => {
  const { clock, facts, aborts, permit } = start()
  facts.leftMs = 0
  await clock.advance(TIMEOUT_MS - 1)
  expect([permit.leftMs, permit.terms.sessionLeftMs, aborts]).toEqual([0, 1, []])
  await clock.advance(1)
  expect(aborts).toEqual([{ ...NO_LEASE, sessionLeftMs: 0 }])
  permit.close()
  expect(clock.timers).toBe(0)
})

test.for(['nothing', 'a link', 'another leader', 'no leader'])(
  'worker permit - ends only if one leader never reaches the worker; in between: %s',
  async between => {
    const { clock, facts, aborts, permit } = start()
    facts.isStranded = true
    await clock.advance(CUT_OFF_TIMEOUTS * TIMEOUT_MS)
    expect([permit.terms.sessionLeftMs, aborts]).toEqual([750, []])
    if (between === 'a link') permit.onLinked()
    if (between.endsWith('leader')) facts.token = between === 'no leader' ? undefined : 2n
    await clock.advance(TIMEOUT_MS / 4)
    await settle()
    expect(aborts).toHaveLength(between === 'nothing' ? 1 : 0)
  },
)

test('permit relay - follows a refusal with a permit as soon as the node has one', async () => {
  const { clock, facts, permit } = start()
  const told: unknown[] = []
  const tell = (news: unknown) => told.push(news)
  const ports = { clock, permit, hasOwnThreads: false, isBusy: () => true, lastId: () => 0 }
  facts.leftMs = 0
  new PermitRelay({ ...ports, step: tell, sendToAll: tell }).grant()
  await clock.advance(100)
  expect(told.splice(0)).toMatchObject([{ isValid: false }, { untilMs: undefined }])
  facts.leftMs = 1
  await clock.advance(100)
  expect(told).toMatchObject([{ untilMs: expect.any(Number) }, { isValid: true }])
})

test.for([
  ['a plain task', {}, false, Infinity],
  ['a limited task', {}, true, 10],
  ['a task of a queue with its own lease', { queue: 'videos' }, false, 20],
  ['a task with a grace period', { leaderToken: 1n }, true, 30],
  ['an at-most-once task', { isAtMostOnce: true }, false, 30],
] as const)('stop terms - limit %s', ([, own, isLimited, leftMs]) => {
  const input = '1\tnull'
  const attempt = { spec: { queue: 'q', leaderToken: 2n, ...own }, number: 1, input } as Attempt
  const terms: StopTerms = { leaseLeftMs: 10, queues: [['videos', 20]], sessionLeftMs: 30, graceToken: 1n }
  expect(timeLeftFor(attempt, isLimited, terms)).toBe(leftMs)
})
