// What `feeder.mjs` and `runner.mjs` share.

import { appendFileSync } from 'node:fs'
import { uptime } from 'node:os'

export const options = JSON.parse(process.argv[2])
export const { connectCluster, consoleLogger, isTransient, nodeClock, sleep } = await import(options.library)

const MAY_PASS = ['TIMEOUT', 'ADD_UNKNOWN', 'NO_QUEUE_LEADER']
const RETRIED = { attempts: 1_000 }
const ONCE = { attempts: 1 }

const lanesOf = (queue, exclusion, taskOptions, durationsMs) =>
  durationsMs.map((runMs, index) => {
    const lane = `${queue}/${index}`
    const input = { lane, exclusion, isAtMostOnce: taskOptions === ONCE, runMs }
    return { queue, input, taskOptions: { ...taskOptions, ...(exclusion === 'key' && { orderKey: lane }) } }
  })

/** Short tasks end during each fault, and long tasks outlast a change of the leader. */
export const LANES = [
  ...lanesOf(
    'keyed',
    'key',
    RETRIED,
    [50, 200, 1_000, 3_000, 12_000, 16_000, 20_000, 40_000, 60_000, 90_000, 120_000],
  ),
  ...lanesOf('excused', 'key', { ...ONCE, maxLosses: 1_000 }, [200, 1_000, 15_000]),
  ...lanesOf('single', 'queue', RETRIED, [500]),
  ...lanesOf('keyed-once', 'key', ONCE, [200, 700, 1_500, 15_000]),
  ...lanesOf('once', undefined, ONCE, [100, 300, 500, 1_000, 2_000, 3_000]),
]

export const write = entry => appendFileSync(options.journal, `${JSON.stringify(entry)}\n`)

export const note = event => write({ type: 'run', event, atMs: Math.round(uptime() * 1_000) })

/** The hubs can be away for longer than a call waits. */
export async function untilServed(action) {
  for (;;) {
    try {
      return await action()
    } catch (error) {
      if (!isTransient(error) && !isTransient(error.cause) && !MAY_PASS.includes(error.code)) throw error
    }
    await sleep(nodeClock, 100)
  }
}
