import { findProblems, withNamedProblem, type ProgramInfo, type ReplicaDirectory } from '@conclave/cluster'
import { formatEndpoint } from '@conclave/core'
import { waitsOf } from '../../connecting/live-jobs.ts'
import { describeMixedCode } from '../../terminal/describe-code.ts'
import { nameOfProgram, ownProgramsOf } from '../../terminal/describe-programs.ts'
import { stallsOf } from '../../terminal/describe-queue.ts'
import { electionName } from '../../terminal/describe-replica.ts'
import { areAllWorkersDrained } from '../../terminal/drain-waits.ts'
import { count, describeUnreachable } from '../../terminal/output.ts'
import { describeStoreProblem } from './describe-store.ts'
import { isServiceOnly, type ObservedStatus } from './live-status.ts'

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

const problem = (text: string): Concern => ({ kind: 'problem', text })
const warning = (text: string): Concern => ({ kind: 'warning', text })

export function verdictOf(status: ObservedStatus, directory: ReplicaDirectory): Verdict {
  const all = [
    ...ofPrograms(status, directory),
    ...ofNodes(status),
    ...ofHubsAndData(status),
    ...ofWork(status),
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
    if (workers.length > 0 || elections.length === 0)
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

function ofPrograms(status: ObservedStatus, { replicas }: ReplicaDirectory): readonly Concern[] {
  const { programs = [] } = status
  const reported = findProblems({ ...status, programs: programs.map(withNamedProblem) }).map(
    ({ name, message, isAdvisory }) => {
      const text = `${nameOfProgram({ name })}: ${message}`
      return isAdvisory ? warning(text) : problem(text)
    },
  )
  // An agent reports a shortfall only after a while, but the verdict must not call it healthy meanwhile.
  const shortfalls = ownProgramsOf(status)
    .filter(each => each.problem === undefined && each.ready + (each.waiting ?? 0) < each.desired)
    .map(each =>
      warning(
        `${nameOfProgram(each)}: ${each.desired - each.ready} of ${count(each.desired, 'replica')} not ready`,
      ),
    )
  const drained = ownProgramsOf(status)
    .filter(each => each.problem === undefined && isWhollyDrained(each, status))
    .map(each =>
      warning(`${nameOfProgram(each)}: nothing serves it, because its replicas or hosts are drained`),
    )
  const unready = replicas.flatMap(({ name, copy: { state, problem: reason } }) =>
    state === 'up' && reason !== undefined && !reported.some(({ text }) => text.includes(`${name} `))
      ? warning(`${name} is unready: ${reason}`)
      : [],
  )
  const unreachable = programs.flatMap(each =>
    each.unreachable === undefined ? [] : warning(each.unreachable),
  )
  return [...reported, ...shortfalls, ...drained, ...unready, ...unreachable]
}

/** Drained replicas do not count as desired, so such a program has no shortfall. */
function isWhollyDrained(
  { name, desired, isStopped }: ProgramInfo,
  { agents, drained }: ObservedStatus,
): boolean {
  if (desired > 0 || isStopped) return false
  const own = agents.filter(({ program = null }) => program === name)
  const isDrained = ({ host, copies = [] }: (typeof own)[number]): boolean =>
    drained.some(each => each.name === host) || copies.some(({ state }) => state === 'drained')
  return own.length > 0 && own.every(isDrained)
}

function ofNodes(status: ObservedStatus): readonly Concern[] {
  const { leader, standIn, workers, silent, reports } = status
  const isLeaderSilent = leader !== null && silent.includes(leader.nodeId)
  const failing = new Map(
    [...workers, ...reports].flatMap(({ nodeId, healthProblem }) =>
      healthProblem === undefined ? [] : [[nodeId, healthProblem]],
    ),
  )
  const mute = workers.filter(
    ({ nodeId, unreachable }) =>
      unreachable === undefined && nodeId !== leader?.nodeId && silent.includes(nodeId),
  )
  return [
    ...(leader === null && standIn === undefined && !isServiceOnly(status)
      ? [problem('no node leads the queues and jobs, so no task starts')]
      : []),
    // A silent leader may still run tasks itself.
    ...(areAllWorkersDrained(status) && !isLeaderSilent
      ? [warning('all workers are drained, so no task starts')]
      : []),
    ...(standIn === undefined
      ? []
      : [warning(`${standIn} stands in for ${leader?.nodeId ?? 'the leader'}, which does not answer`)]),
    ...(isLeaderSilent
      ? [
          warning(
            `this machine cannot reach ${leader.nodeId}, which leads the queues, at ${formatEndpoint(leader.endpoint)}`,
          ),
        ]
      : []),
    ...workers.flatMap(worker =>
      worker.unreachable === undefined ? [] : problem(describeUnreachable(worker)),
    ),
    ...mute.map(({ nodeId }) => warning(`${nodeId} does not answer this machine`)),
    ...[...failing].map(([nodeId, reason]) =>
      problem(`${nodeId} gets no tasks, because a health check fails: ${reason}`),
    ),
    ...status.mixedCode.map(mixed => warning(describeMixedCode(mixed))),
    ...(status.downgradeObstacles ?? []).map(obstacle =>
      problem(`a leader of 0.3.0 would serve no queue: ${obstacle}`),
    ),
    ...(status.versionProblems ?? []).map(problem),
  ]
}

/** The sections below the table have the details and the remedies. */
function ofHubsAndData({ hubs, store, damageTotals, singleCopies }: ObservedStatus): readonly Concern[] {
  const { members = [], survivesLoss } = hubs ?? {}
  return [
    ...members.flatMap(({ name, state, problems }) => {
      if (problems.length > 0) return problems.map(({ cause }) => problem(`hub ${name}: ${cause}`))
      return state === 'silent' || state === 'away' ? problem(`hub ${name} does not serve`) : []
    }),
    ...(survivesLoss === false && members.length > 1
      ? [problem('the cluster may not survive the loss of one more machine')]
      : []),
    ...(store?.problems ?? []).map(each => problem(`store: ${describeStoreProblem(each)}`)),
    ...(damageTotals === undefined
      ? []
      : [problem(`the stored data has ${count(damageTotals.records, 'damaged record')}`)]),
    ...(singleCopies === undefined ? [] : [warning('some large values have only one copy')]),
  ]
}

function ofWork({ queues, jobs }: ObservedStatus): readonly Concern[] {
  return [
    ...(queues === null ? [warning('no leader answers for the queues')] : []),
    ...(queues ?? []).flatMap(queue => [
      ...stallsOf(queue).map(reason => warning(`queue ${queue.name} waits: ${reason}`)),
      ...(queue.dead > 0 ? [warning(`queue ${queue.name} has ${count(queue.dead, 'dead letter')}`)] : []),
    ]),
    ...jobs.flatMap(job => waitsOf(job).map(reason => warning(`job ${job.id} waits: ${reason}`))),
  ]
}
