// A worker with default settings: `key-worker.mjs URL SLOTS`. It prints `ready`, and then a line for each start, abort and end.

import { setTimeout as delay } from 'node:timers/promises'
import { connectCluster } from 'conclave'

const [connect, slots] = process.argv.slice(2)

async function run(runMs, { orderKey, signal }) {
  console.log(`start ${orderKey}`)
  try {
    await delay(runMs, undefined, { signal })
  } finally {
    console.log(`${signal.aborted ? 'abort' : 'end'} ${orderKey}`)
  }
}

const cluster = await connectCluster({ connect })
await cluster.queue('keys').work({ run }, { concurrency: Number(slots) })
console.log('ready')
