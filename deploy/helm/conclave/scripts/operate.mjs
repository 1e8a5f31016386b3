// The chores of a cluster in containers. CONCLAVE_COMMAND names Conclave's command, and CONCLAVE_CLUSTER the cluster.
//
//   wait-for-quorum           waits until the servers accept a session
//   wait-for-cluster          waits until a node has created the cluster
//   back-up KEEP              saves the cluster and its store in a new folder, and keeps the newest KEEP folders
//   restore NAME [FLAG...]    restores the folder NAME, with flags of `conclave restore`

import { spawnSync } from 'node:child_process'
import { mkdir, open, readdir, rename, rm } from 'node:fs/promises'
import { join } from 'node:path'
import { setTimeout } from 'node:timers/promises'

const BACKUPS = '/backups'
const DRAFT = '.unfinished-'
const DAY_MS = 86_400_000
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
  await removeOldDrafts()
  const draft = join(BACKUPS, DRAFT + name)
  await mkdir(draft)
  try {
    if (!succeeds('backup', CLUSTER, join(draft, FILE))) throw new Error('the backup has failed: see above')
    await rename(draft, join(BACKUPS, name))
    await syncFolder(BACKUPS)
  } finally {
    await remove(draft)
  }
  for (const old of [...earlier, name].slice(0, -Number(keep))) await remove(join(BACKUPS, old))
  process.stdout.write(`The backup is ${name}.\n`)
}

function nameAt(timeMs) {
  return new Date(timeMs).toISOString().replaceAll(/:|\.\d+/g, '')
}

/** A backup that is killed leaves its draft. A recent draft may belong to a backup that still runs. */
async function removeOldDrafts() {
  const limit = DRAFT + nameAt(Date.now() - DAY_MS)
  for (const name of await readdir(BACKUPS))
    if (name.startsWith(DRAFT) && name < limit) await remove(join(BACKUPS, name))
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
  return (
    spawnSync(process.execPath, [process.env.CONCLAVE_COMMAND, ...args], { stdio: 'inherit' }).status === 0
  )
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
