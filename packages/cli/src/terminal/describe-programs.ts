import type {
  AgentInfo,
  BakeInfo,
  ClusterStatus,
  Problem,
  ProgramInfo,
  ProgramTraffic,
} from '@conclave/cluster'
import { replicaName } from '@conclave/core'
import { count, duration } from '@conclave/host/base/wording'
import { paint, shown, type Shown } from './shown.ts'
import { formatTable, type Column } from './table.ts'

const COLUMNS: readonly Column<ProgramInfo>[] = [
  { title: 'PROGRAM', text: nameOfProgram },
  {
    title: 'READY',
    isNumber: true,
    text: ({ ready, desired, isStopped }) => (isStopped ? 'stopped' : `${ready}/${desired}`),
    tone: ({ problem }) => (problem === undefined ? undefined : 'bad'),
  },
  { title: 'RESTARTS', isNumber: true, text: ({ restarts }) => String(restarts) },
  { title: 'CPU', isNumber: true, text: cpuOf },
  { title: 'MEMORY', isNumber: true, text: memoryOf },
  { title: 'RELEASE', text: releaseOf },
]

const TRAFFIC_COLUMNS: readonly Column<ProgramInfo>[] = [
  { title: 'PROGRAM', text: nameOfProgram },
  { title: 'REQUESTS/S', isNumber: true, text: ({ traffic }) => rate(traffic!.requestsPerSecond) },
  { title: '5XX', isNumber: true, text: ({ traffic }) => percent(traffic!.errorRatio) },
  { title: 'MEDIAN', isNumber: true, text: ({ traffic }) => latency(traffic!.medianMs) },
  { title: 'P99', isNumber: true, text: ({ traffic }) => latency(traffic!.p99Ms) },
]

/** `top` shows these only while requests fail without a response. */
const LOSS_COLUMNS: readonly Column<ProgramInfo>[] = [
  { title: 'FAILED', isNumber: true, text: ({ traffic }) => percent(traffic!.failureRatio) },
  { title: 'SHED/S', isNumber: true, text: ({ traffic }) => rate(traffic!.shedPerSecond) },
  { title: 'UNANSWERED/S', isNumber: true, text: ({ traffic }) => rate(traffic!.unansweredPerSecond) },
]

export function nameOfProgram({ name }: Pick<ProgramInfo, 'name'>): string {
  return name ?? '(unnamed)'
}

/** Names the processes of these agents. Only the unnamed agents of task modules run nodes. */
export function nounFor(agents: readonly AgentInfo[]): 'node' | 'replica' {
  return agents.some(({ program, runsService }) => program !== undefined || runsService) ? 'replica' : 'node'
}

/** Leaves out healthy unnamed nodes of task modules, which the list of nodes already shows. */
export function ownProgramsOf({
  programs = [],
  agents,
}: Pick<ClusterStatus, 'programs' | 'agents'>): readonly ProgramInfo[] {
  const hasService = agents.some(({ program, runsService }) => program === undefined && runsService)
  return programs.filter(
    ({ name, problem, warning }) => name !== null || hasService || (problem ?? warning) !== undefined,
  )
}

/** The lines for `status`. */
export function describePrograms(
  programs: readonly ProgramInfo[],
  problems: readonly Problem[],
): readonly (Shown | string)[] {
  return programs.flatMap(program => {
    const { name, target, ready, desired, restarts, cpu } = program
    const parts = [
      `program  ${nameOfProgram(program)}`,
      program.isStopped ? 'stopped' : `${ready} of ${desired} ready`,
      ...(program.waiting === undefined ? [] : [`${program.waiting} waiting for restart_delay`]),
      count(restarts, 'restart'),
      ...(cpu === undefined ? [] : [memoryOf(program), `${cpuOf(program)} CPU`]),
      ...(name === null || target === null
        ? []
        : [`target ${[...new Set([target.min, target.max])].join(' to ')}`]),
      ...(program.releases === undefined ? [] : [`release ${releaseOf(program)}`]),
    ]
    const traffic = program.traffic === undefined ? [] : [`    ${describeTraffic(program.traffic)}`]
    return [parts.join('  '), ...traffic, ...notesOf(program, problems, '    ')]
  })
}

/** The lines for `top`. Without a `terminalWidth`, they are for a pipe. */
export function programTable(
  programs: readonly ProgramInfo[],
  problems: readonly Problem[],
  terminalWidth?: number,
): readonly Shown[] {
  const maxWidth = terminalWidth ?? Infinity
  const served = programs.filter(({ traffic }) => traffic !== undefined)
  const columns = [
    ...TRAFFIC_COLUMNS,
    ...(served.some(({ traffic }) => hasLosses(traffic!)) ? LOSS_COLUMNS : []),
  ]
  return [
    formatTable(COLUMNS, programs, { maxWidth }),
    ...(served.length === 0 ? [] : [shown`\n${formatTable(columns, served, { maxWidth })}`]),
    ...programs.flatMap(each =>
      notesOf(each, problems, `${nameOfProgram(each)}: `, terminalWidth !== undefined),
    ),
  ]
}

/** The progress of the program's restart, and its mixed releases. */
export function describeDeployment({ rollout, bake, releases = [] }: ProgramInfo): readonly string[] {
  const progress =
    rollout &&
    `restart ${rollout.restartId.slice(0, 8)} has ${rollout.phase === 'rollingBack' ? 'rolled back' : 'replaced'} ${rollout.replaced} of ${rollout.total}`
  return [
    ...(progress === undefined ? [] : [progress]),
    ...(bake === undefined ? [] : [describeBake(bake)]),
    ...(releases.length > 1 ? releases : []).map(
      ({ replicas, hosts, label }) => `${label}  ${count(replicas, 'replica')} on ${hosts.join(', ')}`,
    ),
  ]
}

/** The program's problems, its deployment, and each replica that is unready or on trial. A pipe gets the replicas' numbers. */
function notesOf(
  program: ProgramInfo,
  problems: readonly Problem[],
  prefix: string,
  usesNames: boolean = false,
): readonly Shown[] {
  const { name, notReady = [] } = program
  return [
    ...problems
      .filter(each => each.scope === 'program' && each.name === name)
      .map(({ message, isAdvisory }) =>
        isAdvisory ? paint(`${prefix}warning: ${message}`, 'warning') : paint(prefix + message, 'bad'),
      ),
    ...describeDeployment(program).map(line => paint(prefix + line, 'news')),
    ...notReady.map(({ host, place, condition, problem: reason }) =>
      paint(
        `${prefix}${replicaName(usesNames ? name : null, place, host)}  ${condition}${reason === undefined ? '' : `: ${reason}`}`,
        condition === 'unready' ? 'warning' : 'news',
      ),
    ),
  ]
}

function describeBake({ endsAtMs, message }: BakeInfo): string {
  const left = endsAtMs === undefined ? '' : `, ${duration(Math.max(0, endsAtMs - Date.now()))} left`
  return `baking${left}: ${message}`
}

export function describeTraffic(traffic: ProgramTraffic): string {
  const { errorRatio, medianMs, p99Ms, failureRatio, shedPerSecond, unansweredPerSecond } = traffic
  const details =
    errorRatio === undefined
      ? ''
      : `  ${percent(errorRatio)} 5xx  median ${latency(medianMs)}  p99 ${latency(p99Ms)}`
  const losses = hasLosses(traffic)
    ? `  ${percent(failureRatio)} failed  ${rate(shedPerSecond)} shed/s  ${rate(unansweredPerSecond)} unanswered/s`
    : ''
  return `${rate(traffic.requestsPerSecond)} requests/s${losses}${details}`
}

function hasLosses({ shedPerSecond = 0, unansweredPerSecond = 0 }: ProgramTraffic): boolean {
  return shedPerSecond + unansweredPerSecond > 0
}

function rate(perSecond: number = 0): string {
  return perSecond.toLocaleString('en', { maximumFractionDigits: perSecond < 10 ? 2 : 0 })
}

function percent(ratio: number | undefined): string {
  return ratio === undefined ? '' : `${(100 * ratio).toLocaleString('en', { maximumSignificantDigits: 3 })} %`
}

function latency(ms: number | undefined): string {
  if (ms === undefined) return ''
  return ms < 1_000 ? `${ms} ms` : `${ms / 1_000} s`
}

function releaseOf({ releases: [first, second] = [] }: ProgramInfo): string {
  if (first === undefined) return ''
  return second === undefined ? first.label : 'mixed'
}

function cpuOf({ cpu }: ProgramInfo): string {
  return cpu === undefined ? '' : `${Math.round(cpu * 100)} %`
}

function memoryOf({ memoryBytes }: ProgramInfo): string {
  return memoryBytes === undefined ? '' : `${Math.round(memoryBytes / 2 ** 20)} MB`
}
