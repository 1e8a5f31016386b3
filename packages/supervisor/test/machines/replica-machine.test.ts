import { expect, test } from 'vitest'
import { REFUSED_PROBE_INTERVAL_MS, SILENCE_TIMEOUT_MS } from '../../src/machines/replica-machine.ts'
import { CHANNEL } from '../../src/machines/replica-reports.ts'
import { Script } from './script.ts'

const PLAIN = { hasCheck: false, hasStablePort: false }
const ROLE = { type: 'role', nodeId: 'n', role: 'worker' } as const
const JOINING = { type: 'joining', cluster: 'c' } as const
const OPENED = {
  type: 'opened',
  sessionId: '0x1',
  sessionPassword: '',
  process: { pidScope: '', pid: 1, start: '' },
} as const

function starting(settings: ConstructorParameters<typeof Script>[0] = {}, count = 1): Script {
  const script = new Script(settings)
  script.scale(count)
  script.take()
  return script
}

const last = (script: Script, type: string) => script.effects.findLast(effect => effect.type === type)

test('replica - is starting, ready, unready, draining and exited, and hears of each state', () => {
  const script = starting()
  const verdict = { state: 'starting', isVouched: false, isCrowded: false, checkIntervalMs: 5_000 }
  script.fail(1, 5)
  expect([script.verdicts.get(1), script.routes, script.take()]).toEqual([verdict, [], []])
  script.bringUp(1)
  expect([script.verdicts.get(1), script.routes]).toEqual([
    { ...verdict, state: 'ready', isVouched: true },
    [1],
  ])
  script.fail(1, 2)
  expect([script.verdicts.get(1), script.routes, script.take()]).toEqual([
    { ...verdict, state: 'unready' },
    [],
    [],
  ])
  expect(script.views.describe(() => 7)).toMatchObject([
    { state: 'up', problem: 'a check fails: no', startedAtMs: 7 },
  ])
  script.pass(1)
  script.fail(1, 3)
  expect([script.verdicts.get(1), script.take()]).toEqual([{ ...verdict, state: 'draining' }, ['drain 1']])
  expect(script.effects.slice(-3).map(({ type }) => type)).toEqual(['verdict', 'drain', 'changed'])
  script.tell(1, { type: 'drained' })
  script.tell(1, { type: 'drained' })
  expect([script.take(), last(script, 'askToEnd')]).toMatchObject([['askToEnd 1'], { graceMs: 35_000 }])
  script.end(1)
  expect([script.replicas.get(1)!.state, script.verdicts.get(1)!.state]).toEqual(['exited', 'draining'])
  expect(script.views.health(0)).toMatchObject({
    failures: 1,
    restarts: 1,
    lastFailure: 'replica 0 failed: a check fails: no',
  })
})

test('replica - repeats neither its verdict nor its news', () => {
  const script = Script.with(1)
  const { length } = script.effects
  script.pass(1)
  script.report(1, { type: 'alive' })
  expect(script.effects).toHaveLength(length)
  script.lead(1)
  script.tell(1, { type: 'crowded', isCrowded: true })
  expect(script.effects.slice(length)).toMatchObject([{ type: 'changed' }, { verdict: { isCrowded: true } }])
  script.tell(1, { type: 'senderEnded', sender: 'main' })
  expect(script.replicas.get(1)!.reports.leads).toEqual([])
})

test.each<[string, (script: Script) => void, string, boolean, boolean, boolean]>([
  ['fails the check', script => script.fail(1), 'a check fails: no', false, false, true],
  [
    'fails the check of register',
    script => script.list(1, 'failing'),
    'the health check of the service shop fails',
    true,
    true,
    true,
  ],
  [
    'is a failing node',
    script => script.report(1, { type: 'health', problem: 'x' }),
    'a check fails: x',
    true,
    false,
    true,
  ],
  [
    'is stopped',
    script => script.tell(1, { type: 'polled', isStopped: true }),
    'a signal has stopped it',
    true,
    false,
    false,
  ],
  [
    'refuses connections',
    script => (script.listening.clear(), script.tell(1, { type: 'refused' })),
    'it refuses connections on port 1',
    false,
    false,
    false,
  ],
  [
    'is silent',
    script => (script.report(1, { type: 'alive' }), script.wait(SILENCE_TIMEOUT_MS)),
    'its event loop is blocked',
    true,
    false,
    false,
  ],
])('replica - that %s is unready', (_, harm, problem, isVouched, isFallback, isFallbackIfOpen) => {
  const [alone, open, beside] = [
    Script.with(1),
    Script.with(1, { failOpen: true }),
    Script.with(2, { failOpen: true }),
  ]
  for (const script of [alone, open, beside]) harm(script)
  expect([alone.replicas.get(1)!.problem, alone.verdicts.get(1)]).toMatchObject([
    problem,
    { state: 'unready', isVouched },
  ])
  expect([alone.routes, open.routes, beside.routes]).toEqual([
    isFallback ? [1] : [],
    isFallbackIfOpen ? [1] : [],
    [2],
  ])
})

test('replica - only the service on its own port counts, while it is registered', () => {
  const script = Script.with(1)
  script.list(1, 'failing', 99)
  script.list(1, 'waiting')
  expect(script.states).toEqual(['1 ready'])
  script.list(1, 'failing')
  script.list(1, 'left')
  expect(script.states).toEqual(['1 ready'])
})

test('replica - returns from a removal only when its check has passed often enough', () => {
  const script = Script.with(1, { failOpen: true })
  script.fail(1, 2)
  script.tell(1, { type: 'checked', isHealthy: false, problem: undefined })
  expect(script.states).toEqual(['1 unready'])
  script.pass(1)
  expect(script.states).toEqual(['1 ready'])
})

test('replica - is probed after a refusal, until it listens again', () => {
  const script = Script.with(1)
  script.wait(40_000)
  const probes = (): number => script.effects.filter(({ type }) => type === 'probe').length
  const before = probes()
  script.listening.clear()
  script.tell(1, { type: 'refused' })
  script.tell(1, { type: 'refused' })
  expect(probes() - before).toBe(1)
  script.listening.add(1)
  script.wait(REFUSED_PROBE_INTERVAL_MS - 1)
  expect(script.routes).toEqual([])
  script.wait(1)
  script.wait(10_000)
  expect([script.routes, probes() - before]).toEqual([[1], 2])
})

test('replica - the silence of its oldest process counts from 5 s, and only behind a port', () => {
  const [script, portless] = [Script.with(1), Script.with(1, { hasStablePort: false })]
  for (const each of [script, portless]) each.report(1, { type: 'alive' })
  script.wait(SILENCE_TIMEOUT_MS - 1)
  script.report(1, { type: 'alive' }, 'helper')
  expect(script.states).toEqual(['1 ready'])
  script.wait(1)
  script.tell(1, { type: 'senderEnded', sender: 'helper' })
  portless.wait(SILENCE_TIMEOUT_MS)
  expect([script.states, portless.states]).toEqual([['1 unready'], ['1 ready']])
  script.report(1, { type: 'alive' })
  expect(script.states).toEqual(['1 ready'])
  script.tell(1, { type: 'senderEnded', sender: 'main' })
  script.wait(SILENCE_TIMEOUT_MS)
  expect(script.states).toEqual(['1 ready'])
})

test.each([
  [true, 'main', 0, 10],
  [true, 'main', 30_000, 15],
  [false, CHANNEL, 0, 10],
  [false, 'main', 0, 0],
])(
  'replica - as a command (%s), with heartbeats from %s and a block of %d ms, is frozen at poll %d',
  (isCommand, sender, forMs, poll) => {
    const script = Script.with(1, { isCommand })
    script.report(1, { type: 'alive' }, sender)
    script.report(1, { type: 'mayBlock', forMs })
    const kills = Array.from(
      { length: 20 },
      () => (script.tell(1, { type: 'polled', isStopped: false }), script.take().length),
    )
    expect([kills.indexOf(1) + 1, kills.lastIndexOf(1) + 1]).toEqual([poll, poll])
    if (poll === 0) return
    const problem = `it was frozen for ${poll * 2_000} ms`
    expect(script.replicas.get(1)!.ending).toEqual({ problem, isDismissed: false, frozenForMs: poll * 2_000 })
    expect(last(script, 'decided')).toMatchObject({ decision: 'kill', reason: problem })
  },
)

test.each([
  [true, 3_000],
  [false, 10_000],
])('replica - that never listens, as a command (%s), is up after %d ms', (isCommand, settleMs) => {
  const script = starting({ ...PLAIN, isCommand })
  script.wait(settleMs - 1)
  expect([script.states, script.verdicts.get(1)!.isVouched]).toEqual([['1 starting'], true])
  script.wait(1_000)
  expect(script.states).toEqual(['1 ready'])
  script.wait(60_000)
  expect([script.take(), script.machine.wakeAtMs]).toEqual([[], undefined])
})

test.each([
  [true, 50],
  [false, 2_000],
])(
  'replica - that listens, as a command (%s), is up at its first probe after %d ms',
  (isCommand, probeMs) => {
    const script = starting({ ...PLAIN, isCommand })
    script.listening.add(1)
    script.wait(probeMs - 1)
    expect(script.states).toEqual(['1 starting'])
    script.wait(1)
    expect(script.states).toEqual(['1 ready'])
  },
)

test('replica - that joins a cluster is up with the role of its first node', () => {
  const script = starting(PLAIN)
  script.report(1, JOINING)
  script.report(1, { ...ROLE, nodeId: 'other' }, 'helper')
  script.report(1, { type: 'health', problem: 'x', needsRestart: true }, 'helper')
  script.wait(5_000)
  expect([script.states, last(script, 'probe')]).toEqual([['1 starting'], undefined])
  script.report(1, ROLE)
  script.wait(1_000)
  expect([script.views.nodes(), script.views.furtherNodes(), script.machine.wakeAtMs]).toMatchObject([
    [{ state: 'up', nodeId: 'n', role: 'worker' }],
    [['other', 'n']],
    undefined,
  ])
  expect(script.views.onlyServes).toBe(false)
  script.report(1, { type: 'health', problem: 'x' })
  expect(script.take()).toEqual([])
  script.report(1, { type: 'health', problem: 'y', needsRestart: true })
  script.end(1)
  expect([script.take(), script.replicas.get(1)!.problem, script.views.health(0).failures]).toEqual([
    ['askToEnd 1', 'launch 2 at 0'],
    'a check fails: y',
    0,
  ])
})

test.each([
  [OPENED, 'opened a session'],
  [{ type: 'registered' }, 'joined the cluster or registered'],
] as const)('replica - must get as far as its predecessor, after %j', (report, missing) => {
  const script = starting(PLAIN)
  script.report(1, report)
  script.wait(4_000)
  script.end(1, 1)
  script.wait(29_999)
  expect(script.states).toEqual(['2 starting'])
  script.wait(1_001)
  expect(script.replicas.get(2)!.problem).toBe(
    `it was not up after 30000 ms: it has not ${missing}, as other replicas did`,
  )
  expect([script.take(), script.machine.table.startTimeout.ms]).toEqual([['launch 2 at 0', 'kill 2'], 60_000])
})

test('replica - that was up before two others listened is killed if it never listens', () => {
  const script = starting(PLAIN, 3)
  script.wait(4_000)
  for (const id of [2, 3]) script.listening.add(id)
  script.wait(30_000)
  expect(script.take()).toEqual(['kill 1'])
})

test('replica - a slow start raises the start timeout, and the time without servers does not count', () => {
  const script = starting()
  script.wait(25_000)
  script.step({ type: 'connection', hasServers: false })
  script.wait(100_000)
  script.bringUp(1)
  expect([script.states, Math.round(script.machine.table.startTimeout.ms / 5_000)]).toEqual([['1 ready'], 10])
})

test.each<[object, (script: Script) => void, string, string]>([
  [{}, () => {}, 'kill', 'it does not listen on port 1, which it got in PORT'],
  [{ failOpen: true }, script => script.listening.add(1), 'kill', 'a check fails: no answer'],
  [
    { hasStablePort: false },
    script => (script.fail(1), script.list(1, 'waiting')),
    'kill',
    'a check fails: no',
  ],
  [
    { hasStablePort: false, failOpen: true },
    script => script.list(1, 'waiting'),
    'askToEnd',
    'a check fails: no answer',
  ],
])('replica - ends at its start timeout with %j', (settings, prepare, effect, reason) => {
  const script = starting({ ...settings, healing: { startTimeoutMs: 20 } })
  prepare(script)
  script.wait(20)
  expect([script.take(), script.replicas.get(1)!.problem]).toEqual([
    [`${effect} 1`],
    `it was not up after 20 ms: ${reason}`,
  ])
})

test.each([
  [false, {}, 35_000, 35_000],
  [false, { isCommand: false }, 15_000, 15_000],
  [true, { graceMs: 9_000 }, SILENCE_TIMEOUT_MS, 9_000],
  [true, { graceMs: 100 }, 100, 100],
])('replica - that is unready (%s), with %j, drains for %d ms', (isUnready, settings, timeoutMs, graceMs) => {
  const script = Script.with(1, settings)
  if (isUnready) script.fail(1)
  script.tell(1, { type: 'stop' })
  script.tell(1, { type: 'stop', problem: 'again' })
  script.tell(1, { type: 'refused' })
  script.wait(timeoutMs - 1)
  expect([script.take(), script.replicas.get(1)!.problem]).toEqual([['drain 1'], undefined])
  script.wait(1)
  expect(last(script, 'askToEnd')).toMatchObject({ graceMs })
})

test.each([
  [true, { code: 0, signal: null }, undefined],
  [true, { code: 143, signal: null }, undefined],
  [true, { code: null, signal: 'SIGTERM' }, undefined],
  [true, { code: null, signal: 'SIGKILL' }, 'it was killed (SIGKILL)'],
  [false, { code: 0, signal: null }, 'it ended with exit code 0'],
  [false, { code: null, signal: null, error: new Error('ENOENT') }, 'it could not be started: ENOENT'],
] as const)('replica - that was asked to stop (%s) and ends with %j', (wasAsked, exit, problem) => {
  const script = Script.with(1)
  if (wasAsked) script.tell(1, { type: 'stop' })
  script.tell(1, { type: 'exited', exit })
  script.tell(1, { type: 'exited', exit })
  expect([script.views.nodes(), script.views.health(0).failures]).toEqual([
    [{ place: 0, state: 'down', restarts: 0, problem }],
    wasAsked ? 0 : 1,
  ])
})

test.each([true, false])('replica - kills on purpose (%s) are no crash loop', isOnPurpose => {
  const script = Script.with(1)
  for (const id of [1, 2, 3]) {
    if (isOnPurpose) script.tell(id, { type: 'killedOnPurpose' })
    script.end(id, null)
    script.wait(2_000)
    script.bringUp(id + 1)
  }
  expect(script.problem).toBe(
    isOnPurpose ? undefined : 'replica 0 is in a crash loop: it was killed (SIGKILL)',
  )
})

test.each([
  [false, 2, false, 'unusable'],
  [false, 1, false, 'starting'],
  [true, 2, false, 'starting'],
  [false, 2, true, 'starting'],
])(
  'replica - of a command (%s) that exits with %d after it was up (%s) leaves its place %s',
  (isCommand, code, wasUp, state) => {
    const script = starting({ isCommand })
    if (wasUp) script.bringUp(1)
    script.report(1, { type: 'unusable', message: 'no such file' })
    expect(script.replicas.get(1)!.problem).toBe('no such file')
    script.end(1, code)
    expect([script.views.nodes()[0]!.state, script.replicas.get(1)!.problem]).toEqual([state, 'no such file'])
  },
)

test("replica - waits for 'ready' until its timeout, and without a limit once a replica has sent it", () => {
  const script = starting(PLAIN, 2)
  const spawn = (id: number) => {
    script.tell(id, { type: 'spawned', pid: id, port: id, check: undefined, readyTimeoutMs: 5_000 })
    script.listening.add(id)
  }
  spawn(1)
  script.wait(4_900)
  expect(script.states[0]).toBe('1 starting')
  script.wait(1_000)
  expect(script.states[0]).toBe('1 ready')
  script.tell(2, { type: 'spawned', pid: 2, port: 2, check: undefined, readyTimeoutMs: 5_000 })
  script.tell(2, { type: 'signalled' })
  expect(script.states[1]).toBe('2 ready')
  script.scale(3)
  spawn(3)
  script.wait(31_000)
  expect(script.replicas.get(3)!.problem).toMatch(/not up after 30000 ms: it has not sent 'ready'/)
})

test('replica - stays routed until a stalled agent could read its heartbeats', () => {
  const script = Script.with(2)
  for (const id of [1, 2]) script.report(id, { type: 'alive' })
  script.nowMs += 6_000
  script.step({ type: 'woke' })
  expect(script.routes).toEqual([1, 2])
  script.report(2, { type: 'alive' })
  script.wait(100)
  expect(script.routes).toEqual([2])
})

test.for([
  [undefined, undefined],
  ['0.10.0', undefined],
  ['0.9.0', expect.stringMatching(/^the replica runs Conclave 0.9.0, .* upgrade to 0.10.0 first/)],
] as const)('replica - that names the release %s has the problem %s', ([release, problem]) => {
  const script = starting()
  script.report(1, { type: 'alive', release })
  expect(script.machine.table.places.get(0)!.replica.problem).toEqual(problem)
})
