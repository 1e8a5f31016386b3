import type { ReplicaView } from './replica-machine.ts'
import type { TableView } from './replica-table.ts'

/** The replicas on these ports get requests only while all others are full. @internal */
export interface Restriction {
  readonly ports: readonly number[]
  /** While they await a verdict, they together also get this many requests. */
  readonly samplesPerSecond: number
}

/** Restricts rejected replicas and suspects, unless no other replica is routed. */
export function restrictionOf(routed: readonly ReplicaView[], table: TableView): Restriction | undefined {
  const { suspect, samplesPerSecond = 0 } = table.trust
  const distrusted = routed.filter(
    replica => table.isRejected(replica) || (suspect !== undefined && replica.release === suspect),
  )
  if (distrusted.length === 0 || distrusted.length === routed.length) return undefined
  return { ports: distrusted.map(({ endpoint }) => endpoint!.port), samplesPerSecond }
}
