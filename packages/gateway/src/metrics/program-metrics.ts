import { UNNAMED, type Program } from '../contract/programs.ts'
import { boundedLabel } from './bounded-label.ts'
import type { Metric, Sample } from './exposition.ts'
import { counter, gauge, sumBy } from './samples.ts'

const MAX_PROGRAMS = 100

export function programMetrics(programs: readonly Program[] = []): readonly Metric[] {
  const rows = programs.map(each => ({
    ...each,
    name: each.name ?? UNNAMED,
    failing: Number(each.problem !== undefined),
    releases: each.releases?.length,
    stopped: Number(each.isStopped === true),
    restarting: Number(each.rollout !== undefined),
    mostlyFailing: Number(each.warning !== undefined),
    requestsPerSecond: each.traffic?.requestsPerSecond,
    shed: each.traffic && (each.traffic.shedPerSecond ?? 0),
    unanswered: each.traffic && (each.traffic.unansweredPerSecond ?? 0),
  }))
  const labelOf = boundedLabel(
    rows.map(({ name }) => name),
    MAX_PROGRAMS,
  )
  const each = (
    field:
      | 'desired'
      | 'ready'
      | 'failing'
      | 'releases'
      | 'restarting'
      | 'stopped'
      | 'restarts'
      | 'failures'
      | 'memoryBytes'
      | 'cpu'
      | 'mostlyFailing'
      | 'requestsPerSecond'
      | 'shed'
      | 'unanswered',
  ): Sample[] =>
    sumBy(
      rows.filter(row => row[field] !== undefined),
      row => [{ program: labelOf(row.name) }, row[field]!],
    )
  // Ratios and percentiles cannot be added, so the programs beyond the limit have none.
  const ofTraffic = (
    field: 'errorRatio' | 'failureRatio' | 'medianMs' | 'p99Ms',
    divisor: number,
  ): Sample[] =>
    rows.flatMap(({ name, traffic }): Sample[] =>
      traffic?.[field] === undefined || labelOf(name) !== name
        ? []
        : [[{ program: name }, traffic[field] / divisor]],
    )
  return [
    gauge('conclave_program_desired_copies', 'Replicas that should run.', each('desired')),
    gauge('conclave_program_ready_copies', 'Replicas that are up and healthy.', each('ready')),
    gauge(
      'conclave_program_failing',
      '1 during a crash loop, a lasting shortfall or mixed releases.',
      each('failing'),
    ),
    gauge('conclave_program_releases', 'Different releases that its replicas run.', each('releases')),
    gauge('conclave_program_restarting', '1 during a restart or a rollback.', each('restarting')),
    gauge('conclave_program_stopped', '1 while an operator has stopped it.', each('stopped')),
    counter(
      'conclave_program_restarts_total',
      'Replicas that were replaced, for any reason.',
      each('restarts'),
    ),
    counter('conclave_program_failures_total', 'Replicas that have failed.', each('failures')),
    gauge('conclave_program_memory_bytes', 'Resident memory of all replicas.', each('memoryBytes')),
    gauge('conclave_program_cpu_cores', 'CPU time of all replicas per second.', each('cpu')),
    gauge(
      'conclave_program_request_rate',
      'Requests per second at its stable ports.',
      each('requestsPerSecond'),
    ),
    gauge(
      'conclave_program_error_ratio',
      'The share of responses with a 5xx status.',
      ofTraffic('errorRatio', 1),
    ),
    gauge('conclave_program_shed_rate', 'Requests per second that its full ports refuse.', each('shed')),
    gauge(
      'conclave_program_unanswered_rate',
      'Requests per second that wait too long for a response.',
      each('unanswered'),
    ),
    gauge(
      'conclave_program_failure_ratio',
      'The share of requests that get a 5xx, are shed or stay unanswered.',
      ofTraffic('failureRatio', 1),
    ),
    gauge(
      'conclave_program_latency_median_seconds',
      'The median time until a response begins.',
      ofTraffic('medianMs', 1_000),
    ),
    gauge(
      'conclave_program_latency_p99_seconds',
      'The 99th percentile of that time.',
      ofTraffic('p99Ms', 1_000),
    ),
    gauge(
      'conclave_program_mostly_failing',
      '1 while most of its requests or tasks fail.',
      each('mostlyFailing'),
    ),
  ]
}
