import { constants, cpSync, existsSync, mkdirSync, readdirSync, renameSync, rmdirSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { isUnixSocket, UsageError } from '@conclave/core'
import { awaitClaim } from '../embedded/claim.ts'
import { findOwnServer } from '../embedded/find.ts'
import { serverFile } from '../embedded/folder.ts'
import { lockData, lockEnsemble } from '../embedded/lock.ts'
import type { StartSettings } from '../embedded/settings.ts'
import { startServer } from '../embedded/start.ts'
import { checkStoppable, stopServer } from '../embedded/stop.ts'
import { removeServers, writeServers } from './folder.ts'
import { handOverSessions, settingsOfServer } from './hand-over.ts'
import { linkTree } from './link-tree.ts'
import type { EnsembleServer } from './zoo-cfg.ts'
import type { Caller } from '../caller.ts'

/** Where the old data stay. It is a complete data folder, so an embedded server can still run on it. @internal */
export const OLD_DATA = 'before-ensemble'

/** ZooKeeper's own folder in a data folder. */
const VERSION_FOLDER = 'version-2'

/** The store as it was when the server stopped. The old data need it, and the ensemble goes on with the original. */
const STORE_COPY = 'store-before-ensemble'

/** The files that belong to the old data. Locks and the store stay in the folder. */
const OLD_FILES = /^(version-2|conclave-server\.(format|json|log|log\.old|secret|settings|sock))$/

/** Creates the ensemble while no server runs on the data. @internal */
export type CreateEnsemble = (data: OldData) => Promise<readonly EnsembleServer[]>

/** The data of an embedded server that has stopped. */
export interface OldData {
  /** The port on which the server listened. Its clients know this port. */
  readonly port: number | undefined
  /** Copies all data into the data folder of a server of the ensemble. */
  copyTo(dataDir: string): void
}

/**
 * Moves the data and the sessions of an embedded server into an ensemble. Afterwards `embedded:FOLDER` means the ensemble, so
 * programs that use the folder continue there. If anything fails, the embedded server continues as before.
 *
 * @internal
 */
export async function adopt(folder: string, create: CreateEnsemble, { signal, tell }: Caller): Promise<void> {
  if ((await findOwnServer(folder)) === undefined && !existsSync(join(folder, VERSION_FOLDER))) {
    throw new UsageError(`${folder} has no data of an embedded server`)
  }
  await using _lock = await lockEnsemble(folder, signal)
  // Clients start the embedded server when they cannot find it, unless another process is about to do so.
  using _claim = await awaitClaim(folder, signal)
  // This throws if another command has adopted the folder meanwhile.
  let running = await findOwnServer(folder)
  if (running !== undefined) checkStoppable(running)
  if (existsSync(join(folder, OLD_DATA))) {
    throw new UsageError(`${join(folder, OLD_DATA)} exists: move it elsewhere, because the old data go there`)
  }
  const settings = running && settingsOfServer(folder, running)
  const sources = [folder, ...(await logFolder(folder, settings))].map(each => join(each, VERSION_FOLDER))
  const port = running?.address && !isUnixSocket(running.address) ? running.address.port : undefined
  try {
    if (running !== undefined) {
      running = await handOverSessions(folder, running, { settings: settings!, signal, tell })
      await stopServer(running, signal)
    }
    // No server may acknowledge a write that the copies lack.
    await using _data = await lockData(folder)
    await moveData(folder, () => create({ port, copyTo: dataDir => copyData(sources, dataDir) }))
  } catch (error) {
    await restart(folder, settings, tell)
    throw error
  }
}

async function moveData(folder: string, create: () => Promise<readonly EnsembleServer[]>): Promise<void> {
  try {
    if (existsSync(storeOf(folder))) linkTree(storeOf(folder), join(folder, STORE_COPY))
    // Record the ensemble before retiring the old data. Clients that find neither would give up.
    writeServers(folder, await create())
    retire(folder)
  } catch (error) {
    undoMove(folder)
    throw error
  }
}

/** The separate folder of the transaction logs, if the configuration names one. */
async function logFolder(folder: string, settings: StartSettings | undefined): Promise<readonly string[]> {
  if (settings?.config === undefined) return []
  const { readServerOptions } = await import('@conclave/server')
  const { options } = await readServerOptions({ config: settings.config, dataDir: folder })
  return options.dataLogDir === undefined ? [] : [options.dataLogDir]
}

function copyData(sources: readonly string[], dataDir: string): void {
  const target = join(dataDir, VERSION_FOLDER)
  mkdirSync(target, { recursive: true, mode: 0o700 })
  for (const source of sources) {
    for (const name of readdirSync(source)) {
      // These files are unfinished, or about to be deleted.
      if (name.startsWith('tmp.')) continue
      cpSync(join(source, name), join(target, name), { mode: constants.COPYFILE_FICLONE })
    }
  }
}

function storeOf(folder: string): string {
  return serverFile(folder, 'store')
}

/** Moves the old data aside, so that no embedded server can continue with them. */
function retire(folder: string): void {
  const old = join(folder, OLD_DATA)
  mkdirSync(old, { mode: 0o700 })
  for (const name of readdirSync(folder)) {
    if (OLD_FILES.test(name)) renameSync(join(folder, name), join(old, name))
  }
  if (existsSync(join(folder, STORE_COPY))) renameSync(join(folder, STORE_COPY), storeOf(old))
}

function undoMove(folder: string): void {
  removeServers(folder)
  const old = join(folder, OLD_DATA)
  for (const copy of [join(folder, STORE_COPY), storeOf(old)]) rmSync(copy, { recursive: true, force: true })
  if (existsSync(old)) {
    for (const name of readdirSync(old)) renameSync(join(old, name), join(folder, name))
    rmdirSync(old)
  }
}

/** Restarts the server with its old settings. If it listened on a Unix socket, its clients restart it instead. */
async function restart(
  folder: string,
  settings: StartSettings | undefined,
  tell: Caller['tell'],
): Promise<void> {
  if (settings === undefined) return
  const running = await findOwnServer(folder)
  if (running !== undefined) await stopServer(running)
  if (settings.socket === true) return
  await startServer(folder, settings, { signal: new AbortController().signal, tell })
}
