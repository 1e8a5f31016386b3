import type { Stat } from '@conclave/client'

/** A znode with its stat. */
export interface ReadZnode {
  readonly data: Buffer | null
  readonly stat: Stat
}

/** Reads the present tree of znodes, or an earlier one. */
export interface TreeReader {
  /** Throws `NoNodeError` and `NoAuthError`. */
  read(path: string): Promise<ReadZnode>
  /** The sorted names of the children. Throws like `read`. */
  children(path: string): Promise<readonly string[]>
  /** Returns `null` if there is no such znode, or if the gateway may not read it. */
  stat(path: string): Promise<Stat | null>
}
