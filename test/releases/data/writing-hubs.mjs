// Writes the data of one hub and of three hubs, with the release that the command line names.

import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdirSync, readdirSync, rmSync, truncateSync } from 'node:fs'
import { readFile } from 'node:fs/promises'
import { register } from 'node:module'
import { join, resolve } from 'node:path'
import { pathToFileURL } from 'node:url'
import { provideNeeds } from '../../../scripts/needs.mjs'
import { AS_WRITER, HUB_KEY, secretOf, SETUP_ACCESS, SHARED_STORE, urlOf } from './hub-access.mjs'
import * as writing from './writing.mjs'

const { RETENTION_MS: CENTURY_MS, until } = writing
const packages = resolve(process.argv[2] ?? '', 'packages')
export const load = path => import(pathToFileURL(join(packages, path)).href)
const range = length => Array.from({ length }, (_, at) => at)

await provideNeeds(['apache-zookeeper'])

// The release's bundle hides the limits that `writeOneHub` lowers. Its single modules have the same code.
const unbundle = `export const resolve = (specifier, context, next) =>
  next(specifier === '@conclave/cluster' ? '${pathToFileURL(join(packages, 'cluster/dist/index.js')).href}' : specifier, context)`
register(`data:text/javascript,${encodeURIComponent(unbundle)}`)

export const writer = await writing.startRelease()
const { release, folder } = writer
const hubs = await load('hub/dist/index.js')
export const handlers = { ...(await import(writing.FLOWS.href)) }

/**
 * `writeAdditions` gets an operator's connection and the addresses, for the single hub and again for the three hubs.
 * `backlogOptions` apply to every second task of the backlog, which moves to the store.
 */
export async function writeHubs({
  writeAdditions = async (_cluster, _addresses) => {},
  backlogOptions = {},
} = {}) {
  await release.actingAs('writer', () => writeOneHub(writeAdditions, backlogOptions))
  await release.actingAs('writer', () => writeThreeHubs(writeAdditions))
}

/** Leaves the folder `hub` with its default store, and `hub.backup`. */
async function writeOneHub(writeAdditions, backlogOptions) {
  // Lower limits move tasks and outcomes into the store, and change no format.
  const shelf = (await load('cluster/dist/queues/shelf/shelf-limits.js')).SHELF_LIMITS
  Object.assign(shelf, { ledgerBytes: 60_000, frontBytes: 4_000, shelfBytes: 16_000 })
  Object.assign((await load('cluster/dist/queues/archive/archive-machine.js')).ARCHIVE_LIMITS, {
    bytes: 1_000,
  })
  // The setting names the store, which must not be a path of this machine.
  process.chdir(folder)
  const hub = await hubs.startHub({
    dataDir: 'hub',
    storeFolder: 'hub/conclave-server.store',
    port: 0,
    cron: release.cron,
    presets: { privateKey: HUB_KEY, secrets: hubs.parsePresets(SETUP_ACCESS, 'the preset') },
  })
  const addresses = [`127.0.0.1:${hub.endpoint.port}`]
  const cluster = await writeAccess(addresses)

  const backlog = await open(cluster, 'backlog', { isPaused: true })
  await backlog.addMany(
    range(600).map(input => ({
      task: 'halts',
      input,
      id: `n${input}`,
      key: `k${input % 3}`,
      ...(input % 2 === 1 && backlogOptions),
    })),
  )
  await until(async () => (await backlog.stats()).stored?.tasks > 0)
  await writeTasks(cluster)
  await writeAdditions(cluster, addresses)
  const filler = await open(cluster, 'filler', { retentionMs: 1_000, keepDetails: false })
  const worker = await filler.work({ halts: handlers.halts })
  // A megabyte of log makes the leader pack all tasks and outcomes into pages.
  while ((await cluster.zk.exists('/conclave/default/queues/head')).dataLength === 0)
    await (await filler.add('halts', 'x'.repeat(20_000))).result()
  await worker.close()
  await cluster.queue('paused').add('halts', 'logged', { id: 'logged' })
  await hub.service.backup(join(folder, 'hub.backup'), {})
  await cluster.close()
  await hub.close()
  await compact('hub')
  await prune(join(folder, 'hub'), /^(version-2|conclave-server\.(secret|format|store))(\/|$)/)
}

/** A compressed snapshot of the release's server replaces megabytes of log. */
async function compact(dataDir) {
  const server = await release.EmbeddedServer.start({
    dataDir,
    port: 0,
    snapCount: 200,
    snapshotCompression: 'gz',
  })
  const zk = await release.ZooKeeper.connect(server.connectString)
  await writing.takeSnapshot({ folder, zk }, dataDir)
  await zk.close()
  await server.close()
  writing.removeUnneeded(join(folder, dataDir, 'version-2'))
}

/** Leaves the folders `three-hubs/0` to `three-hubs/2`, and their store. */
async function writeThreeHubs(writeAdditions) {
  await withThreeHubs('three-hubs', ['--store', SHARED_STORE], async (addresses, cwd) => {
    const cluster = await writeAccess(addresses)
    await writeTasks(cluster)
    await writeAdditions(cluster, addresses)
    await cluster.close()
    await until(() => readdirSync(join(cwd, 'store')).includes('hubs'))
  })
}

export const THREE_ADDRESSES = range(3).map(hub => `127.50.0.${hub + 1}:17000`)
export const THREE_HUBS_ENV = {
  CONCLAVE_HUB_PEERS: THREE_ADDRESSES.join(),
  CONCLAVE_HUB_KEY: HUB_KEY,
  CONCLAVE_HUB_ACCESS: SETUP_ACCESS,
  CONCLAVE_HUB_SECRET: secretOf('three-hubs-0123456789'),
}

/** Runs three hubs in the folders `NAME/0` to `NAME/2` while `write` runs. */
export async function withThreeHubs(name, flags, write) {
  const cwd = join(folder, name)
  mkdirSync(cwd, { recursive: true })
  const program = [AS_WRITER, join(packages, 'conclave/bin/conclave.js'), 'hub', ...flags]
  const children = THREE_ADDRESSES.map((self, hub) =>
    spawn(
      process.execPath,
      [...program, '--data', String(hub), '--self', self, '--dashboard-port', '0', '--memory', '2GB'],
      { cwd, env: { ...process.env, ...THREE_HUBS_ENV }, stdio: 'inherit' },
    ),
  )
  process.on('exit', () => children.forEach(child => child.kill()))
  await write(THREE_ADDRESSES, cwd)
  for (const child of children) {
    child.kill()
    await once(child, 'exit')
  }
  // A hub writes the other files at each start. They name processes and paths, or hold certificates.
  await prune(
    cwd,
    /^(store|\d\/conclave-server\.values|\d\/hub-server\/(member|seed|data|format\.json))(\/|$)/,
  )
}

/** Replaces the preset with stored secrets. Resolves to an operator's connection. */
async function writeAccess(addresses) {
  const connect = name => release.connectCluster({ connect: urlOf(name, addresses), outageMs: 120_000 })
  const setup = await connect('setup')
  for (const grant of [
    { name: 'operator', scope: 'operate' },
    { name: 'app', scope: 'work' },
    { name: 'shop', scope: 'add', queues: ['tasks'] },
  ])
    await hubs.changeAccess(setup.zk, record => hubs.addSecret(record, grant, secretOf(grant.name)))
  await setup.close()
  const cluster = await connect('operator')
  await hubs.changeAccess(cluster.zk, record => hubs.revokeSecret(record, 'setup'))
  await until(async () => (await cluster.store.get()).state === 'open')
  return cluster
}

/** Adds a task in every state, schedules, a job and configuration. */
async function writeTasks(cluster) {
  const queue = await open(cluster, 'tasks')
  const paused = await open(cluster, 'paused', { isPaused: true, concurrency: 2, keyConcurrency: 1 })
  const worker = await queue.work(handlers, { concurrency: 4 })
  const add = async (target, id, state, task, input, options) => {
    const added = await target.add(task, input, { id, ...options })
    await until(async () => (await added.info()).state === state)
  }
  await add(queue, 'succeeded', 'succeeded', 'halts', 0, { key: 'acme' })
  await add(queue, 'dead', 'dead', 'logsAndFails', 1, { attempts: 2 })
  await add(queue, 'delayed', 'delayed', 'halts', 1, { delayMs: CENTURY_MS })
  await add(queue, 'flow', 'parked', 'waits', null, { orderKey: 'held' })
  await add(queue, 'behindFlow', 'waiting', 'halts', 2, { orderKey: 'held' })
  await add(queue, 'sleeps', 'parked', 'sleeps', CENTURY_MS)
  await add(paused, 'waiting', 'waiting', 'halts', 3, { priority: 5, key: 'acme' })
  await add(paused, 'once', 'waiting', 'halts', 4, { attempts: 1, maxLosses: 1 })
  await add(paused, 'large', 'waiting', 'echo', 'i'.repeat(270_000))

  await cluster.schedule('queued', '0 0 1 1 *', 'halts', 7, { queue: 'tasks', timeZone: 'Europe/Berlin' })
  await cluster.schedule('job', '0 0 1 1 *', 'tasks#halts', 8)
  const job = await cluster.submit('tasks#halts', [0, { hangs: 1 }], {
    jobId: 'half',
    retentionMs: CENTURY_MS,
  })
  await writing.awaitOutcomes(job, 1)
  const config = new release.Config(cluster.zk, 'limits', { author: 'ann' })
  for (const max of [1, 2]) await config.set({ max })

  // The worker leaves in the middle of this task.
  await add(queue, 'lost', 'running', 'halts', { hangs: 5 }, { attempts: 1, maxLosses: 1 })
  await worker.close({ timeoutMs: 0 })
  await until(async () => (await queue.task('lost').info()).state === 'waiting')
}

export async function open(cluster, name, settings) {
  const queue = cluster.queue(name)
  await queue.configure({ retentionMs: CENTURY_MS, deadLetterMs: CENTURY_MS, keepDetails: true, ...settings })
  return queue
}

/** Removes the files that `kept` does not match, and most of the zeros that a server has preallocated in its logs. */
export async function prune(root, kept) {
  for (const entry of readdirSync(root, { recursive: true, withFileTypes: true })) {
    const path = join(entry.parentPath, entry.name)
    if (entry.isDirectory()) continue
    if (!kept.test(path.slice(root.length + 1))) rmSync(path)
    else if (/^log\.[\da-f]+$/.test(entry.name))
      truncateSync(path, lastUsedIndex(await readFile(path)) + 1_024)
  }
}

/** Skips whole blocks. A scan of each byte would block the event loop until the writer's session expires. */
function lastUsedIndex(bytes) {
  const zeros = Buffer.alloc(65_536)
  while (bytes.subarray(-zeros.length).equals(zeros)) bytes = bytes.subarray(0, -zeros.length)
  return bytes.findLastIndex(byte => byte !== 0)
}
