import type { ZooKeeper } from '@conclave/client'
import type { Stat } from '@conclave/protocol'
import { ignoring } from '../znodes/ignoring.ts'
import type { ClusterLayout } from '../znodes/layout.ts'
import { untilAnswered } from '../znodes/until-answered.ts'
import type { BackupWriter } from './backup-writer.ts'

/** Each reply can have 1 MB. */
const READS_IN_FLIGHT = 32

export interface Znode {
  readonly data: Buffer | null
  readonly stat: Stat
}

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
    const reads: Promise<Znode | undefined>[] = []
    for (const [at, path] of paths.entries()) {
      for (const next of paths.slice(at + reads.length, at + READS_IN_FLIGHT)) {
        reads.push(this.read(next))
        // Only the first failure is reported.
        reads.at(-1)!.catch(() => {})
      }
      yield [path, await reads.shift()]
    }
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

/** Returns the paths of the children, or none if the znode is gone. */
export async function listPaths(zk: ZooKeeper, path: string): Promise<readonly string[]> {
  const listing = await zk.getChildren(path).catch(ignoring('NO_NODE'))
  return listing?.children.map(name => `${path}/${name}`) ?? []
}
