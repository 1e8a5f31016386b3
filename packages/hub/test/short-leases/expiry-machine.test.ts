import { expect, test } from 'vitest'
import { ExpiryMachine, HOLD_OFF_MS, type ExpiryEvent } from '../../src/short-leases/expiry-machine.ts'

const HEARTBEAT = { name: 'heartbeat', sessionId: 7n }

/** Returns the times of a hub's effects. The hub has run for long enough at time 0. */
function effectsOf(events: Readonly<Record<number, ExpiryEvent>>, connectedFromMs = 0): string[] {
  const machine = new ExpiryMachine(-HOLD_OFF_MS)
  const effects: string[] = []
  for (let nowMs = 0; nowMs <= 12_000; nowMs += 100) {
    const wake = { type: 'wake', hasQuorum: true, isConnected: nowMs >= connectedFromMs } as const
    for (const event of [events[nowMs] ?? wake, wake])
      for (const { type } of machine.step({ ...event, nowMs })) effects.push(`${nowMs} ${type}`)
    machine.validate()
  }
  return effects
}

const seen = (version: number): ExpiryEvent => ({ type: 'seen', version, ...HEARTBEAT })
const deleted = (isConfirmed: boolean): ExpiryEvent => ({ type: 'deleted', isConfirmed, ...HEARTBEAT })

test('expiry - a version counts from its first sighting, and the very next one from at most 0.5 s later', () => {
  const cases = [0, 1, 2].map(version => effectsOf({ 0: seen(0), 4_000: seen(version) }))
  expect(cases).toEqual([['6500 delete'], ['7000 delete'], ['10500 delete']])
})

test('expiry - only a confirmed delete closes the session', () => {
  expect([true, false].map(isConfirmed => effectsOf({ 0: seen(0), 6_600: deleted(isConfirmed) }))).toEqual([
    ['6500 delete', '6600 closeSession'],
    ['6500 delete'],
  ])
})

test('expiry - no delete waits for a connection', () => {
  expect(effectsOf({ 0: seen(0) }, 8_000)).toEqual(['8000 delete'])
})
