// Sums up the traffic that the agents of one program have reported.

import {
  describeShare,
  describeSource,
  NO_OUTCOMES,
  percentileOf,
  REQUESTS,
  sumLatencies,
  sumRequests,
  sumTallies,
  TRAFFIC_WINDOW_MS,
  type HostTraffic,
  type RequestTally,
  type Tallies,
} from '@conclave/supervisor'
import type { ListedAgent } from './shares.ts'

/** The requests that have passed a program's stable ports in the last 20 seconds. Agents update it every 10 seconds. */
export interface ProgramTraffic {
  /** The requests that a replica has answered or broken off. */
  readonly requestsPerSecond: number
  /** The share of responses with a 5xx status, from 0 to 1. Absent without requests, as are the latencies. */
  readonly errorRatio?: number | undefined
  /** The time until the response begins, accurate to about 10 %. */
  readonly medianMs?: number | undefined
  readonly p99Ms?: number | undefined
  /** The share of all requests that got a 5xx, were shed or stayed unanswered. Absent without requests, as are the next two. */
  readonly failureRatio?: number | undefined
  /** The requests that a port has refused with 503, because all its replicas were full. */
  readonly shedPerSecond?: number | undefined
  /** The requests that have waited too long for the start of a response. */
  readonly unansweredPerSecond?: number | undefined
}

export const MIN_RECENT_FAILURES = 10

/** Returns `undefined` until a stable port has had a request. */
export function trafficOf(agents: readonly ListedAgent[]): ProgramTraffic | undefined {
  const hosts = agents.flatMap(({ reports }) => (reports?.traffic?.hasRequests ? reports.traffic : []))
  if (hosts.length === 0) return undefined
  const { count, failures } = sumTallies(hosts.map(({ tallies }) => tallies))[REQUESTS] ?? NO_OUTCOMES
  const all = sumRequests(hosts.map(requestsOf))
  const latencies = sumLatencies(hosts.map(host => host.latencies))
  const rateOf = (countOf: (host: HostTraffic) => number): number =>
    Number(hosts.reduce((sum, host) => sum + (1_000 * countOf(host)) / host.spanMs, 0).toFixed(2))
  return {
    requestsPerSecond: rateOf(({ tallies }) => tallies[REQUESTS]?.count ?? 0),
    ...(count > 0 && {
      errorRatio: Number((failures / count).toPrecision(3)),
      medianMs: percentileOf(latencies, 0.5),
      p99Ms: percentileOf(latencies, 0.99),
    }),
    ...(all.count > 0 && {
      failureRatio: Number((all.failures / all.count).toPrecision(3)),
      shedPerSecond: rateOf(host => requestsOf(host).shed),
      unansweredPerSecond: rateOf(host => requestsOf(host).unanswered),
    }),
  }
}

/** A host without requests sends no tally of them. */
function requestsOf({ requests, tallies }: HostTraffic): RequestTally {
  return requests ?? { ...(tallies[REQUESTS] ?? NO_OUTCOMES), shed: 0, unanswered: 0 }
}

/** Describes requests or tasks that mostly fail, on all hosts together or on one. */
export function trafficWarningOf(agents: readonly ListedAgent[]): string | undefined {
  const hosts = agents.flatMap(({ host, reports: { traffic } }) =>
    traffic ? { host, ...traffic, tallies: { ...traffic.tallies, [REQUESTS]: requestsOf(traffic) } } : [],
  )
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
