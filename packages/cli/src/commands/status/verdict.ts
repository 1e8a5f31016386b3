import { findProblems, type Problem, type ReplicaDirectory } from '@conclave/cluster'
import { count } from '@conclave/host/base/wording'
import { nameOfProgram, ownProgramsOf } from '../../terminal/describe-programs.ts'
import { electionName } from '../../terminal/describe-replica.ts'
import { factsOf } from '../../diagnosis/facts.ts'
import { taskWorkersOf, type ObservedStatus } from '../../diagnosis/live-status.ts'

/** Something that needs attention. A warning may be intended, or may pass by itself. */
export interface Concern {
  readonly kind: 'problem' | 'warning'
  readonly text: string
}

export interface Verdict {
  readonly tone: 'good' | 'warning' | 'bad'
  /** `Healthy`, or the numbers of problems and warnings. */
  readonly title: string
  /** What runs. */
  readonly summary: string
  /** The problems first. */
  readonly concerns: readonly Concern[]
}

export function concernOf({ scope, name, severity, isAdvisory, message }: Problem): Concern {
  const kind = isAdvisory === true && severity !== 'critical' ? 'warning' : 'problem'
  if (scope === 'program' || scope === 'service')
    return { kind, text: `${nameOfProgram({ name })}: ${message}` }
  // The other messages name their subject.
  const hasPrefix = ['hub', 'server', 'store', 'record'].includes(scope)
  return { kind, text: hasPrefix ? `${scope} ${name}: ${message}` : message }
}

export function verdictOf(status: ObservedStatus, directory: ReplicaDirectory): Verdict {
  const all = [
    ...findProblems(factsOf(status, true)).map(concernOf),
    ...(status.notChecked ?? []).map((what): Concern => ({
      kind: 'warning',
      text: `could not check ${what}`,
    })),
  ].map(({ kind, text }) => ({ kind, text: directory.inText(text) }))
  const problems = all.filter(({ kind }) => kind === 'problem')
  const warnings = all.filter(({ kind }) => kind === 'warning')
  const counts = [problems, warnings].flatMap(({ length, 0: first }) =>
    first ? count(length, first.kind) : [],
  )
  return {
    tone: problems.length > 0 ? 'bad' : warnings.length > 0 ? 'warning' : 'good',
    title: counts.join(', ') || 'Healthy',
    summary: summaryOf(status),
    concerns: [...problems, ...warnings],
  }
}

function summaryOf(status: ObservedStatus): string {
  const programs = ownProgramsOf(status)
  const [first] = programs
  if (first === undefined) {
    const { candidates, workers, elections = [] } = status
    const nodes = new Set([...candidates, ...workers.map(({ nodeId }) => nodeId)]).size
    if (taskWorkersOf(status).length > 0 || elections.length === 0)
      return `cluster ${status.cluster} has ${count(nodes, 'node')}`
    const led = elections.filter(({ leader }) => leader !== null).length
    if (elections.length > 1) return `${led} of ${elections.length} elections have a leader`
    return `${electionName(elections[0]!.path)} has ${led === 0 ? 'no' : 'a'} leader`
  }
  const sum = (field: 'ready' | 'desired'): number => programs.reduce((total, each) => total + each[field], 0)
  const readiness = `${sum('ready')} of ${count(sum('desired'), 'replica')} ready`
  if (programs.length > 1) return `${programs.length} programs have ${readiness}`
  const name = first.name ?? 'your program'
  return first.isStopped ? `${name} is stopped` : `${name} has ${readiness}`
}
