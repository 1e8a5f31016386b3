import type { ErrorDetails, StepDetails } from '@conclave/gateway'
import { expect, test } from 'vitest'
import { keyFailuresOf } from '../src/tasks/failures.ts'
import { isDetail, type Attempt } from '../src/tasks/timeline-rows.ts'

const errorOf = (message: string): ErrorDetails => ({ name: 'Error', message })
const attempt = (message: string, endedAtMs: number) =>
  ({ type: 'attempt', state: 'failed', error: errorOf(message), endedAtMs }) as Attempt

/** `errors` has the message of each failure under its time. */
function step(name: string, state: StepDetails['state'], errors: Record<number, string>): StepDetails {
  const failedAttempts = Object.entries(errors).map(([atMs, message], n) => ({
    attempt: n + 1,
    startedAtMs: 0,
    endedAtMs: Number(atMs),
    error: errorOf(message),
  }))
  return { name, kind: 'step', state, startedAtMs: 0, failedAttempts }
}

const error = errorOf('409')
const reserve = step('reserve', 'succeeded', { 1: 'busy' })
const charge = step('charge', 'failed', { 5: '500', 6: 'reset', 7: '409' })

test.each<[string, Partial<Parameters<typeof keyFailuresOf>[0]>, string[]]>([
  ['a plain task', { error, history: [attempt('500', 1), attempt('409', 2)] }, ['500', '409']],
  ['one error twice', { error, history: [attempt('409', 1), attempt('409', 2)] }, ['409']],
  ['a step', { error, steps: [charge], history: [attempt('409', 8)] }, ['charge 500', 'charge 409']],
  ['an earlier step', { error, steps: [reserve, charge] }, ['reserve busy', 'charge 500', 'charge 409']],
  [
    'a caught error',
    { error: errorOf('no'), steps: [reserve, charge] },
    ['reserve busy', 'charge 500', 'no'],
  ],
  ['a cause', { error: { ...errorOf('no'), cause: error }, steps: [charge] }, ['charge 500', 'charge no']],
  ['a backoff', { steps: [{ ...charge, state: 'pending' }] }, ['charge 500', 'charge 409']],
  ['a flow that has gone on', { steps: [reserve, charge] }, []],
  ['a success', { endedAtMs: 9, history: [attempt('500', 1)] }, []],
])('failures - those at the top for %s', (_, task, expected) => {
  const failures = keyFailuresOf({ steps: [], history: [], ...task })
  expect(failures.map(each => `${each.step?.name ?? ''} ${each.error.message}`.trim())).toEqual(expected)
})

test('failures - a lost worker and an error outside of the steps are no details of a flow', () => {
  const without = (state: Attempt['state']) => ({ type: 'attempt', state }) as Attempt
  const entries = [attempt('409', 8), without('parked'), attempt('a bug', 9), without('lost')]
  const details = entries.map(entry => isDetail({ entry, fromMs: 0, toMs: 0 }, [charge]))
  expect(details).toEqual([true, true, false, false])
})
