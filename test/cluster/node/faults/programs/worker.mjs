// An application whose handlers serve the same queues as the nodes. It writes to the journal that they have run a task, and
// heartbeats while it leads. Its argument is JSON.

import { appendFileSync, mkdirSync } from 'node:fs'
import { uptime } from 'node:os'
import * as tasks from './tasks.mjs'

const { library, name, connect, sessionTimeoutMs, journal, place, lead } = JSON.parse(process.argv[2])
const { connectCluster, consoleLogger, isTransient, nodeClock, sleep } = await import(library)

const QUEUES = ['tasks', 'flows', 'large', 'crowded']
const BEAT_MS = 100
const PROBE_MS = 500

const write = entry => appendFileSync(journal, `${JSON.stringify(entry)}\n`)

/** A worker can start while the servers are away. */
async function untilServed(action) {
  for (;;) {
    try {
      return await action()
    } catch (error) {
      if (!isTransient(error) && !isTransient(error.cause) && error.code !== 'TIMEOUT') throw error
    }
    await sleep(nodeClock, BEAT_MS)
  }
}

mkdirSync(place.valuesFolder, { recursive: true })
const logger = consoleLogger('info')
const cluster = await untilServed(() => connectCluster({ connect, sessionTimeoutMs, logger }))
process.once('SIGTERM', () => void cluster.close().then(() => process.exit()))

const options = { concurrency: 2, ...(lead ? place : { lead }) }
let nodeId
for (const queue of QUEUES) {
  const worker = await untilServed(() => cluster.queue(queue).work({ ...tasks }, options))
  worker.on('succeeded', () => write({ type: 'handled', worker: name, queue }))
  nodeId = worker.id.slice(0, -`/${queue}`.length)
}

// The leader may never choose this worker for a task that others can run, too.
const probes = cluster.queue('probes', { defaults: { attempts: 1_000 } })
await untilServed(() => probes.work({ [name]: () => write({ type: 'probed', worker: name }) }, options))
void probeForEver()

async function probeForEver() {
  for (; ; await sleep(nodeClock, PROBE_MS)) {
    // Any fault can fail a probe. The trial waits for one that has run.
    await probes
      .add(name, null)
      .then(task => task.result())
      .catch(() => {})
  }
}

/** The write needs the quorum, so the answer is not older than this call. */
async function presentLeader() {
  await cluster.zk.ensurePath('/rights')
  await cluster.zk.setData('/rights', Buffer.alloc(0))
  for await (const leader of cluster.observeLeader()) return leader
}

/** No event tells a worker that it leads. If the servers name the same term before and after a time, it has led at that time. */
async function beatDuring({ fencingToken }) {
  for (; ; await sleep(nodeClock, BEAT_MS)) {
    const atMs = Math.round(uptime() * 1_000)
    if ((await untilServed(presentLeader))?.fencingToken !== fencingToken) return
    write({ type: 'beat', right: 'cluster leader', holder: name, token: String(fencingToken), atMs })
  }
}

// Only a worker that can lead beats. So the checks of health fail if another one leads.
if (lead) {
  for await (const leader of cluster.observeLeader()) if (leader?.nodeId === nodeId) await beatDuring(leader)
}
