import type { Logger } from '@conclave/core'
import type { ClusterStore } from '../store/cluster-store.ts'
import type { ValueSource } from './value-client.ts'

/** What a command needs to use the cluster's store. */
export interface StoreSource extends ValueSource {
  readonly store: ClusterStore
  readonly logger: Logger
}
