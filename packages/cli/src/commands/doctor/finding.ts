import type { Problem, ReplicaDirectory } from '@conclave/cluster'

/** A problem, where it is, and what to do about it. */
export interface Finding {
  /** The kind of problem, for programs. */
  readonly check:
    | 'reachability'
    | 'quorum'
    | 'latency'
    | 'disk'
    | 'files'
    | 'version'
    | 'certificate'
    | 'session'
    | 'clock'
    | 'chroot'
    | 'orphan'
    | 'herd'
    | 'size'
    | 'sequence'
    | 'acl'
    | 'damage'
    | 'store'
    | 'registry'
    | 'hub'
    | 'program'
    | 'service'
    | 'cluster'
  /** A server, a hub, a worker, a program, a service, or the path of a znode. */
  readonly where: string
  readonly problem: string
  readonly advice: string
  /** Only for a problem that `status` and the gateway show too, under the same kind. */
  readonly kind?: Problem['kind']
  readonly severity?: Problem['severity']
}

/** Names the replicas in a finding. The advice keeps the IDs, because its commands need them. */
export function nameFinding(finding: Finding, directory: ReplicaDirectory | undefined): Finding {
  if (directory === undefined) return finding
  const { check, where, problem } = finding
  return {
    ...finding,
    where: check === 'reachability' ? directory.nameOf(where) : where,
    problem: directory.inText(problem),
  }
}

/** Formats a number with thousands separators: `1,234`. */
export function formatNumber(value: number): string {
  return value.toLocaleString('en')
}

/** Formats a duration in seconds: `1.5 s`. */
export function seconds(durationMs: number): string {
  return `${Number((durationMs / 1_000).toFixed(1))} s`
}
