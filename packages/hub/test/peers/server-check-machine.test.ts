import { expect, test } from 'vitest'
import {
  BUSY_CPU_MS,
  HANDSHAKE_INTERVAL_MS,
  MAX_FAILED_HANDSHAKES,
  ServerCheckMachine,
  SILENCE,
} from '../../src/peers/server-check-machine.ts'

/** A server that has been silent for `ms`, with this CPU time at each second. */
function silent(mode, ms: number, cpuMsAt: (second: number) => number | undefined) {
  const machine = new ServerCheckMachine()
  if (mode !== undefined) machine.onAnswer(mode)
  machine.onSilence()
  machine.onTick(0, cpuMsAt(0))
  for (let second = 1; second <= ms / 1_000; second++) {
    machine.onSilence()
    machine.onTick(1_000, cpuMsAt(second))
  }
  return machine
}

test.for([undefined, 'looking', 'follower', 'leader'])(
  'server check - an idle, silent server (%s) is frozen',
  mode => {
    const after = (ms: number) => silent(mode, ms, () => 5)
    expect([SILENCE.reportMs - 1_000, SILENCE.reportMs].map(ms => after(ms).facts.isSilent)).toEqual([
      false,
      true,
    ])
    expect([SILENCE.frozenMs - 1_000, SILENCE.frozenMs].map(ms => after(ms).isFrozen)).toEqual([false, true])
  },
)

test.for([
  ['loads its data', undefined, second => (second * BUSY_CPU_MS) / 20, false],
  ['catches up', 'looking', second => second * 1_000, false],
  ['loads on a system without CPU times', undefined, () => undefined, false],
  ['only keeps its timers running while it loads', undefined, second => second, true],
  ['spins after it has served', 'follower', second => second * 1_000, true],
] as const)('server check - a silent server that %s', ([, mode, cpuMsAt, isFrozen]) => {
  expect(silent(mode, 60_000, cpuMsAt).isFrozen).toBe(isFrozen)
})

test.for(['onAnswer', 'onWrite'])('server check - %s ends the silence', event => {
  const machine = silent('leader', SILENCE.frozenMs - 1_000, () => 0)
  machine[event]('looking')
  machine.onTick(SILENCE.frozenMs, 0)
  expect([machine.facts.isSilent, machine.isFrozen]).toEqual([false, false])
})

test('server check - handshakes begin with the first answer, and repeat', () => {
  const machine = new ServerCheckMachine()
  expect([machine.isHandshakeDue, machine.facts.isTested]).toEqual([false, false])
  machine.onAnswer('looking')
  expect(machine.isHandshakeDue).toBe(true)
  expect([machine.onHandshake(undefined), machine.facts.isTested]).toEqual([false, true])
  machine.onTick(HANDSHAKE_INTERVAL_MS.passed - 1, 0)
  expect(machine.isHandshakeDue).toBe(false)
  machine.onTick(1, 0)
  expect(machine.isHandshakeDue).toBe(true)
})

test('server check - the second failed handshake causes a reload, and the tenth a restart', () => {
  const machine = new ServerCheckMachine()
  const steps = Array.from({ length: MAX_FAILED_HANDSHAKES }, () => [
    machine.onHandshake('bad key'),
    machine.facts.handshakeFailure,
    machine.needsRestart,
  ])
  expect([steps[0], steps[1], steps.at(-2), steps.at(-1)]).toEqual([
    [false, undefined, false],
    [true, 'bad key', false],
    [true, 'bad key', false],
    [true, 'bad key', true],
  ])
  machine.onHandshake(undefined)
  expect([machine.facts.handshakeFailure, machine.needsRestart]).toEqual([undefined, false])
})
