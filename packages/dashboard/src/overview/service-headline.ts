import type { ClusterView, Election } from '@conclave/gateway'
import { count, duration, number } from '../frame/format.ts'
import { candidateName, electionName, namesOf, type Names } from '../live/names.ts'

/** The headline mentions a failover for this long. */
const NEWS_MS = 60_000
const MAX_NAMED = 2

export interface ServiceHeadline {
  readonly title: string
  /** The URL of the stable port, if exactly one program runs. */
  readonly address?: string | undefined
  readonly more: string
}

/** Describes the user's programs, or without agents the user's elections. Returns `undefined` if there are neither. */
export function serviceHeadlineOf(
  view: Pick<ClusterView, 'atMs' | 'programs' | 'elections' | 'replicaNames'>,
): ServiceHeadline | undefined {
  const programs = (view.programs ?? []).filter(({ isPlainNodes }) => !isPlainNodes)
  const elections = (view.elections ?? []).filter(({ candidates }) => candidates > 0)
  const leaders = elections
    .slice(0, MAX_NAMED)
    .map(election => describeLeader(election, view.atMs, namesOf(view)))
  if (programs.length === 0) {
    if (elections.length === 0) return undefined
    const leaderless = elections.filter(({ leader }) => leader === null)
    const named = (leaderless.length > 0 ? leaderless : elections).map(({ path }) => electionName(path))
    const subject = `${subjectOf(named, 'election')} ${named.length === 1 ? 'has' : 'have'}`
    return {
      title: `${subject} ${leaderless.length > 0 ? 'no leader' : 'a leader'}`,
      more: leaders.join(' '),
    }
  }
  const serving = programs.filter(({ ready }) => ready > 0)
  const named = (serving.length > 0 ? serving : programs).map(({ name }) => name ?? 'Your program')
  return {
    title: `${subjectOf(named, 'program')} ${named.length === 1 ? 'is' : 'are'} ${serving.length > 0 ? 'up' : 'stopped'}`,
    address: serving.length === 1 ? serving[0]!.addresses?.[0] : undefined,
    more: [readinessOf(programs), ...leaders].join(' '),
  }
}

export function readinessOf(programs: Readonly<NonNullable<ClusterView['programs']>>): string {
  const sum = (field: 'ready' | 'desired'): string =>
    number(programs.reduce((total, each) => total + each[field], 0))
  return `Replicas ready: ${sum('ready')} of ${sum('desired')}.`
}

function subjectOf(names: readonly string[], noun: string): string {
  return names.length <= MAX_NAMED ? names.join(' and ') : count(names.length, noun)
}

function describeLeader({ path, leader, terms }: Election, nowMs: number, names: Names): string {
  if (leader === null) return `${electionName(path)} is electing a leader.`
  const office = `${candidateName(leader, names)} leads ${electionName(path)}`
  const [term, previous] = [terms.at(-1), terms.at(-2)]
  if (term === undefined || term.tookOverInMs === null || nowMs - term.fromMs > NEWS_MS) return `${office}.`
  // A token with the scope `figures` gets no ids.
  const from = previous?.id === undefined ? '' : ` from ${names.full(previous.id)}`
  return `${office}, and took over${from} in ${duration(term.tookOverInMs)}.`
}
