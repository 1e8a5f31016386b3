// Keeps a small queue full of flows that together need many times its room, until SIGTERM. It fails if a flow dies, or if none has
// waited for room. It does not end if the queue stands still. Its argument is JSON.

const { library, connect } = JSON.parse(process.argv[2])
const { connectCluster, isTransient, nodeClock, sleep } = await import(library)

const FLOWS = Array.from({ length: 24 }, () => ({ task: 'hoard', input: 30_000, attempts: 1_000 }))
const MAY_PASS = ['TIMEOUT', 'ADD_UNKNOWN', 'NO_QUEUE_LEADER', 'QUEUE_FULL', 'PARTLY_ADDED']

/** The servers can be away for longer than a call waits. */
async function untilServed(action) {
  for (;;) {
    try {
      return await action()
    } catch (error) {
      if (!isTransient(error) && !isTransient(error.cause) && !MAY_PASS.includes(error.code)) throw error
    }
    await sleep(nodeClock, 100)
  }
}

let isOver = false
process.once('SIGTERM', () => (isOver = true))
const cluster = await untilServed(() => connectCluster({ connect }))
const queue = cluster.queue('crowded')
let hasWaited = false
do {
  await untilServed(() => queue.configure({ maxBytes: 100_000, retentionMs: 1_000 }))
  await untilServed(() => queue.addMany(FLOWS))
  for (let bytes = 1; bytes > 0; await sleep(nodeClock, 200)) {
    const stats = await untilServed(() => queue.stats())
    if (stats.failed > 0) throw new Error(`${stats.failed} flows of the full queue have died`)
    hasWaited ||= stats.waitingForRoom > 0
    bytes = stats.bytes
  }
} while (!isOver)
if (!hasWaited) throw new Error('no flow has waited for room')
await cluster.close()
