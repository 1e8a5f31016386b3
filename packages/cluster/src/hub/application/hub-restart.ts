import type { ZooKeeper } from '@conclave/client'
import { abortAfter, codeOf, ConclaveError, messageOf, uuid } from '@conclave/core'
import { commandOptions } from '../../base/tasks/command-options.ts'
import { ignoring } from '../../base/znodes/ignoring.ts'
import type { ClusterLayout } from '../../base/znodes/layout.ts'
import { checkProgramName } from '../../fleet/records/program-records.ts'
import { isCommitted } from '../../fleet/records/restart-record.ts'
import { untilFound } from '../../base/znodes/until-answered.ts'
import type { ClusterRestartOptions } from '../../fleet/control/restart-fleet.ts'
import {
  decodeRequest,
  readRestartRecord,
  restartFailed,
  timesOf,
} from '../../fleet/control/restart-request.ts'
import { RestartWatch } from '../../fleet/control/restart-watch.ts'
import type { RestartNews } from '../protocol/procedures.ts'
import { ONCE, type HubRequests } from './hub-requests.ts'

/** How long the command waits for a hub that can tell the outcome of an interrupted restart. */
const LOOK_UP_TIMEOUT_MS = 60_000

/** See `Cluster.restart`. The hub is the caller, so a restart ends when the hub or the tunnel is lost. */
export async function restartThroughHub(
  {
    zk,
    layout,
    requests,
  }: { readonly zk: ZooKeeper; readonly layout: ClusterLayout; readonly requests: HubRequests },
  given: ClusterRestartOptions,
): Promise<void> {
  const {
    signal,
    onHost,
    onWarning,
    onBake,
    name,
    restartId: _,
    ...options
  } = commandOptions('restart', given)
  checkProgramName(name)
  // JSON would turn NaN and Infinity into null.
  timesOf({ bakeMs: options.bakeMs })
  const id = uuid(zk.platform.random)
  let hasBegun = false
  const onItem = (news: RestartNews): void => {
    hasBegun = true
    if ('bake' in news) return onBake?.(news.bake)
    return 'host' in news ? onHost?.(news.host) : onWarning?.(news.warning)
  }
  const request = { ...ONCE, signal, onItem }
  try {
    if (options.bakeMs !== undefined) await requests.ask('program.bake', [name ?? null, options, id], request)
    else if (name === undefined) await requests.ask('restart', [options, id], request)
    else await requests.ask('program.restart', [name, options, id], request)
  } catch (error) {
    if (!hasBegun || signal?.aborted === true || codeOf(error) !== 'HUB_UNREACHABLE') throw error
    await lookUp({ zk, layout }, { id, name, signal }, error)
    if (options.bakeMs !== undefined)
      onWarning?.('the release is committed, but the results of its bake were lost with the hub')
  }
}

/** Resolves if the restart was committed. */
async function lookUp(
  znodes: { readonly zk: ZooKeeper; readonly layout: ClusterLayout },
  { id, name, signal }: { readonly id: string } & Pick<ClusterRestartOptions, 'name' | 'signal'>,
  cause: unknown,
): Promise<void> {
  const { zk, layout } = znodes
  const late = abortAfter(zk.platform.clock, LOOK_UP_TIMEOUT_MS)
  const limit = AbortSignal.any([late, signal ?? late])
  await using watch = new RestartWatch(znodes, id)
  const hasEnded = async (watcher: () => void): Promise<true | undefined> => {
    await zk.sync(layout.restart)
    const request = await zk.getData(layout.restart, { watch: watcher }).catch(ignoring('NO_NODE'))
    return decodeRequest(request?.data ?? null).id === id ? undefined : true
  }
  try {
    await untilFound(zk, [layout.restart], hasEnded, limit)
    if (isCommitted(await readRestartRecord(znodes, name, limit), id)) return
    await watch.start(limit)
  } catch {
    signal?.throwIfAborted()
    throw new ConclaveError(
      `the outcome of the restart ${id.slice(0, 8)} is unknown, and the status will show what runs: ${messageOf(cause)}`,
      { code: 'HUB_UNREACHABLE', outcome: 'unknown', cause },
    )
  }
  await watch.untilSettled(limit).catch(() => {})
  throw restartFailed(`the restart has stopped, because the hub was lost. ${watch.describeResult(name)}`)
}
