import { seededRandom, VirtualClock } from '@conclave/testing'
import { expect, test } from 'vitest'
import { ProbeGate } from '../src/service/probe-gate.ts'

/** Starts calls behind a closed gate. `answer` decides each attempt. */
function callsTo(answer: () => Promise<boolean>, count: number) {
  const clock = new VirtualClock()
  const gate = new ProbeGate({ clock, random: seededRandom(1) })
  const tally = { attempts: 0, answered: 0 }
  const call = async (): Promise<void> => {
    for (;;) {
      await gate.pass(undefined)
      const { round } = gate
      tally.attempts++
      if (await answer()) return gate.onAnswered(round)
      gate.onTurnedAway(round, 'declined')
    }
  }
  gate.onTurnedAway(gate.round, 'declined')
  for (let index = 0; index < count; index++) void call().then(() => tally.answered++)
  return { clock, gate, tally }
}

test('probe gate - waiting calls share one probe, and follow its answer', async () => {
  let isLeading = false
  const { clock, tally } = callsTo(async () => isLeading, 2_000)
  await clock.advance(40_000)
  expect(tally.attempts).toBeLessThan(120)
  isLeading = true
  await clock.advance(1_000)
  expect(tally.answered).toBe(2_000)
})

test('probe gate - a slow probe does not hold the other calls back', async () => {
  const { clock, tally } = callsTo(() => new Promise(() => {}), 100)
  await clock.advance(200)
  expect(tally.attempts).toBe(100)
})

test('probe gate - a request that a draining leader finishes does not open the gate', () => {
  const { gate } = callsTo(async () => true, 0)
  gate.onAnswered(gate.round - 1)
  expect(gate.obstacle).toBe('declined')
})
