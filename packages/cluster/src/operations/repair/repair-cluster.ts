import type { ZooKeeper } from '@conclave/client'
import { codeOf, TimeoutError } from '@conclave/core'
import { limited } from '@conclave/recipes'
import { AuditTrail } from '../../base/audit/audit-trail.ts'
import { objectAt, termOfObject } from '../../storage/store/object-names.ts'
import { decodeRepair, type RepairRequest } from '../../queues/leader/repair/queue-repair.ts'
import { damageOf, isZnodeOf, keepCopy, type Damage, type Loss } from '../../base/znodes/damage.ts'
import { ClusterLayout } from '../../base/znodes/layout.ts'
import { untilFound } from '../../base/znodes/until-answered.ts'
import { findingOf, findLosses, type Finding } from './find-damage.ts'
import { giveUp } from './give-up.ts'
import { repairFailed, takeRepairRight, type RepairRight } from './repair-right.ts'
import { StoreCheck, type DamageOptions } from './store-check.ts'

/** The leader may have to load full queues twice. */
const ANSWER_TIMEOUT_MS = 120_000
const NOTHING = 'nothing, because the leader has written it again from its memory'
const BACK = 'nothing, because the object is back'
/** A request must fit into a znode. */
const PATHS_PER_REQUEST = 1_000

/**
 * Copies each damaged record into the cluster's folder `set-aside`, and lets the cluster go on without it. Returns these records.
 * Only a leader can repair the queues. Objects that cannot be read now come last in the list, and stay as they are.
 *
 * @internal
 */
export async function repairCluster(
  zk: ZooKeeper,
  cluster: string,
  signal?: AbortSignal,
  options: DamageOptions = {},
): Promise<Finding[]> {
  const layout = new ClusterLayout(cluster)
  if ((await zk.exists(layout.root)) === null) return []
  await using right = await takeRepairRight(zk, layout)
  const all = await findLosses(zk, cluster, signal, options)
  const found = all.filter(({ isUnreadable }) => isUnreadable !== true)
  await using store = await StoreCheck.open({ zk, layout }, options, signal)
  const isBelow = (folder: string) => (damage: Damage) => damage.path.startsWith(`${folder}/`)
  const ofQueues = found.filter(damage => isBelow(layout.queues.root)(damage) || isPage(layout, damage))
  if (ofQueues.length > 0 && ((await zk.exists(layout.election))?.numChildren ?? 0) === 0)
    throw repairFailed("no node runs; 'conclave join' starts one")
  // The nodes accept the keys of a damaged secret, so a copy would spread them.
  for (const { path } of found)
    if (path !== layout.secret)
      await (isZnodeOf(layout, path) ? keepCopy({ zk, layout }, path, signal) : store.setAside(path))

  const frames = ofQueues.filter(isBelow(layout.queues.inbox))
  const others = found.filter(damage => !ofQueues.includes(damage))
  for (const { path } of frames) await giveUp({ zk, layout }, right, path)
  const repaired: Damage[] = []
  for (let at = 0; at < ofQueues.length; at += PATHS_PER_REQUEST)
    repaired.push(
      ...(await repairQueues(zk, layout, right, ofQueues.slice(at, at + PATHS_PER_REQUEST), signal)),
    )
  for (const { path } of others) if (isZnodeOf(layout, path)) await giveUp({ zk, layout }, right, path)
  if (found.length > 0)
    await new AuditTrail(zk, layout).record('cluster.repair', cluster, { records: found.length })
  if (((await zk.exists(layout.roster))?.dataLength ?? 0) > 0)
    await right.apply([{ op: 'setData', path: layout.roster, data: null }])
  return [...repaired, ...others, ...all.filter(({ isUnreadable }) => isUnreadable)].map(findingOf)
}

function isPage(layout: ClusterLayout, { path }: Damage): boolean {
  return !isZnodeOf(layout, path) && termOfObject(objectAt(path) ?? '') !== undefined
}

async function repairQueues(
  zk: ZooKeeper,
  layout: ClusterLayout,
  right: RepairRight,
  found: readonly Loss[],
  signal: AbortSignal | undefined,
): Promise<Damage[]> {
  const request: RepairRequest = { paths: found.map(({ path }) => path) }
  try {
    await right.apply([
      { op: 'create', path: layout.repair, data: JSON.stringify(request), mode: 'ephemeral' },
    ])
  } catch (error) {
    throw codeOf(error) === 'NODE_EXISTS' ? repairFailed('another repair is running') : error
  }
  try {
    const options = { signal, timeoutMs: ANSWER_TIMEOUT_MS }
    const { givenUp = [], intact = [] } = await limited(zk.platform.clock, 'the repair', options, ended =>
      untilFound(zk, [layout.repair], watch => answerAt(zk, layout.repair, watch), ended),
    )
    // The answer may belong to a later repair.
    await right.apply([])
    // A leader that serves the queues writes a record again from its memory, unless it has given that record up.
    const isHealed = ({ path, isHarmless, isNotInMemory }: Loss): boolean =>
      isHarmless !== true && isNotInMemory !== true && !givenUp.some(each => each.path === path)
    const unknown = givenUp.filter(({ path }) => !request.paths.includes(path))
    const lostWith = (damage: Loss): string => {
      if (isPage(layout, damage)) return intact.includes(damage.path) ? BACK : damage.lost
      return isHealed(damage) ? NOTHING : damage.lost
    }
    return [...found.map(damage => ({ ...damageOf(damage), lost: lostWith(damage) })), ...unknown]
  } catch (error) {
    if (codeOf(error) === 'NO_NODE') await right.apply([])
    throw error instanceof TimeoutError
      ? repairFailed('the leader does not answer; it may be too old')
      : error
  } finally {
    // Without the right, the request may be that of a later repair. Our own ends with the session at the latest.
    await right.apply([{ op: 'delete', path: layout.repair }]).catch(() => {})
  }
}

async function answerAt(zk: ZooKeeper, path: string, watch: () => void): Promise<RepairRequest | undefined> {
  const answer = decodeRepair((await zk.getData(path, { watch })).data)
  return answer?.givenUp && answer
}
