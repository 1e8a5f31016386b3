// Keeps tasks waiting in each lane of `lanes.mjs` until SIGTERM, and writes to the journal which hub leads. Its argument is JSON.

import { connectCluster, LANES, note, options, untilServed, write } from './lanes.mjs'

const OPEN_PER_LANE = 2

const cluster = await untilServed(() => connectCluster({ connect: options.connect }))
await untilServed(() => cluster.queue('single').configure({ concurrency: 1 }))

async function feed({ queue, input, taskOptions }) {
  for (;;) {
    const task = await untilServed(() => cluster.queue(queue).add('run', input, taskOptions))
    note({ type: 'queued', lane: input.lane, task: task.id })
    try {
      await untilServed(() => task.result())
    } catch (error) {
      if (!input.isAtMostOnce || error.error?.name !== 'WorkerLostError') throw error
    }
  }
}

async function followLeader() {
  for await (const leader of cluster.observeLeader())
    if (leader) write({ type: 'leads', nodeId: leader.nodeId })
}

process.once('SIGTERM', () => process.exit())
await Promise.all([
  untilServed(followLeader),
  ...LANES.flatMap(lane => Array.from({ length: OPEN_PER_LANE }, () => feed(lane))),
])
