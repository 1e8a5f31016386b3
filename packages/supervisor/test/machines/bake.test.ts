import { expect, test } from 'vitest'
import { bucketOf } from '../../src/machines/latencies.ts'
import { BASELINE_MS, RECENT_MS } from '../../src/machines/release-evidence.ts'
import { MAX_PAUSE_MS, TOTAL_FAILURE_MS } from '../../src/machines/release-judge.ts'
import { releaseAt, Script } from './script.ts'

const rise = (after: string, before = '0 % (0 of 500)'): string =>
  `the new release fails more often: ${after} of the requests have failed, against ${before} before the restart`
const stopped = (...rates: Parameters<typeof rise>): string =>
  `r the restart has stopped, because ${rise(...rates)}`

/** Replica 1 has answered 500 requests, and replica 2 has replaced it. */
function replaced(
  order: Parameters<Script['restart']>[0],
  script = Script.with(1, { rollback: true }),
): Script {
  script.answer(1, 500)
  script.disk = releaseAt('v2')
  script.restart(order)
  script.bringUp(2)
  script.end(1)
  script.take()
  return script
}

test('bake - a host that decides alone commits only after the time', () => {
  const script = replaced({ bakeMs: 60_000 })
  script.answer(2, 100, 1)
  script.wait(59_999)
  expect(script.take()).toEqual([])
  script.wait(1)
  expect(script.take()).toEqual(['answer r', 'remember v2', 'settled r'])
  expect(script.views.bake).toEqual({
    failedSeconds: { requests: 1 },
    id: 'r',
    before: { requests: { count: 500, failures: 0 } },
    after: { requests: { count: 100, failures: 1 } },
  })
})

test('bake - a rise rolls back, also in the last moment', () => {
  const script = replaced({ bakeMs: 60_000 })
  script.wait(59_900)
  script.answer(2, 1)
  script.answer(2, 9, 9)
  script.wait(1_000)
  expect([script.take(), script.views.bake!.isSuspect]).toEqual([[], true])
  script.answerFor(7, 2, 1, 1)
  expect(script.take()).toEqual([`answer ${stopped('94.1 % (16 of 17)')}`, 'launch 3 at 0 from v1'])
})

test('bake - a total failure stops the rollout, and the old replicas count for nothing', () => {
  const script = Script.with(2, { rollback: true })
  script.answer(1, 500)
  script.disk = releaseAt('v2')
  script.restart({ bakeMs: 0, awaitsCommit: true })
  script.bringUp(3)
  script.end(1)
  script.take()
  script.answer(2, 100, 100)
  script.answer(undefined, 100, 100)
  script.answer(3, 4, 4)
  script.wait(1_000)
  expect(script.take()).toEqual([])
  script.answer(3, 1, 1)
  script.wait(TOTAL_FAILURE_MS)
  script.end(4)
  expect(script.take()).toEqual([
    `answer ${stopped('100 % (5 of 5)')}`,
    'askToEnd 4',
    'launch 5 at 0 from v1',
  ])
})

test('bake - a host that has passed revises its answer, and a late rise is not diluted', () => {
  const script = replaced({ bakeMs: 3_600_000, awaitsCommit: true })
  script.answerFor(100, 2, 10_000)
  script.answerFor(8, 2, 10_000, 5_000)
  expect(script.take()).toEqual([`answer ${stopped('40 % (40000 of 100000)')}`])
})

test('bake - the baseline ends when any host begins the restart, and outlasts a long one', () => {
  const script = Script.with(1, { rollback: true })
  script.answer(1, 70, 70)
  script.wait(BASELINE_MS)
  script.answer(1, 20)
  script.step({
    type: 'fleetReleases',
    last: undefined,
    others: [],
    comparesFolders: true,
    isRestarting: true,
  })
  script.answer(1, 300, 300)
  script.wait(2 * BASELINE_MS)
  expect(replaced({ bakeMs: 0, awaitsCommit: true }, script).views.bake!.before).toEqual({
    requests: { count: 20, failures: 0 },
  })
})

test('bake - judges each queue alone, and names what it cannot see', () => {
  const script = Script.with(1, { rollback: true, hasStablePort: false })
  const attempts = (id: number, queue: string, count: number, failures: number): void =>
    script.report(id, {
      type: 'attempts',
      queue,
      count,
      failures,
      hasSucceeded: false,
      hasFailedAgain: false,
      atMs: 0,
    })
  attempts(1, 'mail', 100, 0)
  script.disk = releaseAt('v2')
  script.restart({ bakeMs: 0, awaitsCommit: true })
  script.report(2, { type: 'role', nodeId: 'n', role: 'worker' })
  script.bringUp(2)
  script.end(1)
  expect(script.take().at(-1)).toMatch(
    /^answer r only crashes and tasks are judged, because the program has no stable port$/,
  )
  attempts(2, 'busy', 100_000, 0)
  attempts(2, 'mail', 5, 5)
  script.wait(1_000 + TOTAL_FAILURE_MS)
  expect(script.take()).toEqual([
    expect.stringContaining('100 % (5 of 5) of the tasks of the queue mail have failed'),
  ])
})

test('bake - without it, a rise only warns', () => {
  const script = replaced({ awaitsCommit: true })
  script.answer(2, 5, 5)
  script.wait(1_000)
  script.answer(2, 5, 5)
  script.step({ type: 'outcome', id: 'r', isCommitted: true })
  const warned = `r ${rise('100 % (5 of 5)')}`
  expect([script.take(), script.views.bake]).toEqual([
    [`answer ${warned}`, 'remember v2', `settled ${warned}`],
    undefined,
  ])
})

test.each([
  [RECENT_MS - 1, [`warn ${rise('100 % (5 of 5)')}`]],
  [RECENT_MS, []],
])('bake - a rise %d ms after the commit causes %j', (delayMs, effects) => {
  const script = replaced({})
  script.wait(delayMs)
  script.answer(2, 5, 5)
  expect(script.take()).toEqual(effects)
})

/** Replica 3 has replaced replica 1, and has had a burst. Replica 4 is up beside replica 2. */
function suspected(): Script {
  const script = Script.with(2, { rollback: true })
  script.answer(1, 500)
  script.disk = releaseAt('v2')
  script.restart({ bakeMs: 0, awaitsCommit: true })
  script.bringUp(3)
  script.end(1)
  script.answer(3, 31, 30)
  script.take()
  script.bringUp(4)
  return script
}

test('bake - a burst pauses the rollout and restricts the suspects, until the pause ends without a verdict', () => {
  const script = suspected()
  script.answerFor(MAX_PAUSE_MS / 1_000 - 1, 3, 1)
  expect([script.take(), script.routes, script.restriction]).toEqual([
    [],
    [3, 2],
    { ports: [3], samplesPerSecond: 10 },
  ])
  script.wait(1_000)
  script.end(2)
  script.answerFor(5, 3, 1)
  expect([script.take(), script.restriction, script.views.bake!.isSuspect]).toEqual([
    ['drain 2', 'answer r'],
    undefined,
    undefined,
  ])
})

test('bake - a rejected replica gets no further samples', () => {
  const script = suspected()
  script.answerFor(9, 3, 1, 1)
  expect([script.take()[0], script.restriction]).toEqual([
    expect.stringContaining('has stopped'),
    { ports: [3], samplesPerSecond: 0 },
  ])
})

test("bake - the limits for waiting follow the baseline's 99th percentile", () => {
  const script = Script.with(1)
  script.step({ type: 'answered', id: 1, failures: 0, latencies: { 20: 98, [bucketOf(13_000)]: 2 } })
  script.wait(2_000)
  expect(script.effects.filter(({ type }) => type === 'limitWaits')).toEqual([
    { type: 'limitWaits', limits: { overdueMs: 130_000, abandonedMs: 130_000 } },
  ])
})

test.each([
  [false, { count: 7, failures: 6 }],
  [true, { count: 5, failures: 3 }],
])('bake - counts each request once (allowLongPolls: %s)', (allowLongPolls, requests) => {
  const script = replaced({ bakeMs: 60_000, allowLongPolls })
  script.step({ type: 'answered', id: 2, failures: 0, latencies: {}, shed: 2, unanswered: 4 })
  script.step({ type: 'answered', id: 2, failures: 1, latencies: { 20: 3 }, late: { count: 2, failures: 1 } })
  script.wait(12_000)
  expect(script.views.bake!.after).toEqual({ requests })
})
