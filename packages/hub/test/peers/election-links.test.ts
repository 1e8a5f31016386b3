import { expect, test } from 'vitest'
import { RenewalTimer } from '../../src/peers/election-links.ts'

test.each([
  ['a server with a quorum', '..........', '..........'],
  ['a usual election', '.?....?...', '..........'],
  ['a server that stays without a quorum', '.?????????', '..!...!...'],
  ['a second election', '??.??.....', '.!..!.....'],
])('election links - %s, second by second', (_who, states, renewals) => {
  const timer = new RenewalTimer()
  const due = states.split('').map((state, second) => timer.isDue(state === '?', second * 1_000))
  expect(due.map(isDue => (isDue ? '!' : '.')).join('')).toBe(renewals)
})
