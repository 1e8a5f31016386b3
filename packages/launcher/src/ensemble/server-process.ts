import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { closeSync, existsSync, mkdirSync, openSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import {
  environmentWithoutOwner,
  explainOwner,
  findFolderOwner,
  FolderLock,
  identityOf,
  isExiting,
  isSameFolder,
  isStillRunning,
  nodeClock,
  nodeDisk,
  nodePlatform,
  placeOfOwner,
  sharesPids,
  siteOf,
  sleep,
  UsageError,
  type Site,
} from '@conclave/core'
import type { ServerAddress, ZooKeeperInstallation } from '@conclave/server'
import { readServerAddress } from '../embedded/address.ts'
import { serverFile } from '../embedded/folder.ts'
import { lockData } from '../embedded/lock.ts'
import { sendSignal } from '../embedded/stop.ts'
import { dataFilesIn, needsNoSnapshot } from './data-files.ts'
import { ABORT_ON_FULL_DISK, UNTRANSLATED } from './failed-writes.ts'
import { HEAP_GIB } from './heap.ts'
import { localZooCfg, type EnsembleServer } from './zoo-cfg.ts'

/** A heap that begins small, and only the fast compiler: this halves the time of the start. */
const LOCAL_OPTIONS = ['-Xms128m', `-Xmx${HEAP_GIB}g`, '-XX:TieredStopAtLevel=1']
const JAVA_OPTIONS = [
  '-XX:+UseSerialGC',
  ...ABORT_ON_FULL_DISK,
  '-Dorg.slf4j.simpleLogger.defaultLogLevel=warn',
  '-Dorg.slf4j.simpleLogger.showDateTime=true',
  '-Dorg.slf4j.simpleLogger.dateTimeFormat=yyyy-MM-dd HH:mm:ss',
]

/** How often to check whether the process has ended, in milliseconds. */
const POLL_MS = 10

/** Releases up to 0.4.0 record no site. */
type ProcessRecord = ServerAddress & { readonly site?: Site }

interface Launch {
  readonly installation: ZooKeeperInstallation
  readonly zooCfg: string
  readonly javaOptions: readonly string[]
}

/** Launches a server of an ensemble on this machine. @internal */
export function startProcess(
  folder: string,
  server: EnsembleServer,
  { ensemble, installation }: { ensemble: readonly EnsembleServer[]; installation: ZooKeeperInstallation },
): Promise<void> {
  return launch(folder, server, { installation, zooCfg: localZooCfg(ensemble), javaOptions: LOCAL_OPTIONS })
}

/** Starts a server in its folder, as a process that outlives this one. Resolves before the server serves. @internal */
export async function launch(folder: string, server: EnsembleServer, how: Launch): Promise<void> {
  mkdirSync(join(folder, 'data'), { recursive: true, mode: 0o700 })
  await untilExited(folder)
  // Apache's server does not lock its folder, so it inherits this lock.
  const lock = await lockData(folder)
  try {
    writeFileSync(join(folder, 'data', 'myid'), `${server.id}\n`)
    writeFileSync(join(folder, 'zoo.cfg'), how.zooCfg)
    const pid = await spawnJava(folder, how, lock)
    const record: ProcessRecord = {
      ...identityOf(pid),
      site: siteOf(folder),
      host: server.host,
      port: server.clientPort,
    }
    writeFileSync(serverFile(folder, 'json'), JSON.stringify(record), { mode: 0o600 })
  } finally {
    await lock.leaveToChild()
  }
}

async function spawnJava(
  folder: string,
  { installation: { java, classPath }, javaOptions }: Launch,
  lock: FolderLock,
): Promise<number> {
  const main = ['-cp', classPath, 'org.apache.zookeeper.server.quorum.QuorumPeerMain', './zoo.cfg']
  const trust = `-Dzookeeper.snapshot.trust.empty=${needsNoSnapshot(dataFilesIn(join(folder, 'data')))}`
  const log = openSync(serverFile(folder, 'log'), 'a', 0o600)
  // Detached, so that Ctrl-C on this terminal does not reach the server.
  const child = spawn(java, [...JAVA_OPTIONS, ...javaOptions, trust, ...main], {
    cwd: folder,
    detached: true,
    env: { ...environmentWithoutOwner(), ...UNTRANSLATED },
    stdio: ['ignore', log, log, lock.descriptor ?? 'ignore'],
    windowsHide: true,
  })
  closeSync(log)
  await once(child, 'spawn')
  child.unref()
  return child.pid!
}

/** Finds the live process of a server in this container. Ignores other processes with its pid, and the original of a copy. @internal */
export function findProcess(folder: string): ServerAddress | undefined {
  const record: ProcessRecord | undefined = readServerAddress(folder)
  if (record === undefined || !isStillRunning(record)) return undefined
  const ours = siteOf(folder)
  const { site = ours } = record
  return sharesPids(ours, site) && isSameFolder(ours, site) ? record : undefined
}

/** Throws if the server runs, or may run, where `findProcess` cannot see it. */
export async function checkNotRemote(folder: string): Promise<void> {
  const owner = await findFolderOwner(nodeDisk, folder)
  if (owner === undefined || owner.verdict === 'here') return
  const message =
    owner.verdict === 'unknown'
      ? explainOwner(folder, owner)
      : `the server of ${folder} runs ${placeOfOwner(owner)}: use it there`
  throw new UsageError(message)
}

/**
 * Ends the server of a folder like a crash, and resolves when its process has ended. ZooKeeper stores each change before it
 * acknowledges it, so this loses nothing. Java cannot remove the lock file that it has inherited, also if it has ended by itself.
 *
 * @internal
 */
export async function killProcess(folder: string, address: ServerAddress | undefined): Promise<void> {
  if (address !== undefined && (await sendSignal({ identity: address, address }, 'SIGKILL')))
    while (isStillRunning(address)) await sleep(nodeClock, POLL_MS)
  await untilExited(folder)
  if (existsSync(folder)) await FolderLock.removeStale(nodePlatform, folder)
}

/** A killed server keeps its lock and its ports while the kernel frees its memory. */
async function untilExited(folder: string): Promise<void> {
  const record = readServerAddress(folder)
  while (record !== undefined && isExiting(record)) await sleep(nodeClock, POLL_MS)
}
