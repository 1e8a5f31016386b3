import { expect, test } from 'vitest'
import { DiskMachine, SLOW_WRITE_MS as SLOW, STUCK_WRITE_MS as STUCK } from '../src/health/disk-machine.ts'

function after(writesMs: number[], inFlightMs = 0) {
  const machine = new DiskMachine()
  for (const ms of writesMs) {
    machine.onWaited(ms)
    machine.onWritten()
  }
  machine.onWaited(inFlightMs)
  return machine.state
}

test.for([
  ['one slow write', [0, STUCK - 1, 0], 0, undefined],
  ['two slow writes', [SLOW, SLOW, 0], 0, undefined],
  ['writes just below the limit', [SLOW - 1, SLOW - 1, SLOW - 1], SLOW - 1, undefined],
  ['a third slow write in flight', [SLOW, SLOW], SLOW, 'slow'],
  ['every second write slow', [SLOW, 0, SLOW, 0, SLOW], 0, 'slow'],
  ['every third write slow', [SLOW, 0, 0, SLOW, 0, 0, SLOW], 0, undefined],
  ['four quick writes after slow writes', [SLOW, SLOW, SLOW, 0, 0, 0, 0], 0, 'slow'],
  ['five quick writes after slow writes', [SLOW, SLOW, SLOW, 0, 0, 0, 0, 0], 0, undefined],
  ['a write that has nearly hung', [], STUCK - 1, undefined],
  ['a write that hangs', [], STUCK, 'stuck'],
  ['the end of a hang', [STUCK, 0], 0, 'slow'],
  ['five quick writes after a hang', [STUCK, 0, 0, 0, 0, 0], 0, undefined],
] as const)('disk machine - %s', ([, writesMs, inFlightMs, state]) => {
  expect(after([...writesMs], inFlightMs)).toBe(state)
})
