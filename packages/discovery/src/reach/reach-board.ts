import { NodeExistsError, type ZooKeeper } from '@conclave/client'
import { uuid } from '@conclave/core'
import { baseName, childPath, parentPath } from '@conclave/protocol'
import { ensureContainer, PersistentNode, TreeCache } from '@conclave/recipes'
import { folderOf } from '../problems/problem-record.ts'
import { MOVE_MEMORY_MS, ReachMap } from './reach-map.ts'
import {
  decodeReachRecord,
  encodeReachRecord,
  MOVE_PREFIX,
  recordNameOf,
  type ReachRecord,
} from './reach-record.ts'

const RETRY_DELAY_MS = 2_000

/** Follows the reach records of a service with one watch, and writes this machine's. It is best effort: no failure reaches the program. */
export class ReachBoard {
  map = new ReachMap()
  /** How often a blocked leader has resigned within `MOVE_MEMORY_MS`. */
  recentMoves = 0
  readonly #zk: ZooKeeper
  readonly #folder: string
  readonly #ownPath: string
  readonly #cache: TreeCache
  /** A write in flight or a failed write holds back the next. */
  #nextWriteAtMs = -Infinity

  constructor(zk: ZooKeeper, serviceName: string, machine: string) {
    this.#zk = zk
    this.#folder = childPath(folderOf(serviceName), 'reach')
    this.#ownPath = childPath(this.#folder, recordNameOf(machine))
    this.#cache = new TreeCache(zk, this.#folder, { maxDepth: 1 })
  }

  /** The first replica of a machine that creates the record is its witness. */
  get isWitness(): boolean {
    const own = this.#cache.current.get(this.#ownPath)
    return own !== undefined && own.stat.ephemeralOwner === this.#zk.session.sessionId
  }

  start(onChange: () => void): void {
    const update = (): void => {
      const znodes = [...this.#cache.current.values()]
      this.map = new ReachMap(
        znodes.flatMap(({ data }) => decodeReachRecord(data) ?? []),
        this.map,
      )
      this.recentMoves = znodes.filter(({ path }) => baseName(path).startsWith(MOVE_PREFIX)).length
      onChange()
    }
    for (const event of ['added', 'changed', 'removed'] as const) this.#cache.on(event, update)
    this.#cache.start().catch(() => {})
  }

  /** Sends at most one write. Call it repeatedly, because it skips a write while another is in flight. */
  publish(record: ReachRecord | undefined): void {
    const { clock } = this.#zk.platform
    if (clock.nowMs() < this.#nextWriteAtMs) return
    this.#nextWriteAtMs = Infinity
    this.#write(record && encodeReachRecord(record)).then(
      () => (this.#nextWriteAtMs = -Infinity),
      () => (this.#nextWriteAtMs = clock.nowMs() + RETRY_DELAY_MS),
    )
  }

  countMove(): void {
    const { clock, random } = this.#zk.platform
    const path = childPath(this.#folder, MOVE_PREFIX + uuid(random))
    const mark = new PersistentNode(this.#zk, path, { ensureParent: () => this.#ensureFolder() })
    mark.start().catch(() => {})
    clock.setTimer(MOVE_MEMORY_MS, () => void mark.close().catch(() => {}), { unref: true })
  }

  close(): void {
    if (this.isWitness) this.#zk.delete(this.#ownPath).catch(() => {})
    void this.#cache.close()
  }

  async #write(data: string | undefined): Promise<void> {
    const [zk, path] = [this.#zk, this.#ownPath]
    const known = this.#cache.current.get(path)
    if (this.isWitness) {
      if (data === undefined) await zk.delete(path)
      else if (data !== String(known!.data)) await zk.setData(path, data)
    } else if (known === undefined && data !== undefined) {
      await this.#ensureFolder()
      await zk.create(path, data, { mode: 'ephemeral' }).catch((error: unknown) => {
        if (!(error instanceof NodeExistsError)) throw error
      })
    }
  }

  async #ensureFolder(): Promise<void> {
    await ensureContainer(this.#zk, parentPath(this.#folder))
    await ensureContainer(this.#zk, this.#folder)
  }
}
