import { nodeClock, realClock } from '@conclave/core'
import { settle, VirtualClock } from '@conclave/testing'
import { describe, expect, onTestFinished, test, vi } from 'vitest'
import { NO_LEASE } from '../../src/run/permit/stop-terms.ts'
import { CONTACT_MS, processClock, processMs, ThreadPermit } from '../../src/run/permit/thread-permit.ts'
import type { Attempt } from '../../src/run/run-events.ts'

const attemptOf = (id: number, spec = {}) =>
  ({
    id,
    number: 1,
    input: '',
    spec: { lane: 'assigned', ownerId: 'j', leaderToken: 1n, ...spec },
  }) as Attempt

function start() {
  const clock = new VirtualClock()
  const machine = { suspendedMs: 0 }
  for (const each of [realClock, processClock])
    vi.spyOn(each, 'nowMs').mockImplementation(() => clock.nowMs())
  vi.spyOn(nodeClock, 'wallMs').mockImplementation(() => clock.wallMs() + machine.suspendedMs)
  vi.spyOn(realClock, 'setTimer').mockImplementation((ms, action) => clock.setTimer(ms, action))
  onTestFinished(() => void vi.restoreAllMocks())
  const told: string[] = []
  const attempt = attemptOf(5)
  const permit = new ThreadPermit({
    ask: () => told.push('ask'),
    wakeNode: () => {},
    stop: mustStop => mustStop(attempt) && told.push('stop'),
  })
  const mayStep = () => permit.checkStep(attempt, { askForNews: () => told.push('news') })
  const answerAfter = async (ms: number, inheritedId = 0) => {
    const pong = mayStep()
    expect([typeof pong, permit.takePing()]).toEqual(['object', true])
    await clock.advance(ms)
    permit.onPong(inheritedId)
    await pong
  }
  permit.onAnswer(processMs() + 10_000, 0)
  return { clock, machine, told, attempt, permit, mayStep, answerAfter }
}

describe('a task', () => {
  test.for(['runs', 'is suspended'])('waits once the permit has ended while the machine %s', async how => {
    const { clock, machine, permit, attempt } = start()
    await clock.advance(9_999)
    expect(permit.check(attempt)).toBe('start')
    if (how === 'runs') await clock.advance(1)
    machine.suspendedMs = how === 'runs' ? -1_000 : 1
    expect([permit.check(attempt), permit.check(attemptOf(6, { lane: 'call' }))]).toEqual(['wait', 'start'])
  })

  test('does not start after its deadline or its session', () => {
    const { permit, attempt, mayStep } = start()
    expect([permit.check(attempt, 1), permit.check(attempt, 0)]).toEqual(['start', 'late'])
    permit.onAnswer(Infinity, 5)
    expect([permit.check(attempt), mayStep(), permit.check(attemptOf(6))]).toEqual(['stale', false, 'start'])
  })

  test('asks for a renewal once, and not again after a refusal', async () => {
    const { permit, told } = start()
    const renewals = [permit.renewal(), permit.renewal()]
    expect(permit.isAwaited).toBe(true)
    permit.onAnswer(undefined, 0)
    await Promise.all(renewals)
    expect([permit.isValid, permit.isAwaited]).toEqual([false, false])
    void permit.renewal()
    expect(told).toEqual(['ask'])
  })

  test.for([
    [['j'], ['stop']],
    [['other'], []],
  ])('aborts at the end of the latest lease only under a limit: %j', async ([limited, stops]) => {
    const { clock, permit, told } = start()
    const terms = { ...NO_LEASE, leaseLeftMs: 1_000, sessionLeftMs: 5_000 }
    for (const ms of [500, 999]) {
      permit.onNotice({ terms, atMs: processMs(), limited: limited! })
      await clock.advance(ms)
    }
    await settle()
    expect(told).toEqual([])
    await clock.advance(1)
    await settle()
    expect(told).toEqual(stops)
  })
})

describe("a step's contact with the leader", () => {
  test('lasts from the ping, and is renewed before it ends', async () => {
    const { clock, permit, mayStep, answerAfter } = start()
    await answerAfter(100)
    expect([mayStep(), permit.takePing()]).toEqual([true, false])
    await clock.advance(CONTACT_MS - 101)
    expect([mayStep(), permit.takePing()]).toEqual([true, true])
    await clock.advance(1)
    expect([typeof mayStep(), permit.takePing()]).toEqual(['object', false])
  })

  test('accepts a late answer only after another late answer', async () => {
    const { mayStep, answerAfter } = start()
    await answerAfter(CONTACT_MS)
    await answerAfter(CONTACT_MS)
    expect(mayStep()).toBe(true)
  })

  test('ends with the link, and while the machine is suspended', async () => {
    const { machine, permit, mayStep, answerAfter } = start()
    await answerAfter(0)
    permit.onRelinked()
    await answerAfter(0)
    machine.suspendedMs = CONTACT_MS
    expect(mayStep()).not.toBe(true)
  })

  test('includes the news of the journal once per link, if the attempt is older than the link', async () => {
    const { permit, told, mayStep, answerAfter } = start()
    await answerAfter(0, 5)
    await answerAfter(0, 5)
    expect([mayStep(), told]).toEqual([true, ['news']])
    permit.onRelinked()
    await answerAfter(0, 5)
    expect([mayStep(), told]).toEqual([true, ['news', 'news']])
  })
})
