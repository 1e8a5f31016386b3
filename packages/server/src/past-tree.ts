import { checkOptions, nodeDisk, silentLogger, type Disk, type OptionNames } from '@conclave/core'
import { baseName, type Acl, type Stat } from '@conclave/protocol'
import type { ServerState } from './server-state.ts'
import { DataFolder } from './storage/data-folder.ts'
import { recoverAt } from './storage/recovery.ts'
import { statOf } from './state/znode.ts'

export interface PastTreeOptions {
  /** The folder of the logs, if it is not `dataDir`. */
  readonly dataLogDir?: string
  readonly disk?: Disk
}

/** One znode of an earlier tree. */
export interface PastZnode {
  readonly data: Buffer | null
  readonly acl: readonly Acl[]
  readonly stat: Stat
  /** Names in no particular order. */
  readonly children: readonly string[]
}

/** The tree right after an earlier transaction. */
export class PastTree {
  readonly zxid: number
  readonly #state: ServerState

  /** @internal */
  constructor(state: ServerState) {
    this.zxid = state.lastZxid
    this.#state = state
  }

  /** Returns all paths, parents before their children. */
  *paths(): Generator<string> {
    for (const [path] of this.#state.tree.walk()) yield path
  }

  get(path: string): PastZnode | undefined {
    const { tree } = this.#state
    const znode = tree.get(path)
    if (znode === undefined) return undefined
    const data = tree.dataOf(znode)
    const children = Array.from(znode.children ?? [], baseName)
    return {
      data: data === null ? null : Buffer.from(data),
      acl: znode.acl.acl,
      stat: statOf(znode),
      children,
    }
  }
}

const OPTIONS: OptionNames<PastTreeOptions> = { dataLogDir: true, disk: true }

/**
 * Returns the tree of a data folder right after an earlier transaction. This also works while a server uses
 * the folder. Throws `UsageError` if the logs no longer contain the transaction.
 */
export async function readTreeAt(
  dataDir: string,
  zxid: number,
  options: PastTreeOptions = {},
): Promise<PastTree> {
  checkOptions('readTreeAt', options, OPTIONS)
  const { dataLogDir, disk = nodeDisk } = options
  const folder = new DataFolder(disk, dataDir, dataLogDir)
  // The value does not matter, because sessions do not expire here.
  return new PastTree(await recoverAt(folder, zxid, 1_000, silentLogger))
}

/** Returns the zxid of the oldest tree that `readTreeAt` can read, or `undefined` if the folder has no snapshot. */
export async function oldestTreeZxid(dataDir: string, disk: Disk = nodeDisk): Promise<number | undefined> {
  const [oldest] = await new DataFolder(disk, dataDir).snapshots()
  return oldest?.zxid
}
