import { expect, test } from 'vitest'
import { Harm } from '../../src/health/problems.ts'
import {
  HOLD_MS,
  QUORUM_TIMEOUT_MS,
  STALE_REPORT_MS,
  StandAsideMachine,
} from '../../src/peers/stand-aside-machine.ts'

const FAR = 7_200_000
const peer = (name, aheadMs, report = {}) => ({ name, aheadMs, report: { harm: 0, problems: [], ...report } })
const both = (aheadMs, report = {}) => [peer('a', aheadMs, report), peer('b', aheadMs, report)]
const STOPPED = { isRunning: false }
const NO_QUORUM = { harm: Harm.out }

test.for([
  ['a minute from both peers', both(60_000), false],
  ['further behind', both(60_001), true],
  ['further ahead', both(-60_001), true],
  ['close to one peer', [peer('a', 0), peer('b', FAR)], false],
  ['between peers that disagree', [peer('a', -FAR), peer('b', FAR)], false],
  ['far from its only peer', [peer('a', FAR), { name: 'b' }], false],
  ['needed beside a sick disk', [peer('a', FAR), peer('b', FAR, { harm: Harm.disk })], false],
  ['needed while a peer starts', [peer('a', FAR), peer('b', FAR, NO_QUORUM)], false],
  [
    'the only bridge between its peers',
    [peer('a', FAR, { problems: [{ about: 'b' }] }), peer('b', FAR)],
    false,
  ],
])('stand aside - a running server that is %s', ([, peers, stops]) => {
  expect(new StandAsideMachine().step({ isRunning: true }, peers, 0) === 'clock').toBe(stops)
})

test.for([
  ['its clock is corrected', both(0), 1_000, false],
  ['its peers serve', both(FAR), FAR, true],
  ['its peers elect', both(FAR, NO_QUORUM), QUORUM_TIMEOUT_MS - 1, true],
  ['its peers find no quorum', both(FAR, NO_QUORUM), QUORUM_TIMEOUT_MS, false],
  ['one answer is lost', [peer('a', FAR), { name: 'b' }], 1_000, true],
  ['one peer is lost', [peer('a', FAR, NO_QUORUM), { name: 'b' }], 1_000, false],
])(
  'stand aside - a server with a wrong clock that has not started, when %s',
  ([, peers, nowMs, staysOut]) => {
    const machine = new StandAsideMachine()
    expect(machine.step(STOPPED, both(FAR, NO_QUORUM), 0)).toBe('clock')
    expect(machine.step(STOPPED, peers, nowMs) === 'clock').toBe(staysOut)
  },
)

const sick = (ailment, mode) => ({ isRunning: true, ailment, mode })
const beside = report => [peer('a', 0), peer('b', 0, report)]

/** The times in seconds at which a machine stops a server that runs again at once. */
function stopsOf(own, peers, seconds = 20) {
  const machine = new StandAsideMachine()
  return Array.from({ length: seconds }, (_, second) => second).filter(
    second => machine.step(own, peers, second * 1_000) !== undefined,
  )
}

test.for([
  ['leads with a slow disk', sick('disk', 'leader'), both(0), true],
  ['follows with a slow disk', sick('disk', 'follower'), both(0), false],
  ['catches up with a slow disk', sick('disk', 'looking'), both(0), false],
  ['may obstruct an election with a slow disk', sick('disk', 'looking'), both(0, NO_QUORUM), true],
  ['is healthy in a long election', sick(undefined, 'looking'), both(0, NO_QUORUM), false],
  ['follows, but fails its handshakes', sick('handshake', 'follower'), both(0), true],
  ['is slow beside a dead hub', sick('disk', 'leader'), [peer('a', 0), { name: 'b' }], false],
  [
    'is slow in an election without a third hub',
    sick('disk', 'looking'),
    [peer('a', 0, NO_QUORUM), { name: 'b' }],
    false,
  ],
  [
    'is slow in an election beside an empty server',
    sick('disk', 'looking'),
    [peer('a', 0, NO_QUORUM), { ...peer('b', 0, NO_QUORUM), isEmpty: true }],
    false,
  ],
  ['is slow beside a server that lags', sick('disk', 'leader'), beside(NO_QUORUM), false],
  ['is slow beside another slow disk', sick('disk', 'leader'), beside({ harm: Harm.disk }), false],
  ['is slow beside a wrong clock', sick('disk', 'leader'), beside({ harm: Harm.clock }), false],
  ['is slow beside an untested server', sick('disk', 'leader'), beside({ doubtsServer: true }), false],
  [
    'fails its handshakes like another server',
    sick('handshake', 'follower'),
    beside({ doubtsServer: true }),
    false,
  ],
  [
    'is slow, and the only bridge between its peers',
    sick('disk', 'leader'),
    beside({ problems: [{ about: 'a' }] }),
    false,
  ],
] as const)('stand aside - a server that %s', ([, own, peers, stops]) => {
  expect(stopsOf(own, peers)).toEqual(stops ? [HOLD_MS / 1_000] : [])
})

test('stand aside - the pause between two stops grows', () => {
  const stops = stopsOf(sick('disk', 'leader'), both(0), 2_400)
  expect(stops.slice(1).map((at, i) => at - stops[i])).toEqual([30, 60, 120, 240, 480, 600, 600])
})

test.for([
  ['the reports may be stale', both(0), STALE_REPORT_MS - 1, true],
  ['the others have a leader', both(0), STALE_REPORT_MS, false],
  ['the others elect', both(0, NO_QUORUM), QUORUM_TIMEOUT_MS - 1, true],
  ['the others find no leader', both(0, NO_QUORUM), QUORUM_TIMEOUT_MS, false],
  ['another hub is lost', [peer('a', 0, NO_QUORUM), { name: 'b' }], 1, false],
] as const)('stand aside - a slow server that has stopped, when %s', ([, peers, laterMs, staysOut]) => {
  const machine = new StandAsideMachine()
  for (const nowMs of [0, HOLD_MS]) machine.step(sick('disk', 'leader'), both(0), nowMs)
  expect(machine.step(STOPPED, peers, HOLD_MS + laterMs) === 'disk').toBe(staysOut)
})
