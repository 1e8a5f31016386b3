import type { ReplicaView } from './replica-machine.ts'
import type { TableView } from './replica-table.ts'

/** The replicas on these ports get requests only while all others are full. @internal */
export interface Restriction {
  readonly ports: readonly number[]
  /** They await a verdict, so together they also get one request in each `SAMPLE_INTERVAL_MS`. */
  readonly needsSamples: boolean
}

/** The rule for bursts counts seconds, so more requests would hardly speed up its verdict. */
export const SAMPLE_INTERVAL_MS = 1_000

/** Restricts rejected replicas and suspects, unless no other replica is routed. */
export function restrictionOf(routed: readonly ReplicaView[], table: TableView): Restriction | undefined {
  const { suspect, rollbackTo } = table.trust
  const distrusted = routed.filter(
    replica => table.isRejected(replica) || (suspect !== undefined && replica.release === suspect),
  )
  if (distrusted.length === 0 || distrusted.length === routed.length) return undefined
  return { ports: distrusted.map(({ endpoint }) => endpoint!.port), needsSamples: rollbackTo === undefined }
}
