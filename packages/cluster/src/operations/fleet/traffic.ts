// Sums up the traffic that the agents of one program have reported.

import {
  describeShare,
  describeSource,
  NO_OUTCOMES,
  percentileOf,
  REQUESTS,
  sumLatencies,
  sumTallies,
  TRAFFIC_WINDOW_MS,
  type HostTraffic,
  type Tallies,
} from '@conclave/supervisor'
import type { ListedAgent } from './shares.ts'

/** The requests that have passed a program's stable ports in the last 20 seconds. Agents update it every 10 seconds. */
export interface ProgramTraffic {
  readonly requestsPerSecond: number
  /** The share of responses with a 5xx status, from 0 to 1. Absent without requests, as are the latencies. */
  readonly errorRatio?: number | undefined
  /** The time until the response begins, accurate to about 10 %. */
  readonly medianMs?: number | undefined
  readonly p99Ms?: number | undefined
}

export const MIN_RECENT_FAILURES = 10

/** Returns `undefined` until a stable port has had a request. */
export function trafficOf(agents: readonly ListedAgent[]): ProgramTraffic | undefined {
  const hosts = agents.flatMap(({ reports }) => (reports?.traffic?.hasRequests ? reports.traffic : []))
  if (hosts.length === 0) return undefined
  const { count, failures } = sumTallies(hosts.map(({ tallies }) => tallies))[REQUESTS] ?? NO_OUTCOMES
  if (count === 0) return { requestsPerSecond: 0 }
  const rates = hosts.map(({ tallies, spanMs }) => (1_000 * (tallies[REQUESTS]?.count ?? 0)) / spanMs)
  const latencies = sumLatencies(hosts.map(host => host.latencies))
  return {
    requestsPerSecond: Number(rates.reduce((sum, rate) => sum + rate).toFixed(2)),
    errorRatio: Number((failures / count).toPrecision(3)),
    medianMs: percentileOf(latencies, 0.5),
    p99Ms: percentileOf(latencies, 0.99),
  }
}

/** Describes requests or tasks that mostly fail, on all hosts together or on one. */
export function trafficWarningOf(agents: readonly ListedAgent[]): string | undefined {
  const hosts = agents.flatMap(({ host, reports }) => (reports?.traffic ? { host, ...reports.traffic } : []))
  const overall = describeFailures(sumTallies(hosts.map(({ tallies }) => tallies)))
  const failing = hosts.find(({ tallies }) => describeFailures(tallies) !== undefined)
  return (
    overall ?? describeStall(hosts) ?? (failing && `on ${failing.host}, ${describeFailures(failing.tallies)}`)
  )
}

function describeFailures(tallies: Tallies): string | undefined {
  const [source, tally] =
    Object.entries(tallies).find(
      ([, { count, failures }]) => failures >= MIN_RECENT_FAILURES && failures > count / 2,
    ) ?? []
  return (
    tally &&
    `${describeShare(tally)} of the ${describeSource(source!)} have failed in the last ${TRAFFIC_WINDOW_MS / 1_000} s`
  )
}

/** A stalled queue has few first attempts. Its task may also succeed on another host, so this compares the times of all hosts. */
function describeStall(hosts: readonly HostTraffic[]): string | undefined {
  const [source] =
    hosts
      .flatMap(({ failedAgainAtMs }) => Object.entries(failedAgainAtMs))
      .find(([each, atMs]) =>
        hosts.every(({ succeededAtMs }) => !(succeededAtMs[each]! > atMs - TRAFFIC_WINDOW_MS)),
      ) ?? []
  return source && `${describeSource(source)} keep failing, and none succeeds`
}
