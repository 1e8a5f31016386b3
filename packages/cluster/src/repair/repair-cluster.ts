import { NodeExistsError, NoNodeError, type ZooKeeper } from '@conclave/client'
import { ConclaveError, deferred, orAborted, TimeoutError } from '@conclave/core'
import { limited } from '@conclave/recipes'
import { AuditTrail } from '../audit/audit-trail.ts'
import { objectAt, termOfObject } from '../objects/object-names.ts'
import { healSetting } from '../objects/spare-setting.ts'
import { LOST } from '../queues/model/lost.ts'
import { decodeRepair, type RepairRequest } from '../queues/keep/queue-repair.ts'
import { isZnodeOf, keepCopy, type Damage } from '../store/damage.ts'
import { writeClusterId } from '../store/cluster-id.ts'
import { ClusterLayout } from '../store/layout.ts'
import { replaceSecret } from '../store/secret-seal.ts'
import { findDamage } from './find-damage.ts'
import { StoreCheck, type DamageOptions } from './store-check.ts'
import { removeEntry } from '../store/roster.ts'

/** The leader may have to load full queues twice. */
const ANSWER_TIMEOUT_MS = 120_000
const NOTHING = 'nothing, because the leader has written it again from its memory'
const BACK = 'nothing, because the object is back'
/** A request must fit into a znode. */
const PATHS_PER_REQUEST = 1_000
const UNHEALED: readonly string[] = [LOST.outcomes, LOST.inbox, LOST.nothing]

function repairFailed(reason: string): ConclaveError {
  return new ConclaveError(`the queues are not repaired: ${reason}`, {
    code: 'REPAIR_FAILED',
    retryable: true,
  })
}

/**
 * Copies each damaged record into the cluster's folder `set-aside`, and lets the cluster go on without it. Returns these records.
 * Only a leader can repair the queues.
 *
 * @internal
 */
export async function repairCluster(
  zk: ZooKeeper,
  cluster: string,
  signal?: AbortSignal,
  options: DamageOptions = {},
): Promise<Damage[]> {
  const layout = new ClusterLayout(cluster)
  const found = await findDamage(zk, cluster, signal, options)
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
  const remove = (path: string): Promise<unknown> =>
    zk.deleteRecursive(path, { signal }).catch((error: unknown) => {
      if (!(error instanceof NoNodeError)) throw error
    })
  for (const { path } of frames) await remove(path)
  const repaired: Damage[] = []
  for (let at = 0; at < ofQueues.length; at += PATHS_PER_REQUEST)
    repaired.push(...(await repairQueues(zk, layout, ofQueues.slice(at, at + PATHS_PER_REQUEST), signal)))
  const setAside = async (damage: Damage): Promise<void> => {
    if (!isZnodeOf(layout, damage.path)) return
    if (damage.path === layout.store) return void (await healSetting({ zk, layout }))
    if (damage.path === layout.secret) return replaceSecret({ zk, layout })
    if (damage.path === layout.values) return writeClusterId({ zk, layout })
    const jobId = damage.path.slice(layout.jobs.length + 1).split('/')[0]!
    const path = isBelow(layout.jobs)(damage) ? layout.job(jobId) : damage.path
    await removeEntry({ zk, layout }, path)
    // A producer may have created the folder again.
    if (path !== layout.queues.root) await remove(path)
  }
  for (const damage of others) await setAside(damage)
  if (found.length > 0)
    await new AuditTrail(zk, layout).record('cluster.repair', cluster, { records: found.length })
  if (((await zk.exists(layout.roster))?.dataLength ?? 0) > 0) await zk.setData(layout.roster, null)
  return [...repaired, ...others]
}

function isPage(layout: ClusterLayout, { path }: Damage): boolean {
  return !isZnodeOf(layout, path) && termOfObject(objectAt(path) ?? '') !== undefined
}

async function repairQueues(
  zk: ZooKeeper,
  layout: ClusterLayout,
  found: readonly Damage[],
  signal: AbortSignal | undefined,
): Promise<Damage[]> {
  const request: RepairRequest = { paths: found.map(({ path }) => path) }
  try {
    await zk.create(layout.repair, JSON.stringify(request), { mode: 'ephemeral', signal })
  } catch (error) {
    throw error instanceof NodeExistsError ? repairFailed('another repair is running') : error
  }
  try {
    const options = { signal, timeoutMs: ANSWER_TIMEOUT_MS }
    const { givenUp = [], intact = [] } = await limited(zk.platform.clock, 'the repair', options, ended =>
      answerAt(zk, layout.repair, ended),
    )
    // A leader that serves the queues has in its memory what it has loaded. That holds for neither outcomes nor the inbox.
    const isHealed = ({ path, lost }: Damage): boolean =>
      !UNHEALED.includes(lost) && !givenUp.some(each => each.path === path)
    const unknown = givenUp.filter(({ path }) => !request.paths.includes(path))
    const lostWith = (damage: Damage): string => {
      if (isPage(layout, damage)) return intact.includes(damage.path) ? BACK : damage.lost
      return isHealed(damage) ? NOTHING : damage.lost
    }
    return [...found.map(damage => ({ ...damage, lost: lostWith(damage) })), ...unknown]
  } catch (error) {
    throw error instanceof TimeoutError
      ? repairFailed('the leader does not answer; it may be too old')
      : error
  } finally {
    await zk.delete(layout.repair).catch(() => {})
  }
}

async function answerAt(zk: ZooKeeper, path: string, signal: AbortSignal): Promise<RepairRequest> {
  for (;;) {
    const changed = deferred()
    const { data } = await zk.getData(path, { watch: () => changed.resolve(), signal })
    const answer = decodeRepair(data)
    if (answer?.givenUp !== undefined) return answer
    await orAborted(changed.promise, signal)
  }
}
