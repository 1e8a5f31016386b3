import { formatEndpoint, messageOf, sleep, type Endpoint } from '@conclave/core'
import { probe, type ProbeAnswer, type ProbeContext } from '../../base/link/probe.ts'
import { Candidates } from '../../base/members/candidates.ts'
import type { NodeAddress } from '../../queues/model/leader-address.ts'
import type { ClusterStore } from '../../storage/store/cluster-store.ts'
import { probeStore } from '../../storage/store/store-probe.ts'
import type { CopyCount, PeerCopies } from '../../storage/values/peer-copies.ts'
import { HUB_NODE_ID, type ClusterZnodes } from '../../base/znodes/layout.ts'

const TICK_MS = 1_000
/** The ticks between two looks at the store and at the candidates. */
const SLOW_TICKS = 5
/** The ticks between two links to each hub that could lead next. */
const SPARE_TICKS = 2
const STORE_MS = 5_000

/** What a hub's node knows about its health. @internal */
export interface HubNodeFacts {
  /** Whether each check has ended once. */
  readonly isChecked: boolean
  /** The node that leads or stands in. Absent also while this node has no connection to its server. */
  readonly leader:
    | {
        readonly nodeId: string
        readonly isOwn: boolean
        readonly address: string
        /** Why a new link to that node fails. */
        readonly unreachable: string | undefined
      }
    | undefined
  /** `isForeign`: this node sees another store than the cluster's, and refuses to lead. */
  readonly storeFailure: { readonly reason: string; readonly isForeign: boolean } | undefined
  /** Present on each of three hubs that run their own servers. */
  readonly copies?: CopyCount | undefined
  /** The ids of the nodes in the election. */
  readonly candidates: readonly string[]
  /** The other hubs in the election, without the leader. */
  readonly spares: readonly {
    readonly nodeId: string
    readonly address: string
    /** Why a new link to that hub fails. */
    readonly unreachable: string | undefined
  }[]
}

export interface NodeChecksOptions extends ClusterZnodes, ProbeContext {
  readonly nodeId: string
  readonly store: ClusterStore
  readonly peerCopies?: PeerCopies | undefined
  readonly hasPeers: boolean
  readonly leader: () => NodeAddress | undefined
}

/** Tries what applications need from this hub. An idle hub would otherwise notice a fault only when it has to take over. */
export class NodeChecks {
  readonly #options: NodeChecksOptions
  readonly #candidates: Candidates
  #line: readonly { readonly nodeId: string; readonly endpoint: Endpoint }[] = []
  #spares: HubNodeFacts['spares'] = []
  #link: { readonly nodeId: string; readonly failure: string | undefined } | undefined
  #storeFailure: string | undefined
  #isStoreChecked: boolean
  #isStoreDoubted: boolean

  constructor(options: NodeChecksOptions) {
    this.#options = options
    this.#candidates = new Candidates(options.zk, options.layout)
    // Only a hub with peers checks the store at its start. A single hub leads, so its own requests show a
    // failure of the store.
    this.#isStoreDoubted = options.hasPeers
    this.#isStoreChecked = !options.hasPeers
  }

  get facts(): HubNodeFacts {
    const { store, nodeId } = this.#options
    const leader = this.#options.leader()
    const link = this.#link?.nodeId === leader?.nodeId ? this.#link : undefined
    const reason = store.meter.refusal ?? this.#storeFailure
    return {
      isChecked: this.#isStoreChecked && (leader === undefined || leader.nodeId === nodeId || !!link),
      leader: leader && {
        nodeId: leader.nodeId,
        isOwn: leader.nodeId === nodeId,
        address: formatEndpoint(leader.endpoint),
        unreachable: link?.failure,
      },
      storeFailure:
        reason === undefined ? undefined : { reason, isForeign: store.meter.refusal !== undefined },
      copies: this.#options.peerCopies?.count,
      candidates: this.#line.map(each => each.nodeId),
      spares: this.#spares.filter(each => each.nodeId !== leader?.nodeId),
    }
  }

  /** Another hub cannot use the store. The next tick finds out whether this hub can. */
  doubtStore(): void {
    this.#isStoreDoubted = true
  }

  /** Rejects when the signal aborts. Each check has its own loop, so that a store that hangs delays no other check. */
  async run(signal: AbortSignal): Promise<void> {
    const repeat = async (
      check: (isDue: boolean) => Promise<void>,
      dueTicks = SLOW_TICKS,
    ): Promise<never> => {
      for (let ticks = 0; ; ticks++) {
        // Ignore the error. A check fails only without the servers, and the hub notices that by itself.
        await check(ticks % dueTicks === 0).catch(() => {})
        await sleep(this.#options.clock, TICK_MS, signal)
      }
    }
    await Promise.all([
      repeat(() => this.#checkLeader()),
      repeat(isDue => this.#checkStore(isDue, signal)),
      this.#options.hasPeers && repeat(isDue => this.#readCandidates(isDue)),
      this.#options.hasPeers && repeat(isDue => this.#checkSpares(isDue), SPARE_TICKS),
    ])
  }

  /**
   * Opens a new link to the leader each time, as each application does. An old link would survive a new rule
   * of a firewall.
   */
  async #checkLeader(): Promise<void> {
    const leader = this.#options.leader()
    if (leader === undefined || leader.nodeId === this.#options.nodeId) return void (this.#link = undefined)
    const { nodeId, endpoint } = leader
    this.#link = { nodeId, failure: failureOf(await probe(this.#options, endpoint), nodeId) }
  }

  /** Tries the ports of the hubs that could lead next. Nothing else uses such a port before its hub leads. */
  async #checkSpares(isDue: boolean): Promise<void> {
    if (!isDue) return
    const skipped = [this.#options.nodeId, this.#options.leader()?.nodeId]
    this.#spares = await Promise.all(
      this.#line
        .filter(({ nodeId }) => nodeId.startsWith(`${HUB_NODE_ID}@`) && !skipped.includes(nodeId))
        .map(async ({ nodeId, endpoint }) => ({
          nodeId,
          address: formatEndpoint(endpoint),
          unreachable: failureOf(await probe(this.#options, endpoint), nodeId),
        })),
    )
  }

  /** The routine check only reads, because a bucket charges for writes, and may keep each version. */
  async #checkStore(isDue: boolean, signal: AbortSignal): Promise<void> {
    const { store, hasPeers } = this.#options
    const hasFailed = (this.#storeFailure ?? store.meter.report().trouble) !== undefined
    const isThorough = this.#isStoreDoubted || (isDue && hasFailed)
    if (!isThorough && !(isDue && hasPeers)) return
    try {
      const { place } = (await store.read(signal)) ?? {}
      // The guard of the store repeats its own check while the node refuses to lead.
      if (place === undefined || store.meter.refusal !== undefined)
        return void (this.#storeFailure = undefined)
      this.#isStoreDoubted = false
      this.#storeFailure = isThorough
        ? Object.values(await probeStore(store, place, { timeoutMs: STORE_MS, objects: [] }))[0]
        : await store
            .request(STORE_MS, signal, async limit => store.at(place).check(limit))
            .then(() => undefined, messageOf)
    } finally {
      this.#isStoreChecked = true
    }
  }

  async #readCandidates(isDue: boolean): Promise<void> {
    if (isDue) this.#line = (await this.#candidates.read()).flatMap(({ node }) => node ?? [])
  }
}

function failureOf(answer: ProbeAnswer, nodeId: string): string | undefined {
  if (answer.type === 'node') return answer.nodeId === nodeId ? undefined : `${answer.nodeId} answers there`
  if (answer.type === 'unknown') return answer.reason
  return answer.type === 'refused' ? 'the connection is refused' : 'the connection is cut'
}
