// Gives the cluster a store, and keeps a backlog there that is always drained and refilled, until SIGTERM. It fails if a task whose
// add has resolved never runs with its input. Its argument is JSON.

import { createHash, randomBytes } from 'node:crypto'
import { readFileSync } from 'node:fs'

const { library, connect, store, file } = JSON.parse(process.argv[2])
const { connectCluster, isTransient, nodeClock, sleep } = await import(library)

/** 48 MB, of which the leader keeps at most 32 MiB. */
const BACKLOG = 1_200
const INPUT_BYTES = 40_000
const BATCH = 50
const MAY_PASS = ['TIMEOUT', 'ADD_UNKNOWN', 'NO_QUEUE_LEADER', 'PARTLY_ADDED']

const mayPass = error =>
  isTransient(error) || isTransient(error.cause) || error.retryable || MAY_PASS.includes(error.code)

/** The servers can be away for longer than a call waits. */
async function untilServed(action) {
  for (;;) {
    try {
      return await action()
    } catch (error) {
      if (!mayPass(error)) throw error
    }
    await sleep(nodeClock, 100)
  }
}

let isOver = false
process.once('SIGTERM', () => (isOver = true))
const cluster = await untilServed(() => connectCluster({ connect }))
await untilServed(() => cluster.store.set(store))
const queue = cluster.queue('backlog', { defaults: { attempts: 1_000 } })
await untilServed(() => queue.configure({ rateLimit: { max: 10, durationMs: 1_000 } }))

const added = []
while (!isOver) {
  const { waiting } = await untilServed(() => queue.stats())
  if (waiting >= BACKLOG) {
    await sleep(nodeClock, 500)
    continue
  }
  const texts = Array.from({ length: BATCH }, () => randomBytes(INPUT_BYTES * 0.75).toString('base64'))
  await untilServed(() => queue.addMany(texts.map(text => ({ task: 'digest', input: { file, text } }))))
  added.push(...texts.map(text => createHash('sha256').update(text).digest('hex')))
}

await untilServed(() => queue.configure({ rateLimit: null }))
await untilServed(() => queue.drained())
const ran = new Set(readFileSync(file, 'utf8').split('\n'))
const lost = added.filter(hash => !ran.has(hash))
if (lost.length > 0) throw new Error(`${lost.length} of ${added.length} tasks of the backlog have not run`)
process.stdout.write(`${added.length} tasks of the backlog have run\n`)
await cluster.close()
