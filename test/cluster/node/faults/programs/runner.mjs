// An application whose handlers write each start, abort and end to the journal. Its argument is JSON.

import {
  connectCluster,
  consoleLogger,
  LANES,
  nodeClock,
  note,
  options,
  sleep,
  untilServed,
} from './lanes.mjs'

const TICK_MS = 50
const { connect, worker } = options
let runs = 0

async function handle({ runMs, ...lane }, { taskId, fencingToken, signal }) {
  const run = runs++
  const onAbort = () => note({ type: 'abort', worker, run, reason: signal.reason.abortCode })
  note({ type: 'start', worker, run, task: taskId, token: String(fencingToken), ...lane })
  if (signal.aborted) onAbort()
  signal.addEventListener('abort', onAbort)
  // One timer would expire during a freeze, and the end of the run would hide a missing abort.
  for (let ms = 0; ms < runMs && !signal.aborted; ms += TICK_MS) await sleep(nodeClock, TICK_MS)
  signal.removeEventListener('abort', onAbort)
  note({ type: 'end', worker, run })
  signal.throwIfAborted()
}

let cluster
// The first process of a pid namespace ignores each signal for which it has no listener.
process.once('SIGTERM', () => void Promise.resolve(cluster?.close()).then(() => process.exit()))
cluster = await untilServed(() => connectCluster({ connect, logger: consoleLogger('info') }))
for (const queue of new Set(LANES.map(lane => lane.queue))) {
  // One worker can run all lanes at once, so no key waits for a slot.
  const concurrency = LANES.filter(lane => lane.queue === queue).length + 1
  await untilServed(() => cluster.queue(queue).work(handle, { concurrency }))
}
