// Decides what a restore does with each tree. Parts of two moments may not fit together, so it restores a tree whole, or not at all.

import { isDeepStrictEqual } from 'node:util'
import { isInterimAcl } from '@conclave/client'
import { parentPath } from '@conclave/protocol'
import { HISTORY_ROOT } from '@conclave/recipes'
import { consulStoreOf, folderOf } from './consul-store.ts'
import { groupBy, isWithin, treeOf, ttlLocksIn, type Trees, type TreeZnode } from './tree-znode.ts'

const MAX_EXAMPLES = 5

/** How a top-level znode of a hub's backup differs from the servers, with its descendants and the histories of its configurations. */
export interface TreeDifference {
  readonly path: string
  /** How many znodes only the backup has. */
  readonly missing: number
  /** How many znodes have other data or another access list. */
  readonly changed: number
  /** How many persistent znodes only the servers have. */
  readonly added: number
  /** The first five paths that are changed or added. */
  readonly examples: readonly string[]
  /** `filled`: the missing znodes are created. `replaced`: the tree is as in the backup. `kept`: the tree stays as it is. */
  readonly action: 'filled' | 'replaced' | 'kept'
  /** Present if the servers have refused a write, so that the tree is only partly restored. */
  readonly refusal?: string | undefined
}

export interface PresentTrees {
  readonly znodes: Trees
  /** Ephemeral znodes, and hidden znodes that the backup lacks. They stay, with their ancestors. */
  readonly foreign: ReadonlySet<string>
}

export interface PlanRules {
  readonly mayReplace: boolean
  /** Whether the backup was taken from these servers. A missing znode was then deleted on purpose, so only `mayReplace` restores it. */
  readonly areSameServers: boolean
}

export interface TreePlan {
  readonly difference: TreeDifference
  /** The plain znodes of the backup, parents first. */
  readonly znodes: readonly TreeZnode[]
  readonly creates: ReadonlySet<string>
  readonly writes: readonly TreeZnode[]
  /** Children come first. */
  readonly deletes: readonly string[]
  /** The saved versions of each configuration whose value or history changes, by the path of the history. */
  readonly histories: ReadonlyMap<string, readonly TreeZnode[]>
  /** The saved records of each store of Consul that changes. */
  readonly stores: ReadonlyMap<string, readonly string[]>
}

/** Leaves out the trees that are equal, and those that the backup lacks. */
export function planTrees(saved: Trees, present: PresentTrees, rules: PlanRules): TreePlan[] {
  const [savedLocks, presentLocks] = [ttlLocksIn(saved), ttlLocksIn(present.znodes)]
  const isLock = (path: string): boolean => (saved.has(path) ? savedLocks : presentLocks).has(path)
  const isForeign = (path: string): boolean => present.foreign.has(path) || isLock(path)
  const pinned = new Set<string>()
  for (const path of [...present.foreign, ...[...present.znodes.keys()].filter(isLock)])
    for (let each = path; each !== '/'; each = parentPath(each)) pinned.add(each)
  const byTree = (trees: Trees): Map<string, TreeZnode[]> =>
    groupBy(
      [...trees.values()].filter(
        ({ path }) => path !== '/' && path !== HISTORY_ROOT && !isWithin(path, isForeign),
      ),
      ({ path }) => treeOf(path),
    )
  const presentTrees = byTree(present.znodes)
  return [...byTree(saved)]
    .sort(([a], [b]) => (a < b ? -1 : 1))
    .flatMap(([path, before]) => {
      const now = (presentTrees.get(path) ?? []).filter(
        each => saved.has(each.path) || !pinned.has(each.path),
      )
      return planTree(path, { saved, before, now: withoutUnfinished(now, saved), ...rules }) ?? []
    })
}

interface Sides extends PlanRules {
  readonly saved: Trees
  readonly before: readonly TreeZnode[]
  readonly now: readonly TreeZnode[]
}

function planTree(
  path: string,
  { saved, before, now, mayReplace, areSameServers }: Sides,
): TreePlan | undefined {
  const storeOf = (znode: TreeZnode): string | undefined => consulStoreOf(znode.path, saved)
  const isPlain = (znode: TreeZnode): boolean => znode.isVersion !== true && storeOf(znode) === undefined
  // The markers and the sessions of a store follow from its records.
  const isCompared = (znode: TreeZnode): boolean =>
    storeOf(znode) === undefined || folderOf(znode.path) === 'log'
  const byKey = (side: readonly TreeZnode[]): Map<string, TreeZnode> =>
    new Map(side.filter(isCompared).map(each => [keyOf(each), each]))
  const [beforeByKey, nowByKey] = [byKey(before), byKey(now)]
  const missing = [...beforeByKey].flatMap(([key, znode]) => (nowByKey.has(key) ? [] : znode))
  const changed = [...beforeByKey].flatMap(([key, znode]) =>
    isSame(znode, nowByKey.get(key) ?? znode) ? [] : znode,
  )
  const added = [...nowByKey].flatMap(([key, znode]) => (beforeByKey.has(key) ? [] : znode))
  const differing = [...missing, ...changed, ...added]
  if (differing.length === 0) return undefined
  const conflicts = [...changed, ...added]
  // Recipes create empty folders as soon as an application runs. A fill leaves them in place.
  const hasNews = changed.length > 0 || added.some(({ digest = '' }) => digest !== '')
  const mayFill = mayReplace || (!hasNews && !areSameServers)
  const action = conflicts.length > 0 && mayReplace ? 'replaced' : mayFill ? 'filled' : 'kept'
  if (action !== 'replaced' && !hasNews && missing.length === 0) return undefined
  const versions = groupBy(
    before.filter(({ isVersion }) => isVersion),
    znode => parentPath(znode.path),
  )
  const histories = differing.flatMap(znode =>
    znode.isVersion === true ? parentPath(znode.path) : [znode.path, HISTORY_ROOT + znode.path],
  )
  // A missing folder of a store also counts as a change of that store, because even an empty store needs a marker.
  const members = [...differing.map(znode => znode.path), ...missing.map(znode => `${znode.path}/marker`)]
  const stores = new Set(members.flatMap(member => consulStoreOf(member, saved) ?? []))
  return {
    difference: {
      path,
      missing: missing.length,
      changed: changed.length,
      added: added.length,
      examples: conflicts.slice(0, MAX_EXAMPLES).map(znode => znode.path),
      action,
    },
    znodes: before.filter(isPlain),
    creates: new Set(missing.filter(isPlain).map(znode => znode.path)),
    writes: changed.filter(isPlain),
    deletes: added
      .filter(znode => action === 'replaced' && storeOf(znode) === undefined)
      .map(znode => znode.path)
      .toReversed(),
    histories: new Map(histories.flatMap(each => (versions.has(each) ? [[each, versions.get(each)!]] : []))),
    stores: new Map(
      Array.from(stores, root => [
        root,
        before.flatMap(znode => (storeOf(znode) === root && isCompared(znode) ? znode.path : [])),
      ]),
    ),
  }
}

/** An interrupted restore leaves interim access lists, and stores without a marker. Such znodes count as missing. */
function withoutUnfinished(now: readonly TreeZnode[], saved: Trees): readonly TreeZnode[] {
  const marked = new Set(
    now.flatMap(({ path }) => (folderOf(path) === 'head' ? consulStoreOf(path, saved) : [])),
  )
  return now.filter(({ path, digest, acl }) => {
    const before = saved.get(path)
    if (before !== undefined && before.digest === digest && isInterimAcl(acl, before.acl)) return false
    const store = consulStoreOf(path, saved)
    return store === undefined || marked.has(store)
  })
}

function keyOf({ path, digest, isVersion }: TreeZnode): string {
  return isVersion === true ? `${parentPath(path)}//${digest}` : path
}

function isSame(a: TreeZnode, b: TreeZnode): boolean {
  return a.digest === b.digest && isDeepStrictEqual(a.acl, b.acl)
}

/** Returns the znodes on both sides whose counters are behind the backup. */
export function behindCounters(saved: Trees, present: Trees): TreeZnode[] {
  const locks = ttlLocksIn(saved)
  return [...saved.values()].filter(
    ({ path, counter }) =>
      counter > (present.get(path)?.counter ?? Infinity) && !isWithin(path, each => locks.has(each)),
  )
}
