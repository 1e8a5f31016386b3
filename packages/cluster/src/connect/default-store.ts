// A single hub keeps its default store in its data folder, which other hubs cannot read. Three hubs without a store must
// therefore take its contents back.

import type { ZooKeeper } from '@conclave/client'
import { ClusterLayout } from '../base/znodes/layout.ts'
import { capacityOf, OUTCOME_SHARE, type Capacity } from '../queues/model/limits.ts'
import type { ClusterStore } from '../storage/store/cluster-store.ts'
import type { StoreSetting } from '../storage/store/store-setting.ts'

/** An amount that the servers would have to hold, and its limit. @internal */
export interface StorelessDemand {
  readonly of: 'taskBytes' | 'tasks' | 'outcomeBytes'
  readonly needed: number
  readonly allowed: number
  /** The part of `needed` that is in the store. */
  readonly stored: number
}

/** Measures the queues as they would be without the default store. The list is empty if the cluster has another store. @internal */
export async function storelessDemandsOf(
  zk: ZooKeeper,
  cluster: string,
  queueBytes: number,
): Promise<StorelessDemand[]> {
  const layout = new ClusterLayout(cluster)
  const setting = await withStore(zk, layout, store => store.read())
  if (hasChosenStore(setting)) return []
  // The loader needs every stored format, which applications need not load.
  const { loadLedger } = await import('../queues/leader/records/ledger-loader.ts')
  const { RecordReader } = await import('../queues/leader/records/record-reader.ts')
  const { ledger } = await loadLedger(new RecordReader(zk, layout.queues, undefined), {})
  const capacity: Capacity = capacityOf(queueBytes)
  const shelves = [...ledger.shelves.values()].map(({ summary }) => summary)
  const nowMs = zk.platform.clock.wallMs()
  const liveBytes = (parts: readonly { readonly bytes: number; readonly expiresAtMs: number }[]): number =>
    sum(parts.filter(({ expiresAtMs }) => expiresAtMs > nowMs).map(({ bytes }) => bytes))
  const demand = (
    of: StorelessDemand['of'],
    held: number,
    stored: number,
    allowed: number,
  ): StorelessDemand => ({ of, needed: held + stored, stored, allowed })
  return [
    demand('taskBytes', ledger.tasks.bytes, sum(shelves.map(({ bytes }) => bytes)), capacity.bytes),
    demand('tasks', ledger.tasks.count, sum(shelves.map(({ count }) => count)), capacity.tasks),
    demand(
      'outcomeBytes',
      liveBytes(ledger.outcomePages),
      liveBytes(ledger.archive.volumes),
      OUTCOME_SHARE * capacity.bytes,
    ),
  ]
}

/** Like `store off`, but it keeps a store that an operator has chosen, and a later option `store` still applies. @internal */
export function leaveDefaultStore(zk: ZooKeeper, cluster: string): Promise<void> {
  return withStore(zk, new ClusterLayout(cluster), store =>
    store.change(present => {
      if (present === undefined) return { earlier: [], awaitsUrl: true }
      return present.place?.isDefault === true ? { ...present, isClosing: true, awaitsUrl: true } : undefined
    }),
  )
}

function hasChosenStore(setting: StoreSetting | undefined): boolean {
  return setting?.place !== undefined && setting.place.isDefault !== true && setting.isClosing !== true
}

async function withStore<T>(
  zk: ZooKeeper,
  layout: ClusterLayout,
  use: (store: ClusterStore) => Promise<T>,
): Promise<T> {
  const stores = await import('../storage/store/cluster-store.ts')
  const store = new stores.ClusterStore({ zk, layout, platform: zk.platform })
  return use(store).finally(() => store.close())
}

function sum(numbers: readonly number[]): number {
  return numbers.reduce((all, each) => all + each, 0)
}
