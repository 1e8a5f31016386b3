// Keeps tasks waiting under each order key: `key-producer.mjs URL KEYS ENDLESS`. It first adds `ENDLESS` tasks with further keys,
// which run for an hour. It prints the id of each leader.

import { connectCluster } from 'conclave'
import { isTransient } from 'conclave/client'

const OPEN_PER_KEY = 3
const MEAN_RUN_MS = 300
const MAY_PASS = ['TIMEOUT', 'ADD_UNKNOWN', 'NO_QUEUE_LEADER']
const [connect, keys, endless] = process.argv.slice(2)

const cluster = await connectCluster({ connect })
const queue = cluster.queue('keys')

/** The hub can be away for longer than a call waits. */
function ignoreOutage(error) {
  if (!isTransient(error) && !isTransient(error.cause) && !MAY_PASS.includes(error.code)) throw error
}

async function feed(orderKey) {
  for (;;) {
    const runMs = Math.round(MEAN_RUN_MS * (0.5 + Math.random()))
    await queue
      .add('run', runMs, { orderKey })
      .then(task => task.result())
      .catch(ignoreOutage)
  }
}

for (let n = 0; n < Number(endless); n++) await queue.add('run', 3_600_000, { orderKey: `endless-${n}` })
for (let n = 0; n < OPEN_PER_KEY * Number(keys); n++) void feed(`key-${n % Number(keys)}`)
for await (const leader of cluster.observeLeader()) if (leader !== null) console.log(leader.nodeId)
