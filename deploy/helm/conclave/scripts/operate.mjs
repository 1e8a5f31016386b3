// The chores of a cluster in containers. CONCLAVE_COMMAND names Conclave's command, and CONCLAVE_CLUSTER the cluster.
//
//   wait-for-quorum           waits until the servers accept a session
//   wait-for-cluster          waits until a node has created the cluster
//   back-up KEEP              saves the cluster and its store in a new folder, and keeps the newest KEEP folders, or as many as fit
//   restore NAME [FLAG...]    restores the folder NAME, with flags of `conclave restore`

import { spawnSync } from 'node:child_process'
import { mkdir, open, readdir, rename, rm, stat, statfs } from 'node:fs/promises'
import { join } from 'node:path'
import { setTimeout } from 'node:timers/promises'

const BACKUPS = '/backups'
const DRAFT = '.unfinished-'
const DAY_MS = 86_400_000
/** A draft that has not grown for this long counts as dead when the volume is full. */
const IDLE_MS = 600_000
/** The expected size of a backup, as a multiple of the last one. */
const GROWTH = 1.25
const FILE = 'cluster.backup'
const NAME = /^\d{4}-\d\d-\d\dT\d{6}Z$/

const CLUSTER = `--cluster=${process.env.CONCLAVE_CLUSTER}`

async function waitFor(...command) {
  while (!succeeds(...command)) await setTimeout(1_000)
}

async function backUp(keep) {
  const earlier = await backups()
  if (earlier.includes(nameAt(Date.now()))) await setTimeout(1_100)
  const name = nameAt(Date.now())
  for (const draft of await idleDrafts(DAY_MS)) await remove(join(BACKUPS, draft))
  // The newest backup stays until the next one is whole.
  const spare = [...(await idleDrafts(IDLE_MS)), ...earlier.slice(0, -1)]
  const neededBytes = earlier.length === 0 ? 0 : (await measure(earlier.at(-1))).bytes * GROWTH
  while ((spare.length > 0 && (await isShortOf(neededBytes))) || !(await writeIfRoom(name))) {
    if (spare.length === 0) throw new Error('the volume cannot hold two backups: enlarge it')
    process.stderr.write(`The volume is too small for ${keep} backups, so ${spare[0]} is deleted.\n`)
    await remove(join(BACKUPS, spare.shift()))
  }
  for (const old of [...earlier, name].slice(0, -Number(keep))) await remove(join(BACKUPS, old))
  process.stdout.write(`The backup is ${name}.\n`)
}

/** Resolves to `false` if the volume is full. */
async function writeIfRoom(name) {
  const draft = join(BACKUPS, DRAFT + name)
  try {
    await mkdir(draft)
  } catch (error) {
    if (error.code === 'ENOSPC') return false
    throw error
  }
  try {
    const { status, stderr } = conclave(['backup', CLUSTER, join(draft, FILE)], 'pipe')
    process.stderr.write(stderr)
    // Some versions of Node.js know EDQUOT only by its number.
    if (status !== 0 && /cannot be written to .*(ENOSPC|EDQUOT|error -122)/.test(stderr)) return false
    if (status !== 0) throw new Error('the backup has failed: see above')
    await rename(draft, join(BACKUPS, name))
    await syncFolder(BACKUPS)
    return true
  } finally {
    await remove(draft)
  }
}

/** Some network file systems always report 0. There, only a failed write proves a shortage. */
async function isShortOf(bytes) {
  const { bavail, bsize } = await statfs(BACKUPS).catch(() => ({ bavail: 0 }))
  return bavail > 0 && bavail * bsize < bytes
}

/** The size of a folder's files, and the time of its last change. Another backup may delete them meanwhile. */
async function measure(name) {
  const files = await readdir(join(BACKUPS, name)).catch(() => [])
  const gone = { size: 0, mtimeMs: Date.now() }
  const stats = await Promise.all(
    ['.', ...files].map(file => stat(join(BACKUPS, name, file)).catch(() => gone)),
  )
  return {
    bytes: stats.reduce((sum, { size }) => sum + size, 0),
    changedMs: Math.max(...stats.map(({ mtimeMs }) => mtimeMs)),
  }
}

function nameAt(timeMs) {
  return new Date(timeMs).toISOString().replaceAll(/:|\.\d+/g, '')
}

/** A backup that is killed leaves its draft. A recent draft may belong to a backup that still runs. */
async function idleDrafts(idleMs) {
  const names = []
  for (const name of await readdir(BACKUPS))
    if (name.startsWith(DRAFT) && (await measure(name)).changedMs < Date.now() - idleMs) names.push(name)
  return names
}

function remove(folder) {
  return rm(folder, { recursive: true, force: true, maxRetries: 5 })
}

async function syncFolder(path) {
  const folder = await open(path, 'r')
  try {
    await folder.sync()
  } finally {
    await folder.close()
  }
}

async function restore(name, ...flags) {
  const names = await backups()
  if (!names.includes(name))
    throw new Error(`there is no backup '${name}'; the backups are: ${names.join(', ') || 'none'}`)
  if (!succeeds('restore', CLUSTER, join(BACKUPS, name, FILE), ...flags))
    throw new Error('the restore has failed: see above')
}

/** Oldest first. */
async function backups() {
  return (await readdir(BACKUPS)).filter(name => NAME.test(name)).sort()
}

function succeeds(...args) {
  return conclave(args, 'inherit').status === 0
}

function conclave(args, stderr) {
  const options = { stdio: ['inherit', 'inherit', stderr], encoding: 'utf8', maxBuffer: Infinity }
  return spawnSync(process.execPath, [process.env.CONCLAVE_COMMAND, ...args], options)
}

const CHORES = {
  'wait-for-quorum': () => waitFor('zk', 'ls', '/'),
  'wait-for-cluster': () => waitFor('status', CLUSTER),
  'back-up': backUp,
  restore,
}

const [chore, ...args] = process.argv.slice(2)
try {
  await CHORES[chore](...args)
} catch (error) {
  process.stderr.write(`${error.message}\n`)
  process.exitCode = 1
}
