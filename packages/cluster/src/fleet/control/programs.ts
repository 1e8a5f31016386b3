import { definedOf, formatEndpoint, UsageError } from '@conclave/core'
import type { ProgramHealth, RolloutInfo } from '../records/agent-record.ts'
import type { FleetSettings, FleetTarget } from '../records/fleet-records.ts'
import type { ProgramRecord } from '../records/program-records.ts'
import { bakeOf, rolloutOf, runningReleases, type BakeInfo, type RunningRelease } from './releases.ts'
import { replicaConditionOf } from './replica-condition.ts'
import type { ListedAgent } from './shares.ts'
import { trafficOf, trafficWarningOf, type ProgramTraffic } from './traffic.ts'

/** A program that agents keep alive, summed over all hosts. */
export interface ProgramInfo extends ProgramHealth {
  /** `null` stands for all agents without a name. */
  readonly name: string | null
  /** `null`: each agent keeps its own number of replicas. */
  readonly target: FleetTarget | null
  /** An operator has stopped it on all hosts, with `conclave stop`. It keeps its target. */
  readonly isStopped?: boolean | undefined
  /** The queues that a named target autoscales on. Absent until a replica has offered to run tasks. */
  readonly queues?: readonly string[] | undefined
  /** Up to 20 replicas that are up but do not count as ready, the unready ones first. Absent if there are none. */
  readonly notReady?:
    | readonly {
        readonly host: string
        readonly place: number
        readonly condition: 'unready' | 'trial'
        readonly problem?: string | undefined
      }[]
    | undefined
  /** Up to 20 releases that its replicas run, the most common first. Absent if there are none, and for nodes of task modules. */
  readonly releases?: readonly RunningRelease[] | undefined
  /** The progress of a restart or a rollback on all hosts. */
  readonly rollout?: RolloutInfo | undefined
  /** Present during a restart with `bakeMs`. */
  readonly bake?: BakeInfo | undefined
  /** Absent until a stable port has had a request. */
  readonly traffic?: ProgramTraffic | undefined
  /** Describes requests or tasks that mostly fail. It is no `problem`, because some programs fail on purpose. */
  readonly warning?: string | undefined
  /** The URLs of up to 20 stable ports. Absent if there are none. */
  readonly addresses?: readonly string[] | undefined
  /** Like `problem`, but for up to 20 hosts instead of the first. Absent unless several hosts have a problem. */
  readonly allProblems?: string | undefined
}

type Problems = Pick<ProgramInfo, 'problem' | 'allProblems'>

const MAX_NOT_READY = 20
const MAX_RELEASES = 20
const MAX_ADDRESSES = 20
/** `allProblems` quotes the problems of this many hosts, and only names the further hosts. */
const MAX_QUOTED_HOSTS = 3
const MAX_NAMED_HOSTS = 20

/** Lists each program that has an agent or a target, the unnamed program first. */
export function programsOf(
  agents: readonly ListedAgent[],
  settings: FleetSettings,
  records: ReadonlyMap<string, ProgramRecord>,
  isStopped: (name: string) => boolean = () => false,
): ProgramInfo[] {
  const names = [...new Set([...namesOf(agents), ...records.keys()])].sort()
  return [null, ...names].flatMap(name => {
    const own = agents.filter(({ program = null }) => program === name)
    const record = name === null ? undefined : records.get(name)
    const target = name === null ? settings.target : (record?.target ?? null)
    if (own.length === 0 && target === null) return []
    const total = totalOf(own, target?.min ?? 0, settings.drained)
    const notReady = notReadyOf(own)
    const releases = runningReleases(own.filter(({ runsService }) => runsService)).slice(0, MAX_RELEASES)
    const rollout = rolloutOf(own, total.desired)
    const addresses = addressesOf(own)
    return {
      name,
      target,
      queues: record?.serves?.queues,
      ...total,
      ...(total.problem === undefined && outageOf(total, own)),
      ...(addresses.length > 0 && { addresses }),
      ...(notReady.length > 0 && { notReady }),
      ...(releases.length > 0 && { releases }),
      ...definedOf({
        rollout,
        bake: rollout && bakeOf(own, rollout),
        traffic: trafficOf(own),
        warning: trafficWarningOf(own),
      }),
      ...(name !== null && isStopped(name) && stoppedState(own)),
    }
  })
}

function stoppedState(agents: readonly ListedAgent[]): Partial<ProgramInfo> {
  return {
    isStopped: true,
    desired: 0,
    addresses: undefined,
    allProblems: undefined,
    traffic: undefined,
    warning: undefined,
    // The agents sample the usage only every few seconds.
    ...(agents.every(({ copies }) => copies.every(({ pid }) => pid === undefined)) && {
      memoryBytes: undefined,
      cpu: undefined,
    }),
    problem: undefined,
  }
}

/** Throws `UsageError` if a command without a name would reach no agent, although there are agents. */
export function demandUnnamed(verb: 'scale' | 'restart', agents: readonly ListedAgent[]): void {
  if (agents.length > 0 && agents.every(({ program }) => program !== undefined))
    throw new UsageError(
      `name the program to ${verb}, with --name or the option \`name\`: ${namesOf(agents).join(', ')}`,
    )
}

export function namesOf(agents: readonly ListedAgent[]): string[] {
  return [...new Set(agents.flatMap(({ program }) => program ?? []))].sort()
}

function notReadyOf(agents: readonly ListedAgent[]): NonNullable<ProgramInfo['notReady']> {
  const each = (condition: 'unready' | 'trial'): NonNullable<ProgramInfo['notReady']> =>
    agents.flatMap(({ host, copies }) =>
      copies
        .filter(copy => replicaConditionOf(copy) === condition)
        .map(({ place, problem }) => ({ host, place, condition, problem })),
    )
  return [...each('unready'), ...each('trial')].slice(0, MAX_NOT_READY)
}

/** An agent waits before it reports a shortfall, but a program whose replicas are all unready is a problem at once. */
function outageOf({ desired, ready }: ProgramHealth, agents: readonly ListedAgent[]): Problems | undefined {
  if (desired === 0 || ready > 0) return undefined
  return problemsOf(
    agents.map(({ host, copies }) => {
      const first = copies.find(copy => replicaConditionOf(copy) === 'unready')
      return { host, problem: first && `replica ${first.place} is unready: ${first.problem}` }
    }),
  )
}

/** `problem` names only the first host, because scripts read it. */
function problemsOf(
  hosts: readonly { readonly host: string; readonly problem?: string | undefined }[],
): Problems {
  const failing = hosts.filter(({ problem }) => problem !== undefined)
  const quoted = failing.slice(0, MAX_QUOTED_HOSTS).map(({ host, problem }) => `on ${host}, ${problem}`)
  const named = failing.slice(MAX_QUOTED_HOSTS, MAX_NAMED_HOSTS).map(({ host }) => host)
  const more = failing.length > MAX_NAMED_HOSTS ? ` and ${failing.length - MAX_NAMED_HOSTS} more` : ''
  const rest = named.length === 0 ? [] : [`it also has problems on ${named.join(', ')}${more}`]
  return { problem: quoted[0], ...(failing.length > 1 && { allProblems: [...quoted, ...rest].join('; ') }) }
}

/** A port that listens on all interfaces gets the name of its host. A host without replicas has closed its port. */
function addressesOf(agents: readonly ListedAgent[]): readonly string[] {
  const urls = agents.flatMap(({ host, listen, health }) => {
    if (listen === undefined || health?.desired === 0) return []
    const isWildcard = listen.host === '0.0.0.0' || listen.host === '::'
    return `http://${formatEndpoint(isWildcard ? { ...listen, host } : listen)}`
  })
  return [...new Set(urls)].sort().slice(0, MAX_ADDRESSES)
}

function totalOf(
  agents: readonly ListedAgent[],
  min: number,
  drained: readonly string[],
): ProgramHealth & Problems {
  const hosts = agents.map(({ host, health }) => ({ ...health, host }))
  const sum = (field: Exclude<keyof ProgramHealth, 'lastFailure' | 'problem' | 'unreachable'>): number =>
    hosts.reduce((total, each) => total + (each[field] ?? 0), 0)
  const failed = hosts.find(each => each.lastFailure !== undefined)
  const unreachable = hosts.find(each => each.unreachable !== undefined)?.unreachable
  const lacksHost = min > 0 && agents.every(({ host }) => drained.includes(host))
  const whyNoHost = agents.length === 0 ? 'no agent runs it' : 'all its hosts are drained'
  return {
    desired: lacksHost ? min : sum('desired'),
    ready: sum('ready'),
    restarts: sum('restarts'),
    failures: sum('failures'),
    ...(hosts.some(({ cpu }) => cpu !== undefined) && { memoryBytes: sum('memoryBytes'), cpu: sum('cpu') }),
    lastFailure: failed && `on ${failed.host}, ${failed.lastFailure}`,
    ...(lacksHost ? { problem: whyNoHost } : problemsOf(hosts)),
    ...(sum('waiting') > 0 && { waiting: sum('waiting') }),
    ...(unreachable !== undefined && { unreachable }),
  }
}
