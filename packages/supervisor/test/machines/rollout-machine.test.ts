import { expect, test } from 'vitest'
import { CANDIDACY_TIMEOUT_MS } from '../../src/machines/leader-trial.ts'
import { RETRY_DELAY_MS } from '../../src/machines/repairs.ts'
import { Script } from './script.ts'

const DONE = ['answer r', 'settled r']
const failed = (reason: string, place = 0): string =>
  `r the restart has stopped, because the new replica ${place} has failed: ${reason}`
const LIMIT = { maxMemoryBytes: 100 * 2 ** 20 }
const tooLarge = (id: number, megabytes: number): string =>
  `${id}: it used ${megabytes} MB of memory, above its limit of 100 MB`

test('restart - replaces one replica at a time, each after its trial', () => {
  const script = Script.with(2)
  script.restart({ trialMs: 2_000 })
  script.bringUp(3)
  script.wait(1_999)
  expect([script.take(), script.states, script.routes]).toEqual([
    ['launch 3 at 0'],
    ['1 ready', '2 ready', '3 trial'],
    [1, 2],
  ])
  script.wait(1)
  expect([script.take(), script.routes]).toEqual([['drain 1'], [3, 2]])
  script.scale(3)
  script.end(1)
  script.bringUp(5)
  script.wait(2_000)
  script.end(2)
  expect(script.take()).toEqual(['launch 4 at 2', 'launch 5 at 1', 'drain 2', ...DONE])
  expect(script.views.health(0)).toMatchObject({ restarts: 2, failures: 0 })
})

test('restart - takes broken replicas first, and leaders last', () => {
  const script = Script.with(6, { overlap: false })
  script.lead(1)
  script.report(2, { type: 'role', nodeId: 'n', role: 'leader' })
  script.lead(4)
  for (const id of [4, 5]) script.fail(id)
  script.end(6, 1)
  script.restart()
  for (const [index, old] of [7, 5, 4, 3, 2, 1].entries()) {
    script.end(old)
    script.bringUp(8 + index)
  }
  const places = script.take().flatMap(line => /launch \d+ at (\d)/.exec(line)?.[1] ?? [])
  expect(places.join('')).toBe('5543210')
})

test.each<[string, object, boolean, string]>([
  ['it listens', {}, true, 'launch 2 at 0'],
  ['it does not listen', {}, false, 'drain 1'],
  ['an overlap is forced', { overlap: true }, false, 'launch 2 at 0'],
  ['an overlap is forbidden', { overlap: false }, true, 'drain 1'],
  ['one port is spare', { maxReplicas: 2 }, true, 'launch 2 at 0'],
  ['no port is spare', { maxReplicas: 1 }, true, 'drain 1'],
])('restart - if %s', (_, settings, listens, first) => {
  const script = Script.with(1, settings)
  if (!listens) script.listening.clear()
  script.restart()
  expect(script.take()).toEqual([first])
})

test('restart - a successor must listen if its predecessor does', () => {
  const script = new Script({ hasCheck: false, hasStablePort: false })
  script.scale(1)
  script.wait(40_000)
  script.listening.add(1)
  script.restart()
  script.wait(20_000)
  expect(script.states).toEqual(['1 ready', '2 starting'])
})

test.each<[string, (script: Script) => void, string]>([
  [
    'exits',
    script => script.tell(3, { type: 'exited', exit: { code: 3, signal: null } }),
    'it ended with exit code 3',
  ],
  ['is stopped', script => script.tell(3, { type: 'stop' }), 'it was stopped'],
  ['fails three checks', script => script.fail(3, 3), 'a check fails: no'],
  [
    'becomes a failing node',
    script => script.report(3, { type: 'health', problem: 'x' }),
    'a check fails: x',
  ],
  [
    'cannot lead',
    script => script.report(3, { type: 'resigned', election: '/e', error: 'Error' }),
    'its lead of /e has rejected with Error',
  ],
])('restart - stops if a successor %s in its trial', (_, harm, reason) => {
  const script = Script.with(2, { failOpen: true })
  script.restart({ trialMs: 2_000 })
  script.bringUp(3)
  harm(script)
  expect(script.take().at(-1)).toBe(`answer ${failed(reason)}`)
  script.end(3)
  expect([script.take(), script.routes, script.views.health(0).failures]).toEqual([
    [`settled ${failed(reason)}`],
    [1, 2],
    0,
  ])
})

test.each<[string, (script: Script) => void, (script: Script) => void, string]>([
  ['fails one check', script => script.fail(3), script => script.pass(3), 'a check fails: no'],
  [
    'is not listed',
    script => script.list(3, 'waiting'),
    script => script.list(3, 'listed'),
    'it is not listed in the registry',
  ],
  [
    'fails the check of register',
    script => script.list(3, 'failing'),
    script => script.list(3, 'listed'),
    'the health check of the service shop fails',
  ],
])('restart - waits for the start timeout while a successor %s', (_, harm, heal, reason) => {
  const script = Script.with(2)
  script.restart({ trialMs: 100_000 })
  script.wait(20_000)
  script.bringUp(3)
  script.take()
  for (const waitMs of [29_999, 29_999, 30_000]) {
    heal(script)
    harm(script)
    script.wait(waitMs - 1)
    expect(script.take()).toEqual([])
    script.wait(1)
  }
  expect(script.take()).toEqual(['drain 3', `answer ${failed(reason)}`])
})

test('restart - a node may join before its own check passes', () => {
  const script = Script.with(1)
  script.restart()
  script.wait(25_000)
  script.report(2, { type: 'health', problem: 'x' })
  script.bringUp(2)
  script.wait(29_999)
  script.report(2, { type: 'health', problem: undefined })
  expect(script.routes).toEqual([2])
})

test('restart - gives up after two start timeouts without servers', () => {
  const script = Script.with(1)
  script.step({ type: 'connection', hasServers: false })
  script.restart()
  script.wait(59_999)
  expect(script.take()).toEqual(['launch 2 at 0'])
  script.wait(1)
  expect(script.take()).toEqual([
    'askToEnd 2',
    `answer ${failed('it is not up: it does not listen on port 2, which it got in PORT')}`,
  ])
})

test.each([
  [{}, false, false, true],
  [{}, true, false, false],
  [{ failOpen: true }, false, false, false],
  [{ failOpen: true }, true, true, true],
])(
  'restart - with %j, a ready replica elsewhere (%s) and an unready predecessor (%s), an unready successor passes: %s',
  (settings, isReadyElsewhere, isUnready, passes) => {
    for (const overlap of [true, false]) {
      const script = Script.with(1, { ...settings, overlap })
      script.step({ type: 'fleet', isReadyElsewhere, isNeeded: false })
      if (isUnready) script.list(1, 'failing')
      script.restart()
      if (!overlap) script.end(1)
      script.list(2, 'failing')
      script.bringUp(2)
      expect(script.take().includes(overlap ? 'drain 1' : 'answer r')).toBe(passes)
    }
  },
)

test('restart - stops if an earlier successor fails after its trial', () => {
  const script = Script.with(2)
  script.restart()
  script.bringUp(3)
  script.end(1)
  script.take()
  script.end(3, 3)
  script.end(4)
  const failure = failed('it ended with exit code 3')
  expect(script.take()).toEqual(['askToEnd 4', `answer ${failure}`, 'launch 5 at 0', `settled ${failure}`])
})

test('restart - without an overlap, stops at a successor that keeps failing its check under failOpen', () => {
  const script = Script.with(1, { overlap: false, failOpen: true })
  script.restart({ trialMs: 60_000 })
  script.end(1)
  script.bringUp(2)
  script.fail(2, 3)
  expect(script.take().slice(-2)).toEqual(
    ['answer', 'settled'].map(word => `${word} ${failed('a check fails: no')}`),
  )
})

test('restart - the successor also takes over from the replacement of a crashed replica', () => {
  const script = Script.with(1)
  script.restart()
  script.end(1, 1)
  script.bringUp(2)
  script.end(3)
  expect([script.take(), script.routes]).toEqual([
    ['launch 2 at 0', 'launch 3 at 0', 'askToEnd 3', ...DONE],
    [2],
  ])
})

test.each([true, false])('restart - skips a place that is no longer wanted (overlap: %s)', overlap => {
  const script = Script.with(2, { overlap })
  script.fail(2)
  script.restart()
  script.scale(1)
  for (const id of overlap ? [2, 3] : [2]) script.end(id)
  expect(script.take().at(-1)).toBe(overlap ? 'launch 4 at 0' : 'drain 1')
})

test('restart - restarts take turns, and each can be cancelled', () => {
  const script = Script.with(1)
  for (const id of ['a', 'b', 'c']) script.restart({ id })
  const gone = 'the restart has failed on another host, or its caller has stopped it'
  for (const id of ['x', 'b', 'a']) script.step({ type: 'outcome', id, isCommitted: false })
  script.end(2)
  expect(script.take()).toEqual([
    'launch 2 at 0',
    `settled b ${gone}`,
    `answer a ${gone}`,
    'askToEnd 2',
    `settled a ${gone}`,
    'launch 3 at 0',
  ])
})

/** The successor 2 has passed its first trial beside the leader 1. */
function atLeaderTrial(candidates: readonly number[], isDrained: boolean = true): Script {
  const script = Script.with(1)
  script.lead(1)
  script.wait(10_000)
  script.restart({ trialMs: 2_000 })
  for (const id of candidates) script.campaign(id)
  script.bringUp(2)
  script.take()
  script.wait(2_000)
  if (candidates.length === 2 && isDrained) {
    script.take()
    script.tell(1, { type: 'drained' })
  }
  return script
}

test('leader trial - waits for open requests only until the drain timeout, and only once', () => {
  const script = atLeaderTrial([1, 2], false)
  script.wait(34_999)
  expect(script.take()).toEqual(['drain 1'])
  script.wait(1)
  script.lead(2)
  script.wait(2_000)
  script.tell(1, { type: 'drained' })
  expect(script.take()).toEqual(['handOver 1 of /e to at 2', 'drain 1', 'askToEnd 1'])
})

test('leader trial - a stop during the drain still waits for the open requests', () => {
  const script = atLeaderTrial([1, 2], false)
  script.tell(1, { type: 'stop' })
  script.tell(1, { type: 'drained' })
  expect(script.take()).not.toContain('askToEnd 1')
  script.tell(1, { type: 'drained' })
  expect(script.take()).toEqual(['askToEnd 1'])
})

test('leader trial - the old leader serves while its successor fails a check, and then drains again', () => {
  const script = atLeaderTrial([1, 2], false)
  script.fail(2)
  script.tell(1, { type: 'drained' })
  expect([script.take(), script.routes]).toEqual([['drain 1'], [1]])
  script.pass(2)
  expect([script.take(), script.routes]).toEqual([['drain 1'], [2]])
})

test('leader trial - the old leader stays for a second trial period, and may exit after its handover', () => {
  const script = atLeaderTrial([1])
  script.wait(CANDIDACY_TIMEOUT_MS - 1)
  script.campaign(2)
  expect([script.take(), script.routes]).toEqual([['drain 1'], [2]])
  script.tell(1, { type: 'drained' })
  expect(script.take()).toEqual(['handOver 1 of /e to at 2'])
  script.wait(20_000)
  script.lead(1, false)
  script.lead(2)
  script.tell(1, { type: 'exited', exit: { code: 1, signal: null } })
  script.wait(1_999)
  expect([script.take(), script.routes]).toEqual([[], [2]])
  script.wait(1)
  script.step({ type: 'released', id: 1 })
  expect([script.take(), script.routes, script.views.health(0).failures]).toEqual([DONE, [2], 0])
})

test('leader trial - ends soon if the old leader exits, and another candidate wins', () => {
  const script = atLeaderTrial([1, 2])
  script.tell(1, { type: 'exited', exit: { code: 1, signal: null } })
  script.wait(CANDIDACY_TIMEOUT_MS + 2_000)
  expect(script.states).toContain('2 ready')
})

test('leader trial - has a minimum length', () => {
  const script = Script.with(1)
  script.lead(1)
  script.restart({ trialMs: 0 })
  for (const id of [1, 2]) script.campaign(id)
  script.bringUp(2)
  script.tell(1, { type: 'drained' })
  script.lead(2)
  script.wait(499)
  expect(script.states).toEqual(['1 ready', '2 trial'])
  script.wait(1)
  expect(script.states).toEqual(['1 draining', '2 ready'])
})

test('leader trial - is not skipped for lack of servers', () => {
  const script = atLeaderTrial([1, 2])
  script.step({ type: 'connection', hasServers: false })
  script.report(1, { type: 'handOverFailed', election: '/e' })
  script.wait(2_000)
  expect(script.take().slice(1)).toEqual([
    'drain 2',
    `answer ${failed('no server could be reached for its trial as leader')}`,
  ])
})

test('leader trial - after a failure, the old leader counts as before', () => {
  const script = atLeaderTrial([1, 2])
  script.lead(2)
  script.report(2, { type: 'resigned', election: '/e', error: 'Error' })
  script.lead(1)
  script.end(1, 1)
  expect([script.take()[1], script.views.health(0).failures]).toEqual(['drain 2', 1])
})

test.each<[readonly number[], (script: Script) => void, string]>([
  [[2], () => {}, 'the old leader does not use the lead method of a service'],
  [[1], script => script.wait(CANDIDACY_TIMEOUT_MS), 'its replacement is no candidate'],
  [[1, 2], script => script.wait(32_000), 'the old leader could not hand over to its replacement'],
  [
    [1, 2],
    script => (script.report(1, { type: 'handOverFailed', election: '/e' }), script.wait(2_000)),
    'the old leader could not hand over to its replacement',
  ],
])(
  'leader trial - with the candidates %j is skipped, and the restart waits after the change of leader',
  (candidates, wait, reason) => {
    const script = atLeaderTrial(candidates)
    wait(script)
    script.end(1)
    script.wait(1_999)
    expect(script.take().at(-1)).toBe('drain 1')
    script.wait(1)
    expect(script.take()[0]).toBe(`answer r the new version had no trial as leader of /e, because ${reason}`)
  },
)

test('memory - replaces one replica at a time, the largest first, and a starting replica at once', () => {
  const script = Script.with(3, LIMIT)
  script.measure({ 1: 101, 2: 300, 3: 100, 9: 500 })
  expect(script.take()).toEqual([`repairing ${tooLarge(2, 300)}`, 'drain 2'])
  script.end(2)
  expect(script.take()).toEqual(['launch 4 at 1'])
  script.measure({ 1: 101, 4: 200 })
  expect(script.take()).toEqual([
    `repairing ${tooLarge(4, 200)}`,
    'askToEnd 4',
    `repairing ${tooLarge(1, 101)}`,
    'drain 1',
  ])
  expect(script.views.health(0).failures).toBe(1)
})

test('memory - the last ready replica stays until a successor is within the limit', () => {
  const script = Script.with(2, LIMIT)
  script.list(2, 'failing')
  script.measure({ 1: 200 })
  script.bringUp(3)
  script.measure({ 1: 200, 3: 150 })
  script.end(3)
  script.wait(RETRY_DELAY_MS - 1)
  expect(script.take()).toEqual([
    `repairing ${tooLarge(1, 200)}`,
    'launch 3 at 0',
    `repairing ${tooLarge(3, 150)}`,
    'drain 3',
    `spared ${tooLarge(1, 200)}`,
  ])
  script.wait(1)
  script.bringUp(4)
  expect([script.take(), script.views.health(0).failures]).toEqual([['launch 4 at 0'], 1])
  script.measure({ 1: 200, 4: 100 })
  script.end(1)
  expect([script.take(), script.routes, script.views.health(0).failures]).toEqual([['drain 1'], [4], 2])
})

test('memory - the last replica stops if it allows no overlap, and its successor goes if it crashes', () => {
  const [fixed, crashing] = [Script.with(1, { ...LIMIT, overlap: false }), Script.with(1, LIMIT)]
  for (const script of [fixed, crashing]) script.measure({ 1: 200 })
  crashing.end(1, 1)
  expect([fixed.take().slice(1), crashing.take().slice(1)]).toEqual([
    ['drain 1'],
    ['launch 2 at 0', 'askToEnd 2', 'launch 3 at 0'],
  ])
})

function inOutage(count: number, settings = {}): Script {
  const script = Script.with(count, { failOpen: true, ...settings })
  script.lead(1)
  for (let id = 1; id <= count; id++) script.fail(id, 2)
  for (let id = count; id >= 1; id--) script.fail(id)
  return script
}

test('fail open - each replica stays until its successor passes, and failures then count afresh', () => {
  const script = inOutage(2)
  expect([script.take(), script.routes]).toEqual([
    ['repairing 2: a check fails: no', 'launch 3 at 1'],
    [1, 2],
  ])
  script.wait(31_000)
  script.end(3, null)
  script.wait(RETRY_DELAY_MS)
  expect(script.take()).toEqual(['kill 3', 'spared 2: a check fails: no', 'launch 4 at 1'])
  expect([script.machine.table.startTimeout.ms, script.views.health(0).failures]).toEqual([30_000, 0])
  script.bringUp(4)
  script.fail(1, 2)
  expect([script.take(), script.routes]).toEqual([['drain 2'], [4]])
  script.fail(1)
  expect(script.take()).toEqual(['repairing 1: a check fails: no', 'drain 1'])
})

test('fail open - a successor ends when its predecessor recovers, or a restart begins', () => {
  const [recovering, restarting] = [inOutage(1), inOutage(1)]
  recovering.pass(1)
  recovering.end(2)
  restarting.restart()
  restarting.end(2)
  expect([recovering.take().slice(2), restarting.take().slice(2)]).toEqual([
    ['askToEnd 2'],
    ['askToEnd 2', 'launch 3 at 0'],
  ])
})

test('fail open - without an overlap, stops one replica at a time, and never the last', () => {
  const [three, one] = [inOutage(3, { overlap: false }), inOutage(1, { overlap: false })]
  three.end(3)
  for (const script of [three, one]) script.wait(31_000)
  three.end(4, null)
  three.wait(RETRY_DELAY_MS)
  expect([three.routes, one.routes]).toEqual([[1, 2], [1]])
})

test.each([
  [1, true, [2]],
  [1, false, []],
  [2, true, [2]],
])(
  'fail open - with %d replicas (failOpen: %s), the port uses %j after a crash in an outage',
  (count, failOpen, routes) => {
    const script = Script.with(count, { failOpen })
    const next = count + 1
    script.list(count, 'failing')
    script.end(1, 1)
    script.listening.add(next)
    script.wait(4_000)
    script.fail(next)
    expect(script.replicas.get(next)!.state).toBe('starting')
    script.wait(2_000)
    script.fail(next)
    expect([script.routes, script.replicas.get(next)!.wasUp]).toEqual([routes, failOpen && count === 1])
  },
)

test('fail open - a program that has never passed its check gets no requests', () => {
  const script = new Script({ failOpen: true })
  script.scale(1)
  script.listening.add(1)
  script.wait(20_000)
  script.fail(1)
  expect(script.states).toEqual(['1 starting'])
})

test('fail open - a last replica that no longer listens gets a successor', () => {
  const script = Script.with(1, { failOpen: true })
  script.listening.clear()
  script.fail(1, 3)
  expect(script.states).toEqual(['1 unready', '2 starting'])
})

test.each([false, true])('scaling - keeps the last ready replica (failOpen: %s)', failOpen => {
  const script = Script.with(3, { failOpen })
  for (const id of [1, 2]) script.list(id, 'failing')
  script.scale(1)
  script.wait(29_999)
  expect([script.take(), script.routes, script.views.health(0).desired]).toEqual([['drain 2'], [3], 1])
  script.wait(1)
  expect(script.routes).toEqual(failOpen ? [3] : [1])
  script.list(1, 'listed')
  expect([script.take(), script.routes]).toEqual([['drain 3'], [1]])
})

test('scaling - a drained replica stops although it is the last ready one', () => {
  const script = Script.with(2)
  script.list(1, 'failing')
  script.scale(2, [1])
  script.end(2)
  expect([script.take(), script.views.describe(() => 0).at(-1)]).toMatchObject([
    ['drain 2'],
    { state: 'drained' },
  ])
})

test('scaling - a host without a share waits for other hosts, closes its port, drains, and returns', () => {
  const script = Script.with(1)
  script.step({ type: 'fleet', isReadyElsewhere: false, isNeeded: true })
  script.scale(0)
  expect(script.take()).toEqual([])
  script.step({ type: 'fleet', isReadyElsewhere: true, isNeeded: false })
  script.pass(1)
  expect([script.take(), script.routes]).toEqual([['closePort'], [1]])
  script.step({ type: 'portClosed' })
  script.end(1)
  expect(script.views.nodes()).toEqual([])
  script.scale(1)
  expect(script.take()).toEqual(['drain 1', 'launch 2 at 0'])
  script.bringUp(2)
  script.scale(0)
  script.scale(1)
  script.step({ type: 'portClosed' })
  expect([script.take(), script.routes]).toEqual([['openPort', 'closePort', 'openPort'], [2]])
})

test('close - the port closes first, the leader of the cluster ends last, and nothing starts', () => {
  const script = Script.with(2)
  script.report(1, { type: 'role', nodeId: 'n', role: 'leader' })
  script.step({ type: 'close' })
  script.restart()
  expect(script.take()).toEqual(['closePort'])
  script.step({ type: 'portClosed' })
  expect(script.take()).toEqual(['drain 2'])
  script.end(2)
  expect(script.take()).toEqual(['drain 1'])
  script.end(1)
  script.step({ type: 'close' })
  expect([script.take(), script.machine.wakeAtMs]).toEqual([['closed'], undefined])
})
