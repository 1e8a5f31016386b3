import { expect, test } from 'vitest'
import { BASELINE_MS, RECENT_MS } from '../../src/machines/release-judge.ts'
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
  script.wait(100)
  expect(script.take()).toEqual([`answer ${stopped('90 % (9 of 10)')}`, 'launch 3 at 0 from v1'])
})

test('bake - a rise stops the rollout, and the old replicas count for nothing', () => {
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
  script.end(4)
  expect(script.take()).toEqual([
    `answer ${stopped('100 % (5 of 5)')}`,
    'askToEnd 4',
    'launch 5 at 0 from v1',
  ])
})

test('bake - a host that has passed revises its answer, and a late rise is not diluted', () => {
  const script = replaced({ bakeMs: 3_600_000, awaitsCommit: true })
  script.answer(2, 1_000_000)
  script.wait(RECENT_MS)
  script.answer(2, 5, 5)
  expect(script.take()).toEqual([`answer ${stopped('100 % (5 of 5)')}`])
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
  expect(script.take().at(-1)).toMatch(/^answer r only crashes and tasks are judged.* older than 0.9.0$/)
  attempts(2, 'busy', 100_000, 0)
  attempts(2, 'mail', 5, 5)
  script.wait(1_000)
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
