import type { EntryRule } from './queue/contenders.ts'

/** The names of candidates before the sequence number, as in Apache Curator's `LeaderLatch`. */
const LATCH = 'latch-'

/** Marks a candidate that the previous leader named as its successor. This candidate outranks every priority. */
const NAMED = 'named-'

/** The name of a new candidate, between its GUID and its sequence number. */
export function candidateName(priority: number, process?: CandidateProcess): string {
  const label = process && `${process.pid}@${labelOf(process.host)}-`
  return `${label ?? ''}${priority === 0 ? '' : `p${priority}-`}${LATCH}`
}

/** Replaces each dash, because a dash in the host name could look like one of the other marks. */
function labelOf(host: string): string {
  return host.replaceAll('-', '~').replace(/[^\w.~]/g, '_')
}

/** Compares host names as far as a candidate's name preserves them. @internal */
export function isSameHost(first: string, second: string): boolean {
  return labelOf(first) === labelOf(second)
}

/** A candidate shows its process in its znode's name, because the data belongs to the user. */
export interface CandidateProcess {
  readonly host: string
  readonly pid: number
}

export function processOf(name: string): CandidateProcess | undefined {
  const [, pid, host] = /-(\d{1,10})@([\w.~]+)-/.exec(name) ?? []
  return host === undefined ? undefined : { host: host.replaceAll('~', '-'), pid: Number(pid) }
}

/** Recognises the candidates of this library, and those of Apache Curator's `LeaderLatch`. */
export function isCandidate(name: string): boolean {
  return /-latch--?\d+$/.test(name) && !isKeptPlace(name)
}

/** Conclave itself elects the leader of each cluster, and the watcher of each shared service list. */
export function isInternalElection(path: string): boolean {
  return /^\/conclave\/[^/]+\/|\.lists\/[^/]+$/.test(path)
}

/** Whether the previous leader has handed over to the candidate with this znode. @internal */
export function wasNamed(path: string): boolean {
  return path.includes(`-${NAMED}`, path.lastIndexOf('/'))
}

function priorityOf(name: string): number {
  if (wasNamed(name)) return Infinity
  return Number(/-p(\d+)-latch-/.exec(name)?.[1] ?? 0)
}

/** The candidate that leads after the first one: the oldest of those with the highest priority. @internal */
export function successorAmong(waiting: readonly string[]): string | undefined {
  const highest = Math.max(...waiting.map(priorityOf))
  return waiting.find(name => priorityOf(name) === highest)
}

function guidOf(name: string): string {
  return name.slice(0, name.lastIndexOf(LATCH)).replace(/-(?:p\d+-|named-)?$/, '')
}

function sequenceTextOf(name: string): string {
  return name.slice(name.lastIndexOf(LATCH) + LATCH.length)
}

/** The name of a znode that keeps the place of the leader `from` for the candidate `to`. */
export function keptPlace(from: string, to: string): string {
  return `kept-for${guidOf(to)}-${LATCH}${sequenceTextOf(from)}`
}

/** Whether a child keeps a place for a candidate, and is not a candidate itself. */
export function isKeptPlace(name: string): boolean {
  return name.startsWith('kept-for')
}

/**
 * The first candidate leads. If a candidate with a higher priority waits, the first candidate queues again at the end.
 * A candidate that the last leader has named moves to the place of that leader.
 */
export function electionRule(watch: 'predecessor' | 'all'): EntryRule {
  return (candidates, place) => {
    const first = candidates[0]!
    const own = candidates[place]!
    if (first === keptPlace(first, own)) {
      return { kept: first, name: `${guidOf(own)}-${NAMED}${LATCH}${sequenceTextOf(first)}` }
    }
    if (place === 0) return candidates.some(each => priorityOf(each) > priorityOf(own)) ? 'rejoin' : 'enter'
    return watch === 'all' ? 'wait' : { behind: candidates[place - 1]! }
  }
}
