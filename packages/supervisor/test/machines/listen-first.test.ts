import type { ReplicaReport } from '@conclave/core'
import { expect, test } from 'vitest'
import { Script } from './script.ts'

const REPORTS = {
  asks: { type: 'connecting', isPatient: false },
  waits: { type: 'connecting', isPatient: true },
  opens: {
    type: 'opened',
    sessionId: '0x1',
    sessionPassword: '',
    process: { pidScope: '', pid: 1, start: '' },
  },
  joins: { type: 'joining', cluster: 'default' },
} satisfies Record<string, ReplicaReport>
type Deed = keyof typeof REPORTS

test.each<[Deed[], boolean, boolean, string]>([
  [['waits'], false, false, 'ready'],
  [['asks'], true, false, 'ready'],
  [['joins'], true, false, 'ready'],
  [['asks'], false, false, 'starting'],
  [['waits'], true, true, 'starting'],
])(
  'listen first - an unregistered replacement that %j (startOffline: %s, servers: %s) is %s',
  (deeds, startOffline, hasServers, state) => {
    const script = Script.with(1, { hasCheck: false, startOffline })
    script.report(1, { type: 'registered' })
    script.wait(20_000)
    script.step({ type: 'connection', hasServers })
    script.end(1, 1)
    for (const deed of deeds) script.report(2, REPORTS[deed])
    script.bringUp(2)
    script.wait(hasServers ? 10_000 : 100_000)
    expect(script.states).toEqual([`2 ${state}`])
  },
)

test.each<[Deed[], Deed[], 'always' | 'at first' | 'never', boolean]>([
  [['waits', 'opens'], ['waits', 'opens'], 'always', true],
  [['waits', 'opens'], ['waits'], 'always', false],
  [['waits', 'opens'], [], 'always', false],
  [['waits', 'opens'], ['waits'], 'at first', false],
  [['waits', 'opens'], ['waits'], 'never', true],
  [[], ['waits'], 'always', false],
  [['waits'], [], 'always', true],
  [['asks', 'opens'], ['asks'], 'always', false],
  [['asks', 'opens'], [], 'always', true],
  [['asks'], ['asks'], 'always', true],
])(
  'listen first - after a replica that %j, a release that %j (servers: %s) takes over: %s',
  (old, next, servers, passes) => {
    const script = Script.with(1)
    for (const deed of old) script.report(1, REPORTS[deed])
    script.step({ type: 'connection', hasServers: servers !== 'never' })
    script.restart({ trialMs: 2_000 })
    script.bringUp(2)
    for (const deed of next) script.report(2, REPORTS[deed])
    script.step({ type: 'connection', hasServers: servers === 'always' })
    script.wait(31_000)
    expect([script.routes, script.take().join().includes('it has not connected')]).toEqual([
      [passes ? 2 : 1],
      !passes,
    ])
  },
)

test.each(['it connects', 'its agent loses the servers'])(
  'listen first - a new replica gets no requests until %s',
  event => {
    const script = Script.with(1)
    script.step({ type: 'connection', hasServers: true })
    script.scale(2)
    script.report(2, { type: 'awaitsCluster', isWaiting: true })
    script.bringUp(2)
    script.report(2, REPORTS.opens)
    script.wait(5_000)
    expect(script.routes).toEqual([1])
    if (event === 'it connects') script.report(2, { type: 'awaitsCluster', isWaiting: false })
    else script.step({ type: 'connection', hasServers: false })
    script.wait(1_000)
    expect(script.routes).toEqual([1, 2])
  },
)
