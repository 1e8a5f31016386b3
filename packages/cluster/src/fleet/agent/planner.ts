import { hostname } from 'node:os'
import type { ZooKeeper } from '@conclave/client'
import { messageOf, type Clock, type Logger } from '@conclave/core'
import { SharedValue } from '@conclave/recipes'
import type { HostPlan, PlannedReleases } from '@conclave/supervisor'
import { decodePlan } from '../records/fleet-records.ts'
import type { ClusterLayout } from '../../base/znodes/layout.ts'
import { FleetView } from '../control/fleet-view.ts'
import { releasesOf, restartIdAtStart } from '../control/releases.ts'
import {
  isSpared,
  readinessElsewhere,
  shareOf,
  type FleetState,
  type ListedAgent,
} from '../control/shares.ts'
import { keepsSavedShare, listsPredecessor, type Assignment, type SavedPlan } from './saved-plan.ts'
import { SeenHosts } from './seen-hosts.ts'

/** How long the saved share may override a live plan. It covers a dead predecessor's session timeout, and then `RELEASE_MS`. */
const PREDECESSOR_TIMEOUT_MS = 120_000

export interface PlannerOptions {
  readonly layout: ClusterLayout
  readonly agentId: string
  readonly program: string | undefined
  readonly isCommand: boolean
  readonly clock: Clock
  readonly logger: Logger
  /** Whether a caller may be restarting any program of the cluster. */
  readonly isRestartRequested: () => boolean
  readonly onPlan: (plan: HostPlan) => void
}

/** Derives the plan of one agent from the cluster's znodes, and from the agent's own setting. */
export class Planner {
  readonly #options: PlannerOptions
  readonly #seenHosts = new SeenHosts()
  #ownSize = 0
  /** How many replicas the cluster wants here. `undefined`: the agent's own setting applies. */
  #share: number | undefined
  /** Set if the replicas need not be nodes. There may be no leader then, so the agent computes its own share. */
  #view: FleetView | undefined
  /** The latest state that has listed this agent. */
  #fleet: { readonly self: ListedAgent; readonly state: FleetState } | undefined
  /** Set by an offline start. */
  #resumed: SavedPlan | undefined
  /** Stays set after the predecessor has left, because the leader's plan leaves a released worker out for `RELEASE_MS`. */
  #hasMetPredecessor = false

  constructor(options: PlannerOptions) {
    this.#options = options
  }

  /** How many replicas the agent keeps alive while the cluster has no target. */
  get ownSize(): number {
    return this.#ownSize
  }

  get size(): number {
    return this.#hasPlan ? (this.#share ?? this.#ownSize) : 0
  }

  /** See `Inspection.goneHosts`. */
  get goneHosts(): readonly string[] {
    return this.#seenHosts.gone
  }

  get followsFleet(): boolean {
    return this.#view !== undefined
  }

  get isOffline(): boolean {
    return this.#resumed !== undefined && this.#fleet === undefined
  }

  /** `undefined` before the first live plan. */
  get assignment(): Assignment | undefined {
    if (this.#fleet === undefined) return undefined
    const { self, state } = this.#fleet
    const { target, drained } = state.settings
    return {
      agentId: self.agentId,
      share: this.#share ?? null,
      target: target && { min: target.min, max: target.max },
      isDrained: drained.includes(self.host),
      isStopped: state.restarts?.isStopped === true,
    }
  }

  /** A command must not run on a drained host. Nodes get no work there, so they start at once. */
  get #hasPlan(): boolean {
    return !this.#options.isCommand || (this.#fleet ?? this.#resumed) !== undefined
  }

  scale(size: number): void {
    const fleet = this.#fleet
    this.#ownSize = size
    if (fleet !== undefined && isSpared(fleet.self, fleet.state.settings.target))
      this.#share = shareOf(fleet.self, size, fleet.state)
    this.replan()
  }

  /** Runs a saved plan until the first live plan. */
  resume(saved: SavedPlan): void {
    if (this.#fleet !== undefined) return
    this.#resumed = saved
    this.#share = saved.share ?? undefined
    this.replan()
  }

  /** Takes the share from the leader's plan, until the signal aborts or `followFleet` takes over. */
  async followLeader(zk: ZooKeeper, signal: AbortSignal): Promise<void> {
    const { layout, agentId } = this.#options
    for await (const { data } of new SharedValue(zk, layout.plan).observe({ signal })) {
      if (this.followsFleet) return
      const { agents, spared } = decodePlan(data)
      this.#share = spared?.includes(agentId) ? undefined : agents[agentId]
      this.replan()
    }
  }

  /** Resolves after the first read. */
  async followFleet(zk: ZooKeeper): Promise<void> {
    const { layout, program, logger } = this.#options
    this.#view = new FleetView(zk, layout, program)
    await this.#view.start(
      state => this.#onState(state),
      error => logger.log('warn', 'the settings of the fleet are not applied', { error: messageOf(error) }),
    )
  }

  /** Reports the present plan, if there is one. */
  replan(): void {
    const { isCommand, onPlan } = this.#options
    if (!this.#hasPlan) return
    if (this.#fleet === undefined)
      return onPlan({ count: this.size, isStopped: this.#resumed?.isStopped, resumes: this.#resumed })
    const { self, state } = this.#fleet
    onPlan({
      count: this.size,
      drained: state.settings.drained,
      isStopped: state.restarts?.isStopped,
      elsewhere: readinessElsewhere(self, this.#share, state),
      releases: isCommand ? this.#releasesOf(state) : undefined,
    })
  }

  async close(): Promise<void> {
    await this.#view?.close()
  }

  #onState(state: FleetState): void {
    // Between two sessions, the agent is not in the list.
    const self = state.agents.find(({ agentId }) => agentId === this.#options.agentId)
    if (self === undefined) return
    const hosts = state.agents.filter(({ program }) => program === self.program).map(({ host }) => host)
    this.#seenHosts.update(hosts, state.restarts?.last?.id)
    this.#share = shareOf(self, this.size, state, this.#ownSize)
    if (this.isOffline)
      this.#options.clock.setTimer(PREDECESSOR_TIMEOUT_MS, () => this.#forgetSavedPlan(), { unref: true })
    this.#fleet = { self, state }
    if (this.#resumed !== undefined) this.#keepSavedShare(this.#resumed, state)
    this.replan()
  }

  #keepSavedShare(saved: SavedPlan, state: FleetState): void {
    this.#hasMetPredecessor ||= listsPredecessor(saved, state)
    if (this.#share !== undefined && this.#hasMetPredecessor && keepsSavedShare(saved, this.assignment!))
      this.#share = Math.max(this.#share, saved.share ?? 0)
  }

  #forgetSavedPlan(): void {
    this.#resumed = undefined
    this.#onState(this.#fleet!.state)
  }

  #releasesOf({ agents, restarts = { hosts: [] } }: FleetState): PlannedReleases {
    const { program, agentId, isRestartRequested } = this.#options
    const peers = agents.filter(agent => agent.program === program && agent.agentId !== agentId)
    const others = peers.flatMap(releasesOf)
    return {
      last: restarts.last,
      others,
      rejected: peers.flatMap(({ reports }) => reports?.rejectedFolder ?? []),
      behind: restarts.last?.behind?.flatMap(([host, folder]) => (host === hostname() ? folder : [])),
      isRestarting: isRestartRequested() || peers.some(({ rollout }) => rollout !== undefined),
      restartIdOf: own => restartIdAtStart({ host: hostname(), ...own }, restarts, others),
    }
  }
}
