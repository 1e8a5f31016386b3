import { hubOf, type ZooKeeper } from '@conclave/client'
import { baseName } from '@conclave/protocol'
import { NodeCache, TreeCache } from '@conclave/recipes'
import { decodeAgentRecord, type RefusedAgent } from '../records/agent-record.ts'
import { decodePlan, decodeSettings } from '../records/fleet-records.ts'
import type { ClusterLayout, ClusterZnodes } from '../../base/znodes/layout.ts'
import { decodeProgram, programPath } from '../records/program-records.ts'
import { decodeRestartRecord, restartRecordPath } from '../records/restart-record.ts'
import type { FleetState, ListedAgent } from './shares.ts'

/** Follows the znodes from which the shares of agents are derived. */
export class FleetView {
  readonly #layout: ClusterLayout
  /** A hub leads as soon as it serves, even if the election does not list it yet. */
  readonly #hasHub: boolean
  readonly #caches: readonly [settings: TreeCache, plan: NodeCache, agents: TreeCache, election: TreeCache]
  readonly #program: string | undefined

  /** The state has the target of `program`, by default the unnamed program. */
  constructor(zk: ZooKeeper, layout: ClusterLayout, program?: string) {
    this.#program = program
    this.#layout = layout
    this.#hasHub = hubOf(zk) !== undefined
    this.#caches = [
      new TreeCache(zk, layout.fleet, { maxDepth: 1 }),
      new NodeCache(zk, layout.plan),
      new TreeCache(zk, layout.agents, { maxDepth: 1 }),
      new TreeCache(zk, layout.election, { maxDepth: 1 }),
    ]
  }

  /** Reports the state now and after each change. `onError` gets the `NewerFormatError` of settings. */
  async start(onState: (state: FleetState) => void, onError: (error: unknown) => void): Promise<void> {
    await Promise.all(this.#caches.map(cache => cache.start()))
    const report = (): void => {
      try {
        onState(this.#read())
      } catch (error) {
        onError(error)
      }
    }
    for (const cache of this.#caches as readonly Pick<NodeCache, 'on'>[])
      for (const name of ['added', 'changed', 'removed'] as const) cache.on(name, report)
    report()
  }

  async close(): Promise<void> {
    await Promise.all(this.#caches.map(cache => cache.close()))
  }

  #readSettings(): FleetState['settings'] {
    const [{ current }] = this.#caches
    const settings = decodeSettings(current.get(this.#layout.fleet)?.data ?? null, this.#layout.fleet)
    if (this.#program === undefined) return settings
    const path = programPath(this.#layout, this.#program)
    return { ...settings, target: decodeProgram(current.get(path)?.data ?? null, path)?.target ?? null }
  }

  #read(): FleetState {
    const [fleet, plan, agents, election] = this.#caches
    const restarts = restartRecordPath(this.#layout, this.#program)
    return {
      settings: this.#readSettings(),
      plan: decodePlan(plan.current?.data ?? null),
      agents: agentsIn(agents),
      restarts: decodeRestartRecord(fleet.current.get(restarts)?.data, restarts),
      hasCandidates:
        this.#hasHub || [...election.current.values()].some(({ stat }) => stat.ephemeralOwner !== 0n),
    }
  }
}

/** Throws `OLD_RELEASE` if `isConcerned` accepts an agent that is too old. */
export async function readAgents(
  { zk, layout }: ClusterZnodes,
  signal?: AbortSignal,
  isConcerned: (agent: RefusedAgent) => boolean = () => false,
): Promise<ListedAgent[]> {
  await using cache = new TreeCache(zk, layout.agents, { maxDepth: 1 })
  await cache.start({ signal })
  refuseOldAgents(cache, isConcerned)
  return agentsIn(cache)
}

/** Throws `OLD_RELEASE` for an agent that a command concerns, and that would not obey it. */
export function refuseOldAgents(cache: TreeCache, isConcerned: (agent: RefusedAgent) => boolean): void {
  for (const { data } of cache.current.values()) {
    const record = decodeAgentRecord(data)
    if (record !== undefined && 'refusal' in record && isConcerned(record)) throw record.refusal
  }
}

/** Leaves out the znodes of other programs, and the agents that are too old. */
export function agentsIn(cache: TreeCache): ListedAgent[] {
  return [...cache.current.values()].flatMap(({ path, data, stat }) => {
    const record = decodeAgentRecord(data)
    return record === undefined || 'refusal' in record
      ? []
      : [{ ...record, agentId: baseName(path), since: stat.czxid }]
  })
}
