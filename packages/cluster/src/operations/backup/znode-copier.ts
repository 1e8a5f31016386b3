import type { ZooKeeper } from '@conclave/client'
import { ignoring } from '../../base/znodes/ignoring.ts'
import { readAhead } from '../../base/znodes/in-parallel.ts'
import type { ClusterLayout } from '../../base/znodes/layout.ts'
import { type Znode, listPaths } from '../../base/znodes/requests.ts'
import { untilAnswered } from '../../base/znodes/until-answered.ts'
import type { BackupWriter } from './backup-writer.ts'

/** Each reply can have 1 MB. */
const READS_IN_FLIGHT = 32

/** Reads the znodes of a cluster that keeps changing, and writes them to a backup. A znode that is gone is `undefined`. */
export class ZnodeCopier {
  readonly zk: ZooKeeper
  readonly layout: ClusterLayout
  readonly #writer: BackupWriter
  readonly #signal: AbortSignal | undefined

  constructor(zk: ZooKeeper, layout: ClusterLayout, writer: BackupWriter, signal: AbortSignal | undefined) {
    this.zk = zk
    this.layout = layout
    this.#writer = writer
    this.#signal = signal
  }

  /** Repeats all requests of `ask` after a lost connection, so their order holds. */
  ask<T>(ask: () => Promise<T>): Promise<T> {
    return untilAnswered(this.zk, ask, this.#signal)
  }

  read(path: string): Promise<Znode | undefined> {
    return this.ask(() => this.zk.getData(path).catch(ignoring('NO_NODE')))
  }

  /** Returns the paths of the children. */
  list(path: string): Promise<readonly string[]> {
    return this.ask(() => listPaths(this.zk, path))
  }

  /** Yields in the order of the paths. */
  async *readAll(paths: readonly string[]): AsyncGenerator<[path: string, znode: Znode | undefined]> {
    for (const [path, read] of readAhead(paths, READS_IN_FLIGHT, each => this.read(each)))
      yield [path, await read]
  }

  /** Yields these znodes and their descendants, except the ephemeral ones. */
  async *walk(paths: readonly string[]): AsyncGenerator<[path: string, znode: Znode]> {
    for await (const [path, znode] of this.readAll(paths)) {
      if (znode === undefined || znode.stat.ephemeralOwner !== 0n) continue
      yield [path, znode]
      if (znode.stat.numChildren > 0) yield* this.walk(await this.list(path))
    }
  }

  save(path: string, { data, stat }: Znode): Promise<void> {
    return this.#writer.addZnode(this.#relative(path), data, stat)
  }

  drop(path: string): Promise<void> {
    return this.#writer.dropZnode(this.#relative(path))
  }

  #relative(path: string): string {
    return path.slice(this.layout.root.length + 1)
  }
}
