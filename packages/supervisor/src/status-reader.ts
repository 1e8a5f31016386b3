// Derives what users see from the state of each replica. The public and stored states are older than `ReplicaState`, and
// 0.10.0 drops a replica with an unknown state. So `trial` and `unready` appear as `up` with a further field.

import type {
  CommittedRelease,
  Fallback,
  CopyInfo,
  FurtherNode,
  ProgramHealth,
  RolloutInfo,
} from './machines/status.ts'
import type { AgentNode } from './agent-events.ts'
import type { Crash } from './machines/failure-history.ts'
import { NOT_CONNECTED } from './machines/readiness.ts'
import type { BakeReport } from './machines/release-events.ts'
import type { ReplicaView } from './machines/replica-machine.ts'
import { sizeOf, type Place } from './machines/replica-table.ts'
import type { SupervisorMachine } from './machines/supervisor-machine.ts'
import type { HostTraffic } from './machines/traffic-meter.ts'

/** The agent's znode contains the problem of each replica. */
const MAX_PROBLEM_CHARS = 500
/** A replica may lead an election for each of many shards. */
const MAX_LISTED_ELECTIONS = 8
const MAX_LISTED_PIDS = 8
const MAX_LISTED_INSTANCES = 8
/** Every replica keeps the cause of its last crash, so the limit is lower than that of a problem. */
const MAX_CAUSE_CHARS = 200

const STORED_STATES = {
  starting: 'starting',
  trial: 'up',
  ready: 'up',
  unready: 'up',
  draining: 'stopping',
  exited: 'down',
} as const

export class StatusReader {
  readonly #supervisor: SupervisorMachine
  readonly #namePrefix: string

  /** A replica that is no node is named by this prefix and its place. */
  constructor(supervisor: SupervisorMachine, namePrefix: string) {
    this.#supervisor = supervisor
    this.#namePrefix = namePrefix
  }

  /** See `StoredAgent.onlyServes`. A program behind a stable port counts as a service before its first replica. */
  get onlyServes(): boolean {
    const { hasJoined, hasWorked, table } = this.#supervisor
    return !hasJoined && (hasWorked || table.settings.hasStablePort)
  }

  get rollout(): RolloutInfo | undefined {
    return this.#supervisor.releases.progress
  }

  get fallback(): Fallback | undefined {
    return this.#supervisor.releases.fallback
  }

  get committed(): CommittedRelease | undefined {
    return this.#supervisor.releases.committed
  }

  get traffic(): HostTraffic | undefined {
    return this.#supervisor.traffic
  }

  get bake(): BakeReport | undefined {
    return this.#supervisor.releases.bake
  }

  nameOf({ reports: { member }, place, state }: ReplicaView): string {
    return member === undefined || state === 'exited' ? this.#namePrefix + place : member.nodeId
  }

  /** The places that have one of these names. */
  placesNamed(names: readonly string[]): readonly number[] {
    return names
      .filter(name => name.startsWith(this.#namePrefix))
      .map(name => Number(name.slice(this.#namePrefix.length)))
  }

  nodes(): readonly AgentNode[] {
    return this.#supervisor.table.sorted.map(place => this.nodeOf(place))
  }

  nodeOf({ replica, restarts, isUnusable }: Place): AgentNode {
    const { place, wasUp, problem } = replica
    if (replica.state === 'exited')
      return { place, state: isUnusable ? 'unusable' : 'down', restarts, problem }
    const { pid, port } = replica.process ?? {}
    const { role, fencingToken } = replica.reports.member ?? {}
    return {
      place,
      state: wasUp ? 'up' : 'starting',
      restarts,
      pid,
      port,
      problem,
      nodeId: wasUp ? this.nameOf(replica) : undefined,
      role,
      fencingToken: fencingToken === undefined ? undefined : BigInt(fencingToken),
    }
  }

  /** For the agent's znode. */
  describe(
    startedAtMsOf: (replica: ReplicaView) => number | undefined,
    wallTimeOf: (crash: Crash) => number = ({ atMs }) => atMs,
  ): readonly CopyInfo[] {
    const { table, desire, history } = this.#supervisor
    const replicas = new Set([...table.sorted.map(({ replica }) => replica), ...table.running.values()])
    return [...replicas].map(replica => {
      const { place, state, process } = replica
      const { member, leads, pids } = replica.reports
      const crash = history.lastCrashes.get(place)
      const childPids = pids.filter(pid => pid !== process?.pid).slice(0, MAX_LISTED_PIDS)
      const instances = replica.reports.instances
        .slice(0, MAX_LISTED_INSTANCES)
        .map(({ serviceName, path }) => serviceName + path.slice(path.lastIndexOf('/')))
      const known = {
        name: this.nameOf(replica),
        place,
        restarts: table.places.get(place)?.restarts ?? 0,
        problem: replica.problem?.slice(0, MAX_PROBLEM_CHARS),
        ...(crash && {
          lastCrash: { atMs: wallTimeOf(crash), cause: crash.cause.slice(0, MAX_CAUSE_CHARS) },
        }),
      }
      if (state === 'exited')
        return { ...known, isNode: false, state: desire?.vacant.includes(place) ? 'drained' : 'down' }
      return {
        ...known,
        isNode: member !== undefined,
        state: STORED_STATES[state],
        ...(state === 'trial' && { isOnTrial: true }),
        release: replica.release?.info,
        pid: process?.pid,
        port: process?.port,
        ...(childPids.length > 0 && { childPids }),
        ...(instances.length > 0 && { instances }),
        startedAtMs: startedAtMsOf(replica),
        leads: leads.length === 0 ? undefined : leads.slice(0, MAX_LISTED_ELECTIONS),
      }
    })
  }

  health(nowMs: number): ProgramHealth {
    const { table, history, releases, desire, restarts } = this.#supervisor
    const { failedRollback, mixed } = releases.judge(nowMs)
    const wanted = table.wanted.map(({ place, state, problem, reports, ending }) =>
      state === 'ready' && reports.awaitsCluster && table.hasServers
        ? { place, isHealthy: false, problem: NOT_CONNECTED }
        : { place, isHealthy: state === 'ready' || ending?.isFinished === true, problem },
    )
    const outage = history.judge(wanted, nowMs)
    // The crash loop that has caused a fallback lasts for another minute, and must not hide that fallback.
    const problem =
      releases.fallback === undefined
        ? (outage ?? mixed)
        : [mixed, outage].filter(Boolean).join('; ') || undefined
    const waiting = table.wanted.filter(({ ending }) => ending?.isFinished).length
    const { unreachable } = this
    return {
      desired: desire === undefined ? 0 : sizeOf(desire),
      ready: table.ready.length,
      restarts,
      failures: history.failures,
      lastFailure: history.lastFailure?.slice(0, MAX_PROBLEM_CHARS),
      problem: (failedRollback ?? problem)?.slice(0, MAX_PROBLEM_CHARS),
      ...(waiting > 0 && { waiting }),
      ...(unreachable !== undefined && { unreachable }),
    }
  }

  /** See `ProgramHealth.unreachable`. One listed replica shows that the others will register too. */
  get unreachable(): string | undefined {
    const listening = this.#supervisor.table.wanted.filter(
      ({ isUp, endpoint }) => isUp && endpoint !== undefined,
    )
    if (!listening.every(({ listensUnlisted }) => listensUnlisted)) return undefined
    return listening[0]?.release?.conventions?.unreachableAdvice
  }

  /** Returns the further nodes of all running replicas, each with its replica's name. */
  furtherNodes(): readonly FurtherNode[] {
    return [...this.#supervisor.table.running.values()].flatMap(replica => {
      const name = this.nameOf(replica)
      return replica.reports.nodeIds.filter(id => id !== name).map((id): FurtherNode => [id, name])
    })
  }
}
