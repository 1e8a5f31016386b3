// Writes the folder `data` with release 701fe70. Usage: node write-data.mjs CHECKOUT

import { rmSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { pathToFileURL } from 'node:url'
import * as writing from '../data/writing.mjs'

const { RETENTION_MS: CENTURY_MS, until } = writing
const sources = resolve(process.argv[2] ?? '', 'packages/cluster/dist')
const load = path => import(pathToFileURL(join(sources, path)).href)
const range = length => Array.from({ length }, (_, at) => at)

const writer = await writing.startRelease()
const { release, server, folder } = writer

await writing.writeStoppedCluster(writer, { attempts: 2 })
await release.actingAs('writer', writeQueues)
await writing.writeZnodes(writer)
await writing.writeRunningCluster(writer, 'running')
await writing.writeRunningCluster(writer, 'secured', { auth: writing.AUTH })
writing.saveAndExit(writer, import.meta.url)

/** Leaves the cluster `queues` with the default store of `embedded:`, and its backup. */
async function writeQueues() {
  // Lower limits keep the folder small, and change no format.
  Object.assign((await load('queues/shelf/shelf-limits.js')).SHELF_LIMITS, {
    ledgerBytes: 60_000,
    frontBytes: 4_000,
    shelfBytes: 16_000,
  })
  Object.assign((await load('queues/archive/archive-machine.js')).ARCHIVE_LIMITS, { bytes: 1_000 })
  // The setting names the folder, which must not be a path of this machine.
  process.chdir(folder)
  const { connectCluster, joinCluster } = await load('index.js')
  const options = {
    connect: server.connectString,
    cluster: 'queues',
    sessionTimeoutMs: writing.SESSION_TIMEOUT_MS,
    storeFolder: 'store',
  }
  const node = await joinCluster({
    ...options,
    nodeId: 'writer',
    tasks: writing.FLOWS,
    slots: 8,
    threads: 1,
    valuesFolder: join(folder, 'cache'),
  })
  const cluster = await connectCluster(options)
  await until(async () => (await cluster.store.get()).state === 'open')
  let stored
  ;(await cluster.observe()).on('report', report => (stored = report.stored))

  const [ended, backlog] = [await open(cluster, 'ended'), await open(cluster, 'backlog', { isPaused: true })]
  const addNumbers = (queue, count) =>
    queue.addMany(
      range(count).map(input => ({ task: 'halts', input, id: `n${input}`, key: `k${input % 3}` })),
    )
  await Promise.all((await addNumbers(ended, 100)).map(task => task.result()))
  await (await ended.add('repeatsOrHalts', 270_000, { id: 'large' })).result()
  await backlog.add('echo', 'i'.repeat(270_000), { id: 'large' })
  await addNumbers(backlog, 600)
  await writeTasks(cluster, 'paged')
  const filler = await open(cluster, 'filler', { retentionMs: 1_000, keepDetails: false })
  // A megabyte of log makes the leader pack all tasks and outcomes into pages.
  while ((await writer.zk.exists('/conclave/queues/queues/head')).dataLength === 0)
    await (await filler.add('halts', 'x'.repeat(20_000))).result()
  await until(() => stored?.tasks > 0 && stored.outcomes >= 100)
  await writeTasks(cluster, 'logged')
  await node.close()
  await writing.takeSnapshot(writer)
  await ended.add('halts', 0, { id: 'fromInbox' })
  await cluster.backup(join(folder, 'queues.backup'))
  rmSync(join(folder, 'cache'), { recursive: true })
}

async function open(cluster, name, settings) {
  const queue = cluster.queue(name)
  await queue.configure({ retentionMs: CENTURY_MS, deadLetterMs: CENTURY_MS, keepDetails: true, ...settings })
  return queue
}

/** Uses each record of format version 2. */
async function writeTasks(cluster, name) {
  const queue = await open(cluster, name)
  const add = async (id, state, task, input, options) => {
    const added = await queue.add(task, input, { id, ...options })
    await until(async () => (await added.info()).state === state)
    return added
  }
  const dead = await add('dead', 'dead', 'logsAndFails', 1, { attempts: 2 })
  await dead.retry({ input: 3 })
  await dead.result().catch(() => {})
  await (
    await add('changed', 'delayed', 'halts', 0, { delayMs: CENTURY_MS })
  ).change({ input: 1, priority: 100 })
  for (const priority of range(20))
    await add(`p${priority}`, 'delayed', 'halts', priority, { priority, delayMs: CENTURY_MS })
  await add('loops', 'parked', 'loops', 0)
  await add('retriesStep', 'parked', 'retriesStep', null)
  await add('waits', 'parked', 'waits', null)
  await (await open(cluster, `${name}.removed`)).remove()
}
