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

/** Starts afresh once, and then waits for the event `go`. */
export const loops = (isAgain, { restart, waitFor }) => (isAgain ? waitFor('go') : restart(true))

export function retriesStep(_, { step }) {
  return step('fails', () => Promise.reject(new Error('no')), { backoff: { delayMs: 3_600_000 } })
}

export async function sharesOptions(_, { map, step }) {
  const options = { encoding: 'json', priority: 1, delayMs: 1, retentionMs: 1_000, allowFailures: null }
  await map('all', echo, [1], options)
  return step('last', () => 'done', options)
}
