// What only programs of earlier releases need. See docs/reference/deprecated.md.

import type { Damage } from './base/znodes/damage.ts'
import { fieldsInText } from './base/znodes/old-damage.ts'
import { StoredJob as JobOnServers } from './jobs/job.ts'
import type { ClusterOptions } from './connect/options.ts'

/** @deprecated Use `ClusterOptions`. */
export interface ConnectionOptions extends ClusterOptions {}

/** @deprecated Use `Job`. */
export type StoredJob<Output> = JobOnServers<Output>

/** @deprecated Get jobs from `Cluster.submit` and `Cluster.job`. */
export const StoredJob = JobOnServers

/** @internal */
export function isUnreadable(damage: Damage): boolean {
  return fieldsInText(damage).isUnreadable === true
}
