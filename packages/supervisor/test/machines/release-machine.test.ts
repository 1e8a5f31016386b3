import { expect, test } from 'vitest'
import { MIXED_RELEASES_MS, type FleetReleases } from '../../src/machines/mixed-releases.ts'
import { CATCH_UP_INTERVAL_MS } from '../../src/machines/catch-up.ts'
import { releaseAt, Script } from './script.ts'

const GONE = 'r the restart has failed on another host, or its caller has stopped it'
const CRASH = 'r the restart has stopped, because the new replica 0 has failed: it ended with exit code 3'

/** The replica 2 runs the release on disk, and the host waits for the commit. */
function passed(settings = {}, disk = releaseAt('v2')): Script {
  const script = Script.with(1, { rollback: true, ...settings })
  script.disk = disk
  script.restart({ awaitsCommit: true })
  if ('overlap' in settings) script.end(1)
  script.bringUp(2)
  if (!('overlap' in settings)) script.end(1)
  return script
}

const tellFleet = (script: Script, fleet: Partial<FleetReleases>): void =>
  script.step({
    type: 'fleetReleases',
    last: undefined,
    others: [],
    comparesFolders: false,
    isRestarting: false,
    ...fleet,
  })

/** Returns the problem once mixed releases have lasted. */
function lastingProblem(script: Script): string | undefined {
  expect(script.problem).toBeUndefined()
  script.wait(MIXED_RELEASES_MS - 1)
  expect(script.problem).toBeUndefined()
  script.wait(1)
  return script.problem
}

test('release - scaling uses the good release until the commit, which then replaces those replicas', () => {
  const script = passed()
  expect(script.take()).toEqual(['remember v1, not v2', 'launch 2 at 0 from v2', 'drain 1', 'answer r'])
  script.scale(2)
  script.bringUp(3)
  script.lead(3)
  expect(script.views.rollout).toEqual({ restartId: 'r', phase: 'passed', replaced: 1, total: 2 })
  script.step({ type: 'outcome', id: 'r', isCommitted: true })
  script.step({ type: 'outcome', id: 'r', isCommitted: false })
  expect(script.views.rollout).toMatchObject({ phase: 'replacing' })
  script.bringUp(4)
  script.end(3)
  expect(script.take()).toEqual([
    'launch 3 at 1 from v1',
    'remember v2',
    'launch 4 at 1 from v2',
    'drain 3',
    'settled r',
  ])
  expect([script.views.rollout, script.views.describe(() => 0)[0]!.release]).toEqual([
    undefined,
    { folder: 'v2', restartId: 'r' },
  ])
})

test('release - rolls back without a commit, and keeps the new replica until the old release is ready', () => {
  const script = passed()
  script.take()
  script.step({ type: 'outcome', id: 'r', isCommitted: false })
  script.restart({ id: 'next' })
  expect([script.routes, script.views.rollout]).toEqual([
    [2],
    { restartId: 'r', phase: 'rollingBack', replaced: 0, total: 1 },
  ])
  script.bringUp(3)
  expect(script.views.rollout).toMatchObject({ replaced: 1 })
  script.end(2)
  expect(script.take().slice(0, 5)).toEqual([
    `answer ${GONE}`,
    'launch 3 at 0 from v1',
    'drain 2',
    `settled ${GONE}`,
    'remember v1, not v2',
  ])
})

test.each([
  [false, [`settled ${CRASH}`]],
  [true, ['remember v2', 'launch 4 at 0 from v2']],
])(
  'release - a crash after the answer revises it, and the caller decides (commit: %s)',
  (isCommitted, effects) => {
    const script = passed()
    script.take()
    script.end(2, 3)
    script.bringUp(3)
    expect(script.take()).toEqual([`answer ${CRASH}`, 'launch 3 at 0 from v1'])
    script.step({ type: 'outcome', id: 'r', isCommitted })
    expect(script.take()).toEqual(effects)
  },
)

test('release - a failure during the last watch rolls back at once', () => {
  const script = Script.with(1, { rollback: true })
  script.disk = releaseAt('v2')
  script.restart({ trialMs: 2_000, awaitsCommit: true })
  script.bringUp(2)
  script.wait(2_000)
  script.lead(2)
  script.end(1)
  script.take()
  script.report(2, { type: 'resigned', election: '/e', error: 'Error' })
  expect(script.take()).toEqual([
    expect.stringMatching(/^answer .* rejected with Error$/),
    'launch 3 at 0 from v1',
  ])
})

test('release - a rollback without an overlap waits for the turn of its host', () => {
  const script = passed({ overlap: false })
  expect(script.take()).toEqual(['remember v1, not v2', 'drain 1', 'launch 2 at 0 from v2', 'answer r'])
  script.step({ type: 'turn' })
  script.step({ type: 'outcome', id: 'r', isCommitted: false })
  expect(script.take().slice(1)).toEqual(['askTurn'])
  script.step({ type: 'turn' })
  script.end(2)
  script.bringUp(3)
  expect(script.take()).toEqual(['drain 2', 'launch 3 at 0 from v1', 'endTurn', `settled ${GONE}`])
})

test.each([true, false])(
  'release - a rollback without an overlap first waits for a place that is starting (it starts: %s)',
  starts => {
    const script = Script.with(2, { rollback: true, overlap: false })
    script.disk = releaseAt('v2')
    script.restart({ awaitsCommit: true })
    script.end(1)
    script.bringUp(3)
    script.step({ type: 'outcome', id: 'r', isCommitted: false })
    script.end(2)
    expect(script.take().slice(-2)).toEqual([`answer ${GONE}`, 'launch 4 at 1 from v1'])
    if (starts) script.bringUp(4)
    else script.end(4, 1)
    expect([script.take()[0], script.routes[0]]).toEqual([starts ? 'askTurn' : `settled ${GONE}`, 3])
    expect(script.problem ?? '').toMatch(starts ? /^$/ : /the rollback to v1 has failed too/)
  },
)

test('release - a rollback ends only when the replacement of a crashed replica is up', () => {
  const script = passed()
  script.end(2, 3)
  script.take()
  script.step({ type: 'outcome', id: 'r', isCommitted: false })
  expect([script.take(), script.views.rollout]).toMatchObject([[], { phase: 'rollingBack' }])
  expect(script.effects.at(-1)).toMatchObject({ type: 'rollingBack', to: { path: 'v1' } })
  script.bringUp(3)
  expect(script.take()).toEqual([`settled ${CRASH}`])
})

test('release - a failed rollback is a problem until all replicas run the good release', () => {
  const script = passed()
  script.step({ type: 'outcome', id: 'r', isCommitted: false })
  script.end(3, 1)
  expect([script.states, script.problem]).toEqual([
    ['2 ready'],
    'the release v2 (restart r) was rejected, and the rollback to v1 has failed too: replica 0 has failed: it ended with exit code 1',
  ])
  script.end(2, 1)
  expect(script.problem).toContain('was rejected')
  script.bringUp(4)
  expect(script.problem).toBeUndefined()
})

/** The rollback's replica 3 has crashed. */
function failedRollback(): Script {
  const script = passed()
  script.step({ type: 'outcome', id: 'r', isCommitted: false })
  script.end(3, 1)
  script.take()
  return script
}

test('release - a failed rollback is retried with a backoff, beside the working replica', () => {
  const script = failedRollback()
  for (const [index, delayMs] of [2_000, 4_000, 8_000, 16_000, 30_000, 30_000].entries()) {
    script.wait(delayMs - 1)
    expect([script.states, script.views.rollout]).toEqual([['2 ready'], undefined])
    script.wait(1)
    expect(script.states).toEqual(['2 ready', `${4 + index} starting`])
    script.end(4 + index, 1)
  }
  script.wait(30_000)
  script.bringUp(10)
  script.end(2)
  expect([script.states, script.problem, script.views.health(0).failures]).toEqual([
    ['10 ready'],
    undefined,
    0,
  ])
})

test('release - a retry of a rollback never stops a replica first', () => {
  const script = failedRollback()
  script.step({ type: 'configured', settings: { failOpen: false, overlap: false } })
  script.wait(600_000)
  expect([script.take(), script.states]).toEqual([[], ['2 ready']])
})

test('release - after a rollback, a repair still awaits the previous drain', () => {
  const script = Script.with(1, { rollback: true, maxMemoryBytes: 100 * 2 ** 20 })
  script.disk = releaseAt('v2')
  script.restart()
  script.end(2, 1)
  script.measure({ 1: 200 })
  script.bringUp(3)
  script.measure({ 3: 50 })
  script.measure({ 3: 200 })
  expect(script.states).toEqual(['1 draining', '3 ready'])
  script.end(1)
  expect(script.states).toEqual(['3 ready', '4 starting'])
})

test('release - a new restart cancels the retries of a rollback', () => {
  const script = failedRollback()
  script.wait(2_000)
  script.disk = releaseAt('v3')
  script.restart({ id: 'next' })
  script.end(4)
  script.bringUp(5)
  script.end(2)
  script.wait(600_000)
  expect(script.take().filter(effect => /^(launch|settled)/.test(effect))).toEqual([
    'launch 4 at 0 from v1',
    'launch 5 at 0 from v3',
    'settled next',
  ])
})

test.each([
  [4, ['3 draining', '4 ready', '5 ready', '6 starting']],
  [3, ['3 draining', '4 ready', '5 ready']],
])(
  'release - a rollback with %d ports waits for a drain only if it needs the port',
  (maxReplicas, states) => {
    const script = Script.with(2, { rollback: true, maxReplicas })
    script.disk = releaseAt('v2')
    script.restart({ awaitsCommit: true })
    for (const id of [3, 4]) {
      script.bringUp(id)
      script.end(id - 2)
    }
    script.step({ type: 'outcome', id: 'r', isCommitted: false })
    script.bringUp(5)
    expect([script.states, script.restriction]).toEqual([states, { ports: [4], samplesPerSecond: 0 }])
    script.end(3)
    script.bringUp(6)
    expect([script.routes, script.views.rollout?.phase]).toEqual([[5, 6], 'rollingBack'])
    script.end(4)
    expect(script.views.rollout).toBeUndefined()
  },
)

test.each([
  [{}, 'the code was changed in place', 'settled'],
  [{ WORD: 'new' }, 'only the variables could be rolled back', 'launch 3 at 0 from v1'],
])('release - that was changed in place, with the variables %j', (variables, warning, next) => {
  const script = passed({}, releaseAt('v1', variables))
  script.take()
  script.step({ type: 'outcome', id: 'r', isCommitted: false })
  const [, answer, effect] = script.take()
  expect([answer, effect]).toEqual([expect.stringContaining(warning), expect.stringContaining(next)])
})

test('release - that cannot be read fails before anything is replaced', () => {
  const script = Script.with(1, { rollback: true })
  script.disk = 'no such file'
  script.restart()
  expect(script.take()).toEqual(
    ['answer', 'settled'].map(word => `${word} r the restart has not begun: no such file`),
  )
})

test('release - without rollback, a failed restart leaves mixed releases, and healing starts the files on disk', () => {
  const script = Script.with(2)
  script.disk = releaseAt('v2')
  script.restart()
  script.bringUp(3)
  script.end(1)
  script.end(4, 3)
  expect(lastingProblem(script)).toBe(
    'releases are mixed: a replica runs v2 (restart r), and another runs v1; restart the program to give all replicas one release',
  )
  for (const [folder, id, restartId] of [
    ['v2', 2, 'r'],
    ['v1', 5, undefined],
    ['v3', 6, undefined],
  ] as const) {
    script.disk = releaseAt(folder)
    script.end(id, 1)
    script.wait(5_000)
    expect(script.views.describe(() => 0)[1]!.release).toEqual({ folder, restartId })
  }
})

test.each<[Partial<FleetReleases>, boolean]>([
  [{ others: [{ folder: 'v1' }] }, false],
  [{ others: [{ folder: 'v2' }] }, false],
  [{ others: [{ folder: 'v2' }], comparesFolders: true }, true],
  [{ others: [{ folder: 'v1', restartId: 'x' }] }, true],
  [{ others: [{ folder: 'v2', restartId: 'x', isCanary: true }] }, false],
  [{ others: [{ folder: 'v2', restartId: 'x' }], isRestarting: true }, false],
])('mixed releases - with %j are a problem: %s', (fleet, isProblem) => {
  const script = Script.with(1)
  tellFleet(script, fleet)
  expect(lastingProblem(script) !== undefined).toBe(isProblem)
})

test('mixed releases - a host without rollback reports a missed restart, and stays as it is', () => {
  const script = Script.with(1)
  tellFleet(script, { last: { id: 'x', folder: 'v1' }, others: [{ folder: 'v1', restartId: 'x' }] })
  expect([lastingProblem(script), script.take()]).toEqual([
    expect.stringContaining('took no part in the last restart, so deploy'),
    [],
  ])
})

const MISSED = { last: { id: 'x', folder: 'v2' }, others: [{ folder: 'v2', restartId: 'x' }] }

test('catching up - waits for the link and for the end of a restart, and then has a trial', () => {
  const script = Script.with(1, { rollback: true })
  tellFleet(script, MISSED)
  expect([lastingProblem(script), script.views.rollout]).toEqual([
    expect.stringMatching(/up: its folder is v1, not v2$/),
    undefined,
  ])
  script.disk = 'no such file'
  script.wait(CATCH_UP_INTERVAL_MS)
  expect(script.problem).toMatch(/cannot catch up: no such file$/)
  script.disk = releaseAt('v2')
  tellFleet(script, { ...MISSED, isRestarting: true })
  script.wait(CATCH_UP_INTERVAL_MS)
  expect(script.take()).toEqual([])
  tellFleet(script, MISSED)
  script.bringUp(2)
  script.wait(1_999)
  expect(script.routes).toEqual([1])
  script.wait(1)
  script.end(1)
  expect([lastingProblem(script), script.states, script.take().at(-1)]).toEqual([
    undefined,
    ['2 ready'],
    'settled x',
  ])
})

test('catching up - is tried once, and takes turns without an overlap', () => {
  const script = Script.with(1, { rollback: true, overlap: false })
  script.disk = releaseAt('v2')
  tellFleet(script, MISSED)
  expect(script.take()).toEqual(['remember v1, not v2', 'askTurn'])
  script.step({ type: 'turn' })
  script.end(1)
  script.end(2, 3)
  script.bringUp(3)
  expect([lastingProblem(script), script.states]).toEqual([
    expect.stringMatching(/has failed to catch up: .* exit code 3$/),
    ['3 ready'],
  ])
})

test('catching up - never replaces a canary, which is no mixed release either', () => {
  const script = Script.with(1, { rollback: true })
  tellFleet(script, MISSED)
  script.disk = releaseAt('v3')
  script.restart({ isCanary: true })
  script.bringUp(2)
  script.end(1)
  script.disk = releaseAt('v2')
  expect([lastingProblem(script), script.states]).toEqual([undefined, ['2 ready']])
})
