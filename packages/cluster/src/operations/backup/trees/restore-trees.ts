import { isDeepStrictEqual } from 'node:util'
import { importTree, MultiError, OPEN_ACL, type ZooKeeper } from '@conclave/client'
import { codeOf, messageOf } from '@conclave/core'
import { parentPath } from '@conclave/protocol'
import { HISTORY_ROOT, placeStandIn } from '@conclave/recipes'
import { ignoring } from '../../../base/znodes/ignoring.ts'
import { inParallel } from '../../../base/znodes/in-parallel.ts'
import { untilAnswered } from '../../../base/znodes/until-answered.ts'
import type { BackupReader } from '../backup-reader.ts'
import type { ClusterRewrite } from '../cluster-rewrite.ts'
import { hasMark } from './backup-marks.ts'
import { restoreHistory } from './config-history.ts'
import { consulStoreOf, restoreConsulStore } from './consul-store.ts'
import { readTrees } from './read-trees.ts'
import { behindCounters, planTrees, type TreeDifference, type TreePlan } from './tree-plan.ts'
import { isWithin, ttlLocksIn, type Trees, type TreeSource, type TreeZnode } from './tree-znode.ts'

/** After these errors, the restore goes on with the next tree. A retry would fail again, and the cluster would stay stopped. */
const REFUSALS: readonly unknown[] = [
  'NO_AUTH',
  'INVALID_ACL',
  'REQUEST_TOO_LARGE',
  'NO_CHILDREN_FOR_EPHEMERALS',
]

/** What a restore has done with the znodes of a hub's applications. */
export interface RestoredTrees {
  /** The top-level znodes that have differed from the backup. */
  readonly trees: readonly TreeDifference[]
  /** The locks with a time to live that were held at the backup, and that nobody can take for that time. */
  readonly blockedLocks: readonly string[]
  /** The parents whose sequential children will repeat numbers. */
  readonly lowCounters: readonly string[]
  /** The saved znodes that are not restored, with their descendants, because an ephemeral znode has their path. */
  readonly occupiedPaths: readonly string[]
}

/** Plans the restore of each tree, and writes nothing. */
export async function compareTrees(
  zk: ZooKeeper,
  { trees, moment }: BackupReader,
  { replaceZnodes, signal }: Partial<Pick<TreeOptions, 'replaceZnodes' | 'signal'>>,
): Promise<{
  readonly plans: readonly TreePlan[]
  readonly present: Trees
  readonly occupiedPaths: readonly string[]
}> {
  const present = new Map<string, TreeZnode>()
  if (trees.size === 0) return { plans: [], present, occupiedPaths: [] }
  const foreign = new Set(moment.hiddenZnodes?.filter(path => !trees.has(path)))
  for await (const found of readTrees(zk, signal))
    if (found.kind === 'persistent') present.set(found.path, found.znode)
    // A znode that cannot be compared counts as changed.
    else if (found.kind === 'hidden' && trees.has(found.path))
      present.set(found.path, { ...trees.get(found.path)!, acl: [] })
    else if (found.kind !== 'gone') foreign.add(found.path)
  const areSameServers = await untilAnswered(zk, () => hasMark(zk, moment.mark), signal)
  const rules = { mayReplace: replaceZnodes === true, areSameServers }
  const locks = ttlLocksIn(trees)
  const occupiedPaths = [...foreign]
    .filter(path => trees.has(path) && !isWithin(path, each => locks.has(each)))
    .sort()
  return { plans: planTrees(trees, { znodes: present, foreign }, rules), present, occupiedPaths }
}

export interface TreeOptions {
  readonly replaceZnodes: boolean | undefined
  /** Whether the servers lack the history since the backup. Otherwise their locks are right as they are. */
  readonly areServersNew: boolean
  readonly nowMs: number
  readonly rewrite: ClusterRewrite
  readonly signal: AbortSignal | undefined
}

/**
 * Blocks the saved locks before the rest of a restore, because applications can take locks while it runs. It first creates their ancestors
 * as they were saved, so that those trees count as unchanged. That needs a superuser, because the saved access lists apply at once.
 */
export async function blockLocksFirst(
  superuser: ZooKeeper,
  backup: BackupReader,
  signal: AbortSignal | undefined,
): Promise<void> {
  const source = readerOf(superuser, backup, signal)
  const ancestors = new Set<string>()
  for (const { path } of holdersIn(backup.trees))
    for (let each = parentPath(parentPath(path)); each !== '/'; each = parentPath(each)) ancestors.add(each)
  if (ancestors.size > 0) {
    const znodes = [...backup.trees.values()].filter(({ path }) => ancestors.has(path))
    await untilAnswered(superuser, () => importZnodes(source, znodes, ancestors), signal)
  }
  await blockLocks(source, backup.moment.takenAtMs)
}

type TreeReader = Omit<TreeSource, 'write'>

function readerOf(zk: ZooKeeper, backup: BackupReader, signal: AbortSignal | undefined): TreeReader {
  const saved = backup.trees
  const dataOf = async (path: string): Promise<Buffer | null> =>
    saved.get(path)!.digest === undefined ? null : backup.read(saved.get(path)!)
  return { zk, saved, dataOf, signal }
}

export async function restoreTrees(
  zk: ZooKeeper,
  backup: BackupReader,
  options: TreeOptions,
): Promise<RestoredTrees> {
  const { rewrite, signal } = options
  const saved = backup.trees
  const write: TreeSource['write'] = async (...ops) => {
    const [, ...results] = await zk.multi([rewrite.fence, ...ops], { signal }).catch((error: unknown) => {
      throw error instanceof MultiError && error.index === 0 ? rewrite.takenOver() : error
    })
    return results
  }
  const source: TreeSource = { ...readerOf(zk, backup, signal), write }
  const trees: TreeDifference[] = []
  const lowCounters: string[] = []
  const { plans, present, occupiedPaths } = await compareTrees(zk, backup, options)
  for (const plan of plans) {
    try {
      if (plan.difference.action !== 'kept')
        lowCounters.push(...(await restoreTree(source, plan, options.nowMs)))
      trees.push(plan.difference)
    } catch (error) {
      if (!REFUSALS.includes(codeOf(error))) throw error
      trees.push({ ...plan.difference, refusal: messageOf(error) })
    }
  }
  if (!options.areServersNew) return { trees, blockedLocks: [], lowCounters, occupiedPaths }
  // Even a tree that is kept must not repeat the numbers of its sequential znodes.
  const behind = behindCounters(saved, present)
  lowCounters.push(...(await untilAnswered(zk, () => importZnodes(source, behind, new Set()), signal)))
  const blockedLocks = await blockLocks(source, backup.moment.takenAtMs)
  return { trees, blockedLocks, lowCounters: [...new Set(lowCounters)], occupiedPaths }
}

/** Resolves to the parents whose counters stay too low. */
async function restoreTree(source: TreeSource, plan: TreePlan, nowMs: number): Promise<readonly string[]> {
  const { zk, saved, dataOf, write, signal } = source
  const ask = <T>(action: () => Promise<T>): Promise<T> => untilAnswered(zk, action, signal)
  const setAcl = ({ path, acl }: TreeZnode): Promise<unknown> => zk.setAcl(path, acl, { signal })
  // An application may have put an ephemeral znode there since the plan.
  await inParallel(plan.deletes, path =>
    ask(() => write({ op: 'delete', path }).catch(ignoring('NO_NODE', 'NOT_EMPTY'))),
  )
  await inParallel(plan.writes, znode =>
    ask(async () => {
      await write({ op: 'setData', path: znode.path, data: await dataOf(znode.path) })
      await setAcl(znode)
    }),
  )
  const hasHistory = plan.znodes.some(({ path }) => path.startsWith(`${HISTORY_ROOT}/`))
  const znodes = hasHistory ? [saved.get(HISTORY_ROOT)!, ...plan.znodes] : plan.znodes
  const lowCounters = await ask(() => importZnodes(source, znodes, new Set([HISTORY_ROOT, ...plan.creates])))
  // An interrupted import may have left interim access lists. `NO_AUTH` means that the znode has its final list already.
  const guarded = plan.znodes.filter(
    ({ path, acl }) => plan.creates.has(path) && !isDeepStrictEqual(acl, OPEN_ACL),
  )
  await inParallel(guarded, znode => ask(() => setAcl(znode).catch(ignoring('NO_AUTH', 'NO_NODE'))))
  await inParallel([...plan.histories], ([path, versions]) =>
    ask(() => restoreHistory(source, path, versions)),
  )
  for (const [root, records] of plan.stores) await ask(() => restoreConsulStore(source, root, records, nowMs))
  return lowCounters
}

/** Creates the missing znodes, and raises the counters of all. */
async function importZnodes(
  { zk, saved, dataOf, signal }: TreeReader,
  znodes: readonly TreeZnode[],
  missing: ReadonlySet<string>,
): Promise<readonly string[]> {
  async function* lines(): AsyncGenerator<string> {
    // Without this line, the import would derive the counter of the root from the name of the tree.
    yield `${JSON.stringify({ path: '/', data: null, acl: OPEN_ACL, counter: 0 })}\n`
    for (const znode of znodes) {
      const { path, acl } = znode
      // A store has no sequential znodes, and its counters are as high as its indexes.
      const counter = (consulStoreOf(`${path}/child`, saved) === undefined && znode.counter) || undefined
      if (!missing.has(path) && counter === undefined) continue
      const data = (await dataOf(path))?.toString('base64') ?? null
      yield `${JSON.stringify({ path, data, acl, counter })}\n`
    }
  }
  return (await importTree(zk, '/', lines(), { existing: 'keep', signal })).lowCounters ?? []
}

function holdersIn(saved: Trees): TreeZnode[] {
  return [...ttlLocksIn(saved)].flatMap(lock => saved.get(`${lock}/holder`) ?? [])
}

async function blockLocks({ zk, saved, dataOf, signal }: TreeReader, takenAtMs: number): Promise<string[]> {
  const blocked = await inParallel(holdersIn(saved), async ({ path, acl, mtime }) => {
    const lock = parentPath(path)
    const holder = { data: await dataOf(path), acl, ageMs: takenAtMs - mtime }
    const block = (): Promise<boolean | undefined> =>
      placeStandIn(zk, lock, holder).catch(ignoring('NO_AUTH'))
    return (await untilAnswered(zk, block, signal)) === true ? [lock] : []
  })
  return blocked.flat().sort()
}
