import { describe, expect, test } from 'vitest'
import {
  backoffMs,
  planRetry,
  type FailureCause,
  type RetryPolicy,
} from '../../../src/base/tasks/retry-rules.ts'
import { LeaderRig } from '../../support/leader-rig.ts'

const HOUR_MS = 3_600_000
const backoff = { delayMs: 1_000 }

/** Each cause with what follows it: the number of the next attempt and its wait, or `dead`. */
type Story = readonly (readonly [FailureCause, readonly [attempt: number, waitMs: number] | 'dead'])[]

// prettier-ignore
const STORIES: readonly [string, RetryPolicy, Story][] = [
  ['errors use up the attempts', { attempts: 2 }, [['thrown', [2, 0]], ['thrown', 'dead']]],
  ['the backoff doubles', { attempts: 3, backoff }, [['thrown', [2, 1_000]], ['thrown', [3, 2_000]]]],
  ['the backoff has a limit', { attempts: 3, backoff: { ...backoff, maxDelayMs: 1_500 } }, [['thrown', [2, 1_000]], ['thrown', [3, 1_500]]]],
  ['a backoff of six hours', { attempts: 3, backoff: { delayMs: 6 * HOUR_MS } }, [['thrown', [2, 6 * HOUR_MS]], ['thrown', [3, 6 * HOUR_MS]]]],
  ['an unrecoverable error', { attempts: 3 }, [['final', 'dead']]],
  ['a lost attempt counts, without a backoff', { attempts: 2, backoff }, [['lostAlone', [2, 0]], ['lostAlone', 'dead']]],
  ['a lost last attempt that had begun', { attempts: 2 }, [['thrown', [2, 0]], ['lostAmongOthers', 'dead']]],
  ['a lost last attempt that may not have begun', { attempts: 2 }, [['thrown', [2, 0]], ['lostInDoubt', [2, 0]], ['lostAlone', 'dead']]],
  ['a suspect that was not alone', { attempts: 2 }, [['lostAlone', [2, 0]], ['lostAmongOthers', [2, 0]], ['thrown', 'dead']]],
  ['a single attempt, among others', { attempts: 1 }, [['lostAmongOthers', 'dead']]],
  ['a single attempt, in a queue', { attempts: 1 }, [['lostInDoubt', 'dead']]],
]

describe.each(STORIES)('end of an attempt - %s', (_title, policy, story) => {
  test('by the rule', () => {
    let history = {}
    for (const [cause, expected] of story) {
      const planned = planRetry(policy, history, cause, () => 1)
      expect(planned === undefined ? 'dead' : [planned.attempts + 1, planned.waitMs]).toEqual(expected)
      history = planned ?? {}
    }
  })

  test.each(['job', 'queue'] as const)('in a %s', place => {
    const rig = new LeaderRig()
    const own = () => rig.running.find(({ assignment }) => assignment.spec.task === 'work')
    rig.link('w')
    rig.start(place, 1, policy)
    for (const [at, [cause, expected]] of story.entries()) {
      const isLoss = cause !== 'thrown' && cause !== 'final'
      if (isLoss) {
        // The worker links again with the slots for this cause, and gets a neighbour.
        rig.link('w', { slots: 2, held: rig.held, isMute: true })
        if (cause !== 'lostAlone') rig.add([{ queue: `other ${at}`, task: 'a', attempts: 2 }])
        if (cause === 'lostInDoubt') rig.link('w', { slots: 1, held: rig.held, isMute: true })
        rig.kill('w')
        rig.configure({ isPaused: true }, `other ${at}`)
        rig.link('w')
      } else rig.end(cause === 'thrown' ? 'failed' : 'unrecoverable', 1, own())
      if (expected === 'dead') return expect([rig.failed, own()]).toEqual([1, undefined])
      const [attempt, waitMs] = expected
      if (waitMs > 0) {
        rig.tick(waitMs - 1)
        expect(own()).toBeUndefined()
        rig.tick(1)
      }
      expect(own()?.attempt).toBe(attempt)
    }
  })
})

test('backoff - stops doubling at one hour, and jitter takes up to a half', () => {
  expect([0, 1].map(random => backoffMs(backoff, 100, random))).toEqual([HOUR_MS / 2, HOUR_MS])
})

describe.each(['job', 'queue'] as const)('rate limit of a %s', place => {
  test.each([
    [60_000, 60_000],
    [60_001, 0],
    [HOUR_MS, 0],
  ])('with a period of %i ms - makes a new leader wait for %i ms', (durationMs, waitMs) => {
    const rig = new LeaderRig()
    rig.start(place, 5, { rateLimit: { max: 100_000, durationMs } })
    rig.takeOver()
    rig.link('w')
    if (waitMs > 0) {
      rig.tick(waitMs - 1)
      expect(rig.started).toEqual([])
      rig.tick(1)
    }
    expect(rig.drain()).toEqual([0, 1, 2, 3, 4])
  })

  test('gives tasks only to idle slots, so that they cannot start together later', () => {
    const rig = new LeaderRig()
    rig.link('w', { slots: 2 })
    rig.start(place, 10, { rateLimit: { max: 10, durationMs: 1_000 } })
    expect(rig.running).toHaveLength(2)
  })
})
