// The tasks of the queues in the data folders. Journals contain the name of this file, so never rename it.

export { echo, halts, picky, repeatsOrHalts } from './tasks.mjs'
import { halts, picky } from './tasks.mjs'

const by = process.env.CONCLAVE_TEST_IS_WRITING === 'true' ? 'the release' : 'today'
const CENTURY = { timeoutMs: 100 * 365 * 86_400_000 }

export async function sleeps(ms, { step, sleep }) {
  const before = await step('before', () => by)
  await sleep('rest', ms)
  return [before, await step('after', () => by)]
}

export async function waits(_input, { step, waitFor }) {
  const before = await step('before', () => new Map([['by', by]]), { encoding: 'rich' })
  return [before.get('by'), await waitFor('go', CENTURY)]
}

/** The second child waits in a paused queue. */
export async function spawns(pausedQueue, { spawn }) {
  return [await spawn('first', halts, 0), await spawn('second', halts, 1, { queue: pausedQueue })]
}

export async function maps(_input, { map, step }) {
  const job = await map('all', halts, [0, { hangs: 1 }], { concurrency: 1 })
  return step('read', async () => {
    const values = []
    for await (const { value } of job.results({ ordered: true })) values.push(value)
    return values
  })
}

/** The step would succeed today, so the result shows whether its failure has stayed recorded. */
export async function catches(_input, { step, waitFor }) {
  const caught = await step('fails', () => picky(1)).catch(error => error.message)
  return [caught, await step('fallback', () => by), await waitFor('go', CENTURY)]
}

/** The event `early` arrives while the task waits for `go`. */
export async function readsLate(_input, { waitFor }) {
  return [await waitFor('go', CENTURY), await waitFor('early', CENTURY)]
}

export async function diesInStep(_input, { step }) {
  return [await step('before', () => by), await step('fails', () => picky(1))]
}

export async function recordsLarge(length, { step, waitFor }) {
  const value = await step('large', () => by.padEnd(length))
  return [value.trim(), value.length, await waitFor('go', CENTURY)]
}

export function logsAndFails(number, { log }) {
  log(`a line by ${by}`)
  return picky(number)
}

export async function loops(round, { restart, restarts, waitFor }) {
  return round < 2 ? restart(round + 1) : [restarts, await waitFor('go', CENTURY)]
}

export function retriesStep(_input, { step }) {
  const delayMs = CENTURY.timeoutMs
  return step('fails', () => picky(1), { backoff: { delayMs, maxDelayMs: delayMs } })
}
