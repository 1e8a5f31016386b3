import { expect, test } from 'vitest'
import { HandoverMachine, type Readiness } from '../src/service/handover-machine.ts'
import { readinessOf } from '../src/service/own-readiness.ts'

const READY: Readiness = { state: 'ready' }
const TRIAL: Readiness = { state: 'trial' }
const RECOVERING: Readiness = { state: 'recovering' }
const UNREADY: Readiness = { state: 'unready', intervalMs: 100 }

/** Each step is its time, the own readiness, the ready candidates as letters, and the expected effects. A blocked replica adds its successors and the recent moves. */
type Step = readonly [number | 'drained', Readiness, string | undefined, string, string?, number?]
const LEADS: Step = [0, READY, 'ab', 'serve']

test.each<[string, ...Step[]]>([
  ['a ready winner serves before it knows the others', [0, READY, undefined, 'serve']],
  [
    'an unready winner passes the lead on',
    [0, UNREADY, undefined, ''],
    [1, UNREADY, 'ab', 'handOver a'],
    [2, READY, 'a', ''],
  ],
  ['a winner on trial passes the lead on', [0, TRIAL, 'b', 'handOver b']],
  ['a recovering winner passes the lead on', [0, RECOVERING, 'b', 'handOver b']],
  [
    'a fallback leads until a candidate has been ready for an interval',
    [0, UNREADY, '', 'serve'],
    [500, UNREADY, 'a', 'wakeAt 600'],
    [600, UNREADY, 'a', 'drain'],
  ],
  ['a leader on trial stays', [0, TRIAL, '', 'serve'], [1, TRIAL, 'a', ''], [900, TRIAL, 'a', '']],
  [
    'an unready leader drains after a whole interval',
    LEADS,
    [10, UNREADY, 'ab', 'wakeAt 110'],
    [109, UNREADY, 'ab', 'wakeAt 110'],
    [110, UNREADY, 'ab', 'drain'],
    [111, READY, 'ab', ''],
    ['drained', READY, 'b', 'handOver b'],
  ],
  [
    'a passed check restarts the interval',
    LEADS,
    [10, UNREADY, 'a', 'wakeAt 110'],
    [50, READY, 'a', ''],
    [110, UNREADY, 'a', 'wakeAt 210'],
  ],
  [
    'one candidate must stay ready',
    LEADS,
    [10, UNREADY, 'a', 'wakeAt 110'],
    [50, UNREADY, 'b', 'wakeAt 150'],
    [60, UNREADY, undefined, ''],
    [150, UNREADY, 'b', 'wakeAt 250'],
  ],
  [
    'the longest-ready candidate succeeds',
    LEADS,
    [10, UNREADY, 'b', 'wakeAt 110'],
    [110, UNREADY, 'ab', 'drain'],
    ['drained', UNREADY, 'ab', 'handOver b'],
  ],
  [
    'a leader resigns if no candidate is left after its drain',
    LEADS,
    [10, UNREADY, 'a', 'wakeAt 110'],
    [110, UNREADY, 'a', 'drain'],
    ['drained', UNREADY, '', 'resign'],
  ],
  [
    'a recovering leader stays until it fails again',
    LEADS,
    [10, UNREADY, '', ''],
    [20, RECOVERING, 'a', ''],
    [500, RECOVERING, 'a', ''],
    [600, UNREADY, 'a', 'drain'],
  ],
  [
    'a blocked winner passes the lead on',
    [0, READY, undefined, '', ''],
    [1, READY, 'ab', 'handOver b', 'b', 3],
  ],
  ['a blocked winner without a successor leads', [0, READY, 'ab', 'serve', ''], [900, READY, 'ab', '', '']],
  [
    'a blocked leader hands over to a candidate that its callers reach',
    LEADS,
    [10, READY, 'ab', 'countMove drain', 'b'],
    ['drained', READY, 'ab', 'handOver b', 'b'],
  ],
  [
    'repeated moves back off',
    LEADS,
    [10, READY, 'ab', 'wakeAt 20010', 'b', 2],
    [20_009, READY, 'ab', 'wakeAt 20010', 'b', 2],
    [20_010, READY, 'ab', 'countMove drain', 'b', 2],
  ],
  [
    'a repair restarts the pause',
    LEADS,
    [10, READY, 'a', 'wakeAt 10010', 'a', 1],
    [20, READY, 'a', ''],
    [10_010, READY, 'a', 'wakeAt 20010', 'a', 1],
  ],
  [
    'the backoff does not hold an unready leader',
    LEADS,
    [10, UNREADY, 'ab', 'wakeAt 110', 'b', 1],
    [110, UNREADY, 'ab', 'drain', 'b', 1],
    ['drained', UNREADY, 'ab', 'handOver b', 'b', 1],
  ],
])('handover - %s', (_, ...steps) => {
  const machine = new HandoverMachine()
  const effects = steps.map(([time, readiness, candidates, , successors, recentMoves = 0]) =>
    machine
      .step({
        type: time === 'drained' ? time : 'changed',
        nowMs: time === 'drained' ? 1_000 : time,
        readiness,
        readyCandidates: candidates?.split(''),
        blocked: successors === undefined ? undefined : { successors: successors.split(''), recentMoves },
      })
      .flatMap(effect => Object.values(effect))
      .join(' '),
  )
  expect(effects).toEqual(steps.map(step => step[3]))
})

const PASSING = { isHealthy: true, problem: undefined }
const FAILING = { isHealthy: true, problem: 'no database' }
const VOUCHED = { state: 'ready', isVouched: true, isCrowded: false, checkIntervalMs: 30 } as const

test.each([
  [PASSING, undefined, READY],
  [PASSING, VOUCHED, READY],
  [PASSING, { ...VOUCHED, state: 'trial' as const }, TRIAL],
  [{ ...PASSING, isHealthy: false }, VOUCHED, RECOVERING],
  [FAILING, VOUCHED, UNREADY],
  [FAILING, { ...VOUCHED, isVouched: false }, { state: 'unready', intervalMs: 30 }],
  [
    PASSING,
    { ...VOUCHED, isVouched: false, checkIntervalMs: undefined },
    { state: 'unready', intervalMs: 1_000 },
  ],
])('readiness - %j with the verdict %j is %j', (health, verdict, expected) => {
  expect(readinessOf(health, 100, verdict)).toEqual(expected)
})
