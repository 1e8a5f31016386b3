import type { HubHealth, HubNodeFacts, HubProblem } from '@conclave/cluster'

/** A problem, as a hub tells it to its peers. */
export interface ToldProblem extends HubProblem {
  /** Whether the loss of one more machine could stop the cluster because of it. */
  readonly isRisk: boolean
  /** The name of the peer that it is about. Absent if it is about the hub that tells it. */
  readonly about?: string | undefined
}

/** What a hub tells its peers about its health. */
export interface HealthReport {
  readonly state: HubHealth['state']
  /** A sum of `Harm`. Applications belong on the hubs with the least. */
  readonly harm: number
  readonly problems: readonly ToldProblem[]
  /** The node id of the leader, while the missing link to that leader is a problem. */
  readonly lostLeader?: string | undefined
  /** Whether this hub has not confirmed that each large value has two copies, or a store. */
  readonly doubtsCopies?: boolean | undefined
  /** Whether this hub's own server is silent, fails its TLS handshakes, or has not been tested yet. */
  readonly doubtsServer?: boolean | undefined
  /** Whether its disk stays slow, or hangs. */
  readonly hasSlowDisk?: boolean | undefined
  /** Whether the hub has just started, and waits at the `StartGate`. */
  readonly isGated?: boolean | undefined
}

/** Another hub, as of the last question to it. */
export interface PeerFacts {
  readonly name: string
  readonly nodeId: string
  /** Why there is no usable answer, as a sentence. */
  readonly failure?: string | undefined
  /** Whether the answer has come, but does not fit this hub. */
  readonly isMismatch?: boolean | undefined
  /** Whether its server has no data, and thus no vote. */
  readonly isEmpty?: boolean | undefined
  readonly isUnresolved?: boolean | undefined
  /** Why that hub has ended, until it finishes a start. */
  readonly lastFailure?: Pick<HubProblem, 'cause' | 'remedy'> | undefined
  /** Whether this hub has not tried a TLS handshake with its server yet. */
  readonly isUntested?: boolean | undefined
  readonly handshakeFailure?: string | undefined
  /** The ports of its server that this hub cannot reach. */
  readonly closedPorts?: readonly number[] | undefined
  /** The port for followers, which a server opens while it leads or follows. Absent unless the servers of both hubs run. */
  readonly quorumPort?: { readonly port: number; readonly isOpen: boolean } | undefined
  /** Absent without a usable answer, and until the hub has first judged its health. */
  readonly report?: HealthReport | undefined
  /** How far its clock is ahead of this hub's clock, at least. */
  readonly aheadMs?: number | undefined
  /** Who answers that peer at this hub's address. */
  readonly reaches?: 'self' | 'another' | 'nobody' | undefined
  /** The machine that both hubs name with `--machine`. */
  readonly sharedMachine?: string | undefined
  /** Whether the third hub gets an answer from that peer. */
  readonly answersThird?: boolean | undefined
}

/** A hub's own Apache ZooKeeper. */
export interface ServerFacts {
  readonly isSilent: boolean
  /** Why the other servers could not connect for an election. */
  readonly handshakeFailure: string | undefined
  /** Whether it runs, and has finished a TLS handshake since its start. */
  readonly isTested: boolean
}

/** How a hub that runs a server learns of the other two. */
export interface HubPeers {
  readonly self: string
  readonly others: readonly PeerFacts[]
  readonly server?: ServerFacts | undefined
  /** Whether another process answers at this hub's own address. */
  readonly hasTwin: boolean
  /** The other hubs get this report from now on. */
  set report(report: HealthReport)
}

/** All that decides the health of a hub. */
export interface Facts {
  readonly name: string
  readonly phase: 'starting' | 'open' | 'stopping'
  /** `single` has the embedded server, `peer` is one of three hubs, and a `guest` uses an existing ensemble. */
  readonly kind: 'single' | 'peer' | 'guest'
  readonly hasQuorum: boolean
  /** `low`: the disk is nearly full. `full` and `broken`: writes fail. `stuck`: a write hangs. */
  readonly disk: 'low' | 'full' | 'broken' | 'slow' | 'stuck' | undefined
  readonly server?: ServerFacts | undefined
  readonly isMemoryFull: boolean
  /** Absent until the hub's node has started. */
  readonly node: HubNodeFacts | undefined
  readonly peers: readonly PeerFacts[]
  readonly hasTwin: boolean
}
