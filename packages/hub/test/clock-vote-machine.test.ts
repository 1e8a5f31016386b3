import { expect, test } from 'vitest'
import { Harm } from '../src/health/problems.ts'
import { ClockVoteMachine, QUORUM_TIMEOUT_MS } from '../src/peers/clock-vote-machine.ts'

const FAR = 7_200_000
const peer = (name, aheadMs, report = {}) => ({ name, aheadMs, report: { harm: 0, problems: [], ...report } })
const both = (aheadMs, report = {}) => [peer('a', aheadMs, report), peer('b', aheadMs, report)]
const NO_QUORUM = { harm: Harm.out }

test.for([
  ['a minute from both peers', both(60_000), false],
  ['further behind', both(60_001), true],
  ['further ahead', both(-60_001), true],
  ['close to one peer', [peer('a', 0), peer('b', FAR)], false],
  ['between peers that disagree', [peer('a', -FAR), peer('b', FAR)], false],
  ['far from its only peer', [peer('a', FAR), { name: 'b' }], false],
  ['needed while a peer starts', [peer('a', FAR), peer('b', FAR, NO_QUORUM)], false],
  [
    'the only bridge between its peers',
    [peer('a', FAR, { problems: [{ about: 'b' }] }), peer('b', FAR)],
    false,
  ],
])('clock vote - a running server that is %s', ([, peers, stops]) => {
  expect(new ClockVoteMachine().step(peers, true, 0)).toBe(stops)
})

test.for([
  ['its clock is corrected', both(0), 1_000, false],
  ['its peers serve', both(FAR), FAR, true],
  ['its peers elect', both(FAR, NO_QUORUM), QUORUM_TIMEOUT_MS - 1, true],
  ['its peers find no quorum', both(FAR, NO_QUORUM), QUORUM_TIMEOUT_MS, false],
  ['one answer is lost', [peer('a', FAR), { name: 'b' }], 1_000, true],
  ['one peer is lost', [peer('a', FAR, NO_QUORUM), { name: 'b' }], 1_000, false],
])('clock vote - a server that has not started, when %s', ([, peers, nowMs, staysOut]) => {
  const machine = new ClockVoteMachine()
  expect(machine.step(both(FAR, NO_QUORUM), false, 0)).toBe(true)
  expect(machine.step(peers, false, nowMs)).toBe(staysOut)
})
