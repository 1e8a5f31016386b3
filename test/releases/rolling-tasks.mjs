// oxlint-disable-next-line no-restricted-imports -- a task that waits, as a user would write it
import { setTimeout as delay } from 'node:timers/promises'

export const square = number => delay(20, number * number)

export const echo = input => input

export function fails(_, { attempt, log }) {
  log('trying')
  throw new Error(`failure ${attempt}`)
}

/** Runs for `ms`, and returns its node. */
export const whereAfter = (ms, { workerId, signal }) => delay(ms, workerId, { signal })

/** Returns the number that it got, its square from a child, and the value of the event `go`. */
export async function flow(number, { step, spawn, waitFor }) {
  const recorded = await step('record', () => number)
  return [recorded, await spawn('square', square, number), await waitFor('go')]
}
