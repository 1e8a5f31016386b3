import { NoAuthError, NoNodeError, type ZooKeeper } from '@conclave/client'
import { childPath } from '@conclave/protocol'
import type { ObservedZnode } from './znode-findings.ts'

/** The maximum number of znodes that are read at the same time. More would flood the servers. */
export const WINDOW = 64

/** The servers' own znodes. */
const SYSTEM = '/zookeeper'

export interface TreeOptions {
  readonly maxZnodes: number
  /** Whether to read the access lists. */
  readonly withAcl: boolean
  readonly signal: AbortSignal
}

/**
 * Reads up to `maxZnodes` znodes, those near the root first. Unlike `ZooKeeper.walk`, this accepts znodes that the client may
 * not read.
 */
export async function observeTree(
  zk: ZooKeeper,
  { maxZnodes, withAcl, signal }: TreeOptions,
): Promise<{ readonly znodes: readonly ObservedZnode[]; readonly isComplete: boolean }> {
  const znodes: ObservedZnode[] = []
  const paths = ['/']
  let next = 0
  while (next < paths.length && next < maxZnodes) {
    signal.throwIfAborted()
    const window = paths.slice(next, Math.min(next + WINDOW, maxZnodes))
    next += window.length
    for (const znode of await Promise.all(window.map(path => observeZnode(zk, path, withAcl)))) {
      if (znode === undefined) continue
      znodes.push(znode)
      for (const name of znode.children) {
        const path = childPath(znode.path, name)
        if (path !== SYSTEM) paths.push(path)
      }
    }
  }
  return { znodes, isComplete: next === paths.length }
}

/** Returns `undefined` if the znode has gone, or if the servers tell this client nothing about it. */
async function observeZnode(
  zk: ZooKeeper,
  path: string,
  withAcl: boolean,
): Promise<ObservedZnode | undefined> {
  const acl = withAcl ? ifAllowed(zk.getAcl(path)) : undefined
  const listed = await ifAllowed(zk.getChildren(path))
  const stat = listed?.stat ?? (await ifAllowed(zk.exists(path))) ?? null
  const { acl: entries } = (await acl) ?? {}
  if (stat === null) return undefined
  // Servers list children in any order. Sort them, so that the order of the findings is stable.
  const children = listed?.children.toSorted() ?? []
  return { path, stat, children, ...(entries !== undefined && { acl: entries }) }
}

/** Resolves to `undefined` if the client may not read the znode, or if it has gone. */
export async function ifAllowed<T>(reading: Promise<T>): Promise<T | undefined> {
  try {
    return await reading
  } catch (error) {
    if (error instanceof NoAuthError || error instanceof NoNodeError) return undefined
    throw error
  }
}
