import type { ZooKeeper } from '@conclave/client'
import { childPath } from '@conclave/protocol'
import { isCandidate, isInternalElection } from '../election-rule.ts'
import { ifReadable } from '../if-readable.ts'
import { RECIPE_ROOTS } from '../recipe-path.ts'
import { isBatchFolder } from '../topics/topic-format.ts'

/** The most elections that a search returns. @internal */
export const MAX_ELECTIONS = 100
/** The search visits this many znodes below `/elections`, and as many elsewhere. */
const MAX_ZNODES = 500
/** A longer list of children could exceed the packet limit. */
const MAX_CHILDREN = 5_000
/** These trees belong to other features. */
const SKIPPED =
  /^\/(?:conclave|conclave-hub|zookeeper|config|config-history|config-rejections|elections|service-problems|service-shards)$/

/** @internal */
export interface FoundElections {
  readonly paths: readonly string[]
  /** Whether the search has found more than `MAX_ELECTIONS`. */
  readonly hasMore: boolean
}

/** Finds users' elections at a cost that does not grow with the tree. @internal */
export async function findElections(zk: ZooKeeper, signal?: AbortSignal): Promise<FoundElections> {
  const [named, others] = await Promise.all([
    search(zk, RECIPE_ROOTS.election, signal),
    search(zk, '/', signal),
  ])
  const paths = [...named, ...others]
  return { paths: paths.slice(0, MAX_ELECTIONS), hasMore: paths.length > MAX_ELECTIONS }
}

/** Visits small folders first, so that a folder with thousands of locks cannot hide an election beside it. */
async function search(zk: ZooKeeper, root: string, signal: AbortSignal | undefined): Promise<string[]> {
  const elections: string[] = []
  const folders: string[][] = [[root]]
  const visit = async (path: string): Promise<void> => {
    const count = (await ifReadable(zk.exists(path, { signal })))?.numChildren ?? 0
    if (count === 0 || count > MAX_CHILDREN) return
    const { children = [] } = (await ifReadable(zk.getChildren(path, { signal }))) ?? {}
    if (children.some(isCandidate) && !isInternalElection(path)) elections.push(path)
    // A name with `_c_` belongs to a candidate or a lock contender, which has no children.
    const below = children.filter(name => !name.startsWith('_c_')).map(name => childPath(path, name))
    const wanted = below.filter(child => !SKIPPED.test(child) && !isBatchFolder(child))
    if (wanted.length > 0) folders.push(wanted.sort().slice(0, MAX_ZNODES))
  }
  for (let budget = MAX_ZNODES; budget > 0 && folders.length > 0;) {
    folders.sort((a, b) => a.length - b.length)
    const paths = folders.shift()!.slice(0, budget)
    budget -= paths.length
    await Promise.all(paths.map(visit))
  }
  return elections.sort()
}
