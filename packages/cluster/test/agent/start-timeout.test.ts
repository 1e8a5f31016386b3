import { expect, test } from 'vitest'
import { Stage } from '../../src/agent/supervisor/readiness.ts'
import { ReplicaMachine } from '../../src/agent/supervisor/replica-machine.ts'

test.each([
  [true, true, 'askToEnd'],
  [true, false, 'kill'],
  [false, true, 'kill'],
])(
  'start timeout - with failOpen %s and a registration %s, the effect is %s',
  (failOpen, isRegistered, expected) => {
    const replica = new ReplicaMachine(1, 0, {
      settings: { isCommand: true, failOpen },
      startTimeout: { ms: 50, onUp() {}, onExceeded() {} },
      expectedStage: () => Stage.runs,
      hasServers: () => true,
    })
    replica.step({ type: 'spawned', pid: 1, port: 80, check: { intervalMs: 10, maxFailures: 3 }, nowMs: 0 })
    const report = { type: 'instance', path: '/a', serviceName: 'shop', port: 80, state: 'waiting' } as const
    if (isRegistered) replica.step({ type: 'reported', report, sender: {}, nowMs: 1 })
    replica.step({ type: 'woke', nowMs: 50 })
    const effects = replica.step({ type: 'probed', host: '127.0.0.1', nowMs: 50 })
    expect(effects.map(({ type }) => type)).toEqual(['verdict', expected, 'changed'])
    expect(replica.problem).toContain('it was not up after 50 ms')
  },
)
