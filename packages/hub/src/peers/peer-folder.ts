import { randomBytes } from 'node:crypto'
import { existsSync, mkdirSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs'
import { rename, rm, writeFile } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import { acceptFormat, codeOf, messageOf, nodeDisk, parseJson, UsageError } from '@conclave/core'
import { dataFilesIn, hasWrites, PEER_FOLDER, removeEmptyFiles, serverFile } from '@conclave/launcher'
import type { PeerState } from './founding.ts'
import { purgeLogs } from './log-purge.ts'

const VERSION = 'version-2'
/** docs/reference/rules/formats.md lists the versions. A folder without the file has version 1. */
const FOLDER_FORMAT = 1
/** The size of the test write. The disk's reserve is larger, so the write succeeds once that is released. */
const PROBE_BYTES = 1024 * 1024
const FORMAT_FILE = 'format.json'
/** Holds the epoch of the adopted data, until the cluster has its first quorum. */
const ADOPTED_FILE = 'adopted'

/** The files of a hub's Apache ZooKeeper, in the hub's data folder. @internal */
export class PeerFolder {
  readonly path: string
  readonly #dataDir: string
  readonly #data: string
  readonly #seed: string
  readonly #permission: string
  #lastWrite = Promise.resolve()

  /** Throws `NewerFormatError`, so that nothing reads or changes a newer folder. */
  constructor(dataDir: string) {
    this.#dataDir = dataDir
    this.path = join(dataDir, PEER_FOLDER)
    this.#data = join(this.path, 'data')
    this.#seed = join(this.path, 'seed')
    // It lies outside `path`, because that folder keeps a single hub from starting.
    this.#permission = join(dataDir, 'conclave-server.found')
    const file = join(this.path, FORMAT_FILE)
    if (existsSync(file))
      acceptFormat(parseJson(readFileSync(file)), FOLDER_FORMAT, `the hub's folder ${this.path}`)
  }

  get data(): PeerState['data'] {
    if (hasWrites(dataFilesIn(this.#data))) return 'shared'
    return hasWrites(dataFilesIn(this.#dataDir)) ? 'single' : 'none'
  }

  get isSeed(): boolean {
    return existsSync(this.#seed)
  }

  setSeed(isSeed: boolean): Promise<void> {
    return setMarker(this.#seed, isSeed)
  }

  /** Whether `hub init` or `hub bootstrap` has allowed this hub to found a cluster without a store. */
  get hasPermission(): boolean {
    return existsSync(this.#permission)
  }

  async setPermission(isGiven: boolean): Promise<void> {
    await nodeDisk.makeFolder(this.#dataDir)
    await setMarker(this.#permission, isGiven)
  }

  /** Throws `UsageError` if the data belong to another hub, or to other peers. */
  checkMember(member: string): void {
    const file = join(this.path, 'member')
    const recorded = this.data === 'shared' && existsSync(file) ? readFileSync(file, 'utf8') : member
    if (recorded !== member)
      throw new UsageError(
        `${this.#dataDir} has the data of ${recorded}, and this is ${member}; to change the peers, restore a backup`,
      )
  }

  /** From now on, no single hub opens the folder, unless `undoAdoption` allows it. */
  async create(member: string): Promise<void> {
    mkdirSync(this.#data, { recursive: true, mode: 0o700 })
    await this.write(FORMAT_FILE, JSON.stringify({ format: FOLDER_FORMAT }))
    await this.write('member', member)
  }

  /** The server never reads half a file. Writes take turns, because two writes of a file share its draft. */
  write(name: string, text: string): Promise<void> {
    const written = this.#lastWrite.then(async () => {
      await writeFile(join(this.path, `${name}.new`), text, { mode: 0o600, flush: true })
      await rename(join(this.path, `${name}.new`), join(this.path, name))
    })
    this.#lastWrite = written.catch(() => {})
    return written
  }

  /** Returns why the disk takes no writes, if it does not. */
  async whyUnwritable(): Promise<string | undefined> {
    const probe = join(existsSync(this.path) ? this.path : this.#dataDir, 'conclave-server.probe')
    try {
      await writeFile(probe, randomBytes(PROBE_BYTES), { flush: true })
      return undefined
    } catch (error) {
      return codeOf(error) ?? messageOf(error)
    } finally {
      await rm(probe, { force: true }).catch(() => {})
    }
  }

  purgeLogs(): Promise<void> {
    return purgeLogs(this.#data)
  }

  /** Makes the data of the single hub those of the server. Both have the same format. */
  async adopt(epoch: number): Promise<void> {
    await this.write(ADOPTED_FILE, String(epoch))
    await nodeDisk.syncFolder(this.path)
    this.prepareEmpty(false)
    rmSync(join(this.#data, VERSION), { recursive: true, force: true })
    renameSync(join(this.#dataDir, VERSION), join(this.#data, VERSION))
    await nodeDisk.syncFolder(this.#data)
  }

  /**
   * Whether the folder has the data of a single hub that no peer can have copied. Apache's leader durably raises
   * `acceptedEpoch` before it sends anything to its first follower.
   */
  get canUndoAdoption(): boolean {
    if (!existsSync(this.path)) return false
    const { data } = this
    if (data !== 'shared') return data === 'single'
    const adopted = readNumber(join(this.path, ADOPTED_FILE))
    return (
      adopted !== undefined && (readNumber(join(this.#data, VERSION, 'acceptedEpoch')) ?? adopted) <= adopted
    )
  }

  /** Gives the data back to the single hub if `canUndoAdoption`. The server must have ended. */
  async undoAdoption(): Promise<void> {
    if (!this.canUndoAdoption) return
    if (this.data === 'shared') {
      for (const name of ['currentEpoch', 'acceptedEpoch'])
        rmSync(join(this.#data, VERSION, name), { force: true })
      renameSync(join(this.#data, VERSION), join(this.#dataDir, VERSION))
      await nodeDisk.syncFolder(this.#dataDir)
    }
    // The log stays, because it may explain the failure.
    const log = serverFile(this.path, 'log')
    if (existsSync(log)) renameSync(log, join(this.#dataDir, 'conclave-server.migration-log'))
    rmSync(this.path, { recursive: true })
  }

  /** The cluster has a quorum, so this hub may neither found another cluster nor serve alone. */
  async finishFounding(): Promise<void> {
    for (const marker of [this.#permission, join(this.path, ADOPTED_FILE), this.#seed])
      if (existsSync(marker)) await setMarker(marker, false)
  }

  /** Removes the epochs and the empty snapshot of an earlier start, which would decide about the vote. */
  prepareEmpty(mayVote: boolean): void {
    for (const name of ['currentEpoch', 'acceptedEpoch', 'snapshot.0'])
      rmSync(join(this.#data, VERSION, name), { force: true })
    if (mayVote) writeFileSync(join(this.#data, 'initialize'), '')
    else rmSync(join(this.#data, 'initialize'), { force: true })
  }

  removeEmptyFiles(): void {
    removeEmptyFiles(this.#data)
  }
}

function readNumber(file: string): number | undefined {
  return existsSync(file) ? Number.parseInt(readFileSync(file, 'utf8'), 10) : undefined
}

async function setMarker(file: string, isSet: boolean): Promise<void> {
  if (isSet) writeFileSync(file, '', { mode: 0o600 })
  else rmSync(file, { force: true })
  await nodeDisk.syncFolder(dirname(file))
}
