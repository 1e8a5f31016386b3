// What the scripts that write the data folders have in common. They import nothing of today's Conclave.

import { cpSync, mkdirSync, mkdtempSync, readdirSync, rmSync } from 'node:fs'
import { syncBuiltinESMExports } from 'node:module'
import os from 'node:os'
import { join } from 'node:path'
// oxlint-disable-next-line no-restricted-imports -- the release's own helpers for tests may differ
import { setTimeout as delay } from 'node:timers/promises'
import { fileURLToPath, pathToFileURL } from 'node:url'

export const TASKS = new URL('./tasks.mjs', import.meta.url)
export const FLOWS = new URL('./flows.mjs', import.meta.url)
export const AUTH = [{ scheme: 'digest', auth: 'owner:password' }]
export const DAY_MS = 86_400_000
/** A century, so that no leader removes a finished job. */
export const RETENTION_MS = 100 * 365 * DAY_MS
/** The nodes in a folder have died. Their sessions expire this long after the next start. */
export const SESSION_TIMEOUT_MS = 2_000

/** Starts the server of the built release that the command line names. */
export async function startRelease() {
  const [checkout] = process.argv.slice(2)
  if (checkout === undefined) throw new Error('name a built checkout of the release')
  process.env.CONCLAVE_TEST_IS_WRITING = 'true'
  os.hostname = () => 'writer'
  syncBuiltinESMExports()
  const release = await import(pathToFileURL(join(checkout, 'packages/conclave/dist/index.js')).href)
  const folder = mkdtempSync(join(os.tmpdir(), 'conclave-release-'))
  const server = await release.EmbeddedServer.start({
    dataDir: join(folder, 'server'),
    port: 0,
    minSessionTimeoutMs: SESSION_TIMEOUT_MS,
    maxSessionTimeoutMs: DAY_MS,
    snapCount: 200,
    preAllocBytes: 8_192,
    snapshotCompression: 'gz',
  })
  return {
    release,
    server,
    folder,
    zk: await release.ZooKeeper.connect(server.connectString, { sessionTimeoutMs: SESSION_TIMEOUT_MS }),
  }
}

export async function until(condition) {
  const deadlineMs = performance.now() + 60_000
  while (!(await condition())) {
    if (performance.now() > deadlineMs) throw new Error(`timed out while waiting for ${condition}`)
    await delay(10)
  }
}

/** Reads the first outcomes of a job, or all. */
export async function awaitOutcomes(job, count = Infinity) {
  let seen = 0
  for await (const _outcome of job.outcomes()) if (++seen === count) return
}

/** Moves everything so far into a compressed snapshot. What follows stays in a log. */
export async function takeSnapshot({ folder, zk }, dataDir = 'server') {
  const { czxid } = await zk.create('/filler').then(() => zk.exists('/filler'))
  const isLater = name => name.startsWith('snapshot.') && Number.parseInt(name.split('.')[1], 16) > czxid
  while (!readdirSync(join(folder, dataDir, 'version-2')).some(isLater)) await zk.setData('/filler', null)
}

export async function writeZnodes({ release, server, zk }) {
  await zk.create('/plain', 'Grüße')
  await zk.setData('/plain', 'Grüße, 世界')
  await zk.create('/plain/null', null)
  await zk.create('/plain/empty', '')
  await zk.create('/plain/bytes', Buffer.from([0, 255, 10]))
  await zk.create('/plain/deleted')
  await zk.multi([
    { op: 'delete', path: '/plain/deleted' },
    { op: 'create', path: '/plain/item-', mode: 'persistentSequential' },
  ])
  await zk.create('/container', null, { mode: 'container' })
  await zk.create('/container/child')
  await zk.create('/lasting', null, { mode: 'persistentWithTtl', ttlMs: 2 ** 40 - 1 })
  await zk.create('/ephemeral', null, { mode: 'ephemeral' })
  await zk.ensurePath('/zookeeper/quota/plain')
  await zk.create('/zookeeper/quota/plain/zookeeper_limits', 'count=100,bytes=-1')
  const owner = await release.ZooKeeper.connect(server.connectString, { auth: AUTH })
  await owner.create('/private', 'mine', { acl: release.CREATOR_ALL_ACL })
  await owner.close()
}

/** Connects to a cluster. `join` starts a node in it. */
export async function openCluster({ release, server }, name, { auth, ...nodeOptions } = {}) {
  const options = {
    connect: server.connectString,
    cluster: name,
    sessionTimeoutMs: SESSION_TIMEOUT_MS,
    ...(auth && { auth }),
  }
  const cluster = await release.connectCluster(options)
  return {
    cluster,
    join: () => release.joinCluster({ ...options, ...nodeOptions, tasks: TASKS, slots: 1 }),
    submit: (task, inputs, more) => cluster.submit(task, inputs, { retentionMs: RETENTION_MS, ...more }),
  }
}

/** Leaves the cluster `stopped` with a job in every state of the first release. `twice` is the option for two attempts. */
export async function writeStoppedCluster(writer, twice) {
  const { cluster, join, submit } = await openCluster(writer, 'stopped')
  const node = await join()
  const jobs = {
    finished: await submit('echo', [1, 'Grüße\n', null, { list: [true] }], twice),
    empty: await submit('echo', []),
    withFailures: await submit('picky', [0, 1, 2], twice),
  }
  for (const job of Object.values(jobs)) await awaitOutcomes(job)
  jobs.cancelled = await submit('halts', [0, { hangs: 1 }])
  await awaitOutcomes(jobs.cancelled, 1)
  await jobs.cancelled.cancel()
  await awaitOutcomes(jobs.cancelled)
  await node.close()
  jobs.unstarted = await submit('halts', [0, 1])
  jobs.cancelling = await submit('halts', [0])
  await jobs.cancelling.cancel()
  jobs.halfRemoved = await removeHalf(cluster, await submit('echo', [0]))
  jobs.halfSubmitted = await submitHalf(cluster)
  const ids = Object.fromEntries(Object.entries(jobs).map(([name, { id }]) => [name, id]))
  await writer.zk.create('/job-ids', JSON.stringify(ids))
}

/** Leaves a cluster whose only node is in the middle of its only job. */
export async function writeRunningCluster(writer, name, options) {
  const { join, submit } = await openCluster(writer, name, options)
  await join()
  await awaitOutcomes(await submit('halts', [0, 1, { hangs: 2 }, { hangs: 3 }]), 2)
}

/** Leaves a job as a submitter does that dies after its first segment. */
async function submitHalf(cluster) {
  const isUploading = async () => (await cluster.status()).jobs.find(({ state }) => state === 'uploading')
  async function* inputs() {
    yield* ['first', 'x'.repeat(600_000)]
    await new Promise(() => {})
  }
  void cluster.submit('echo', inputs())
  await until(isUploading)
  return isUploading()
}

/** Leaves a job as a process does that dies while it removes the job. */
async function removeHalf(cluster, job) {
  cluster.zk.deleteRecursive = () => Promise.resolve()
  // From 0.5.0 on, one transaction sets the state, and the next ones delete the job.
  const { zk } = cluster
  const multi = zk.multi.bind(zk)
  const halted = new Promise(resolve => {
    zk.multi = (ops, options) =>
      ops.some(({ op }) => op === 'setData') ? multi(ops, options) : new Promise(() => resolve())
  })
  await Promise.race([job.remove(), halted])
  zk.multi = multi
  return job
}

/** Copies the files while everything runs, as a power failure leaves them. Then ends the process. */
export function saveAndExit({ folder }, script) {
  const target = fileURLToPath(new URL('./data', script))
  rmSync(target, { recursive: true, force: true })
  mkdirSync(target)
  // The other files of a server name its process and its machine.
  const isStored = path => !/[/\\]server[/\\]conclave-server\.(?!secret)|[/\\]tmp\.[^/\\]*$/.test(path)
  cpSync(folder, target, { recursive: true, filter: isStored })
  rmSync(folder, { recursive: true })
  removeUnneeded(join(target, 'server', 'version-2'))
  process.exit(0)
}

/** Keeps the newest snapshot and the logs that follow it, as a purge does. */
export function removeUnneeded(folder) {
  const files = readdirSync(folder).map(name => ({ name, zxid: Number.parseInt(name.split('.')[1], 16) }))
  const newest = (kind, maxZxid) =>
    Math.max(
      ...files.filter(({ name, zxid }) => name.startsWith(kind) && zxid <= maxZxid).map(({ zxid }) => zxid),
    )
  const snapshot = newest('snapshot', Infinity)
  const log = newest('log', snapshot + 1)
  for (const { name, zxid } of files)
    if (zxid < (name.startsWith('log') ? log : snapshot)) rmSync(join(folder, name))
}
