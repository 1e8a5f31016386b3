import { once } from 'node:events'
import { recordBackup } from '../../operations/backup/last-backup.ts'
import type { Cluster } from '../../connect/cluster.ts'
import type { ConnectedCluster } from '../../connect/connected-cluster.ts'
import type { ResolvedConnection } from '../../connect/options.ts'
import { storeStop } from '../../fleet/control/stop-program.ts'
import { findDamage } from '../../operations/repair/find-damage.ts'
import { repairCluster } from '../../operations/repair/repair-cluster.ts'
import { findSingleCopies } from '../../storage/values/single-copies.ts'
import { STORE_COMMANDS } from '../protocol/procedures.ts'
import { sendAll, type HandlersOf } from './requests.ts'
import { oldReleaseError } from '@conclave/core'
import type { Spool } from './spool.ts'
import { oneOf } from './work-handlers.ts'
import type { ClusterRestartOptions } from '../../fleet/control/restart-fleet.ts'
import type { RestartNews } from '../protocol/procedures.ts'

type Topic =
  | 'status'
  | 'health'
  | 'observe'
  | 'scale'
  | 'drain'
  | 'undrain'
  | 'declareDead'
  | 'restart'
  | 'program.'
  | 'rotateSecret'
  | 'store.'
  | 'backup'
  | 'restore'
  | 'find'
  | 'repair'

export interface OperatorParts {
  readonly cluster: ConnectedCluster<unknown>
  readonly options: Pick<ResolvedConnection, 'openS3' | 'storeFolder'>
  readonly nodeId: string
  readonly spool: Spool
  readonly files: Pick<Cluster, 'backup' | 'restore'>
}

/** The views of the cluster, and the commands of its operators. */
export function operatorHandlers({
  cluster,
  options: { openS3, storeFolder },
  nodeId,
  spool,
  files,
}: OperatorParts): HandlersOf<Topic> {
  const { zk, layout } = cluster.source
  return {
    health: () => Promise.resolve({ cluster: layout.cluster, nodeId, hubs: cluster.ownHub.view }),
    status: () => cluster.status(),
    observeLeader: call => sendAll<void>(call, cluster.observeLeader(call.signal)),
    async observe({ tell, signal }) {
      await using observer = await cluster.observe()
      tell(['status', observer.status])
      for (const name of ['status', 'report', 'lost'] as const)
        observer.on(name, event => tell([name, event]))
      if (!signal.aborted) await once(signal, 'abort')
    },
    scale: (_call, target) => cluster.scale(target),
    drain: ({ signal }, name, options) => cluster.drain(name, { ...options, signal }),
    undrain: (_call, name) => cluster.undrain(name),
    declareDead: (_call, nodeId) => cluster.declareDead(nodeId),
    restart: (call, options, id) => cluster.restart({ ...options, ...restartOptionsOf(call, id) }),
    'program.scale': (_call, name, target) => cluster.scale(target, { name }),
    'program.restart': (call, name, options, id) =>
      cluster.restart({ ...options, name, ...restartOptionsOf(call, id) }),
    'program.bake': (call, name, options, id) =>
      cluster.restart({ ...options, name: name ?? undefined, ...restartOptionsOf(call, id) }),
    'program.setStopped': (_call, name, isStopped) => storeStop(cluster.source, name, isStopped === true),
    rotateSecret: ({ signal }, options) => cluster.rotateSecret({ ...options, signal }),
    'store.get': ({ signal }, options) => cluster.store.get({ ...options, signal }),
    'store.change'({ signal }, given, options, url) {
      const command = oneOf(STORE_COMMANDS, given)
      return command === 'set'
        ? cluster.store.set(url!, { ...options, signal })
        : cluster.store[command]({ ...options, signal })
    },
    async backup(call, options) {
      await using file = spool.newFile()
      const info = await files.backup(file.path, { ...options, isDraft: true, signal: call.signal })
      await sendAll(call, file.read())
      await recordBackup(zk, info)
      return info
    },
    async restore({ input, signal }, options) {
      await using file = spool.newFile()
      await file.write(input())
      return await files.restore(file.path, { ...options, signal })
    },
    findDamage: ({ signal, tell }, maxReads) =>
      findDamage(zk, layout.cluster, signal, { openS3, storeFolder, maxReads, onUnchecked: tell }),
    repair: ({ signal, tell }, maxReads) =>
      repairCluster(zk, layout.cluster, signal, { openS3, storeFolder, maxReads, onUnchecked: tell }),
    findSingleCopies: () => findSingleCopies(zk, layout.cluster),
  }
}

function restartOptionsOf(
  { signal, tell }: { readonly signal: AbortSignal; readonly tell: (item: RestartNews) => void },
  restartId: unknown,
): ClusterRestartOptions {
  if (typeof restartId !== 'string') throw oldReleaseError('the application', '0.7.0 or older')
  return {
    signal,
    restartId,
    onHost: host => tell({ host }),
    onWarning: warning => tell({ warning }),
    onBake: bake => tell({ bake }),
  }
}
