import type { HealerDecision } from './machines/healer-machine.ts'
import type { NodeExit } from './machines/ending.ts'

/** One replica of an agent. Its replacements inherit its number, `place`. */
export interface AgentNode {
  readonly place: number
  /**
   * `starting`: the process runs. `up`: it has joined the cluster, listens on its port, or has passed its checks. `down`: the
   * process has ended, and the agent will start another. `unusable`: the program has never worked, and says that it cannot.
   */
  readonly state: 'starting' | 'up' | 'down' | 'unusable'
  readonly pid?: number | undefined
  /** Its node ID. A replica that is up but is not a node has a name that ends in its number. */
  readonly nodeId?: string | undefined
  readonly role?: 'leader' | 'worker' | undefined
  /** Set only for a leader. */
  readonly fencingToken?: bigint | undefined
  /** How often the agent has replaced this replica. */
  readonly restarts: number
  /** The port assigned to the replica. */
  readonly port?: number | undefined
  /** Why the replica is unhealthy, or why it exited. */
  readonly problem?: string | undefined
}

/** The events of an agent. */
export interface AgentEvents {
  /** A replica's state or role changed. */
  node: AgentNode
  /**
   * A process ended, and the agent closed its sessions. `sessionClosed` is `false` if there was no session left to
   * close, or if no server could be reached.
   */
  exited: {
    readonly place: number
    readonly pid?: number | undefined
    readonly sessionClosed: boolean
    /** Set if the agent killed the process because its event loop had not run for this long. */
    readonly frozenForMs?: number
    /** What went wrong. Absent after an orderly stop. */
    readonly problem?: string | undefined
  } & NodeExit
  /** A replica can never work as it was started. `message` is the reason that the replica gave. */
  unusable: { readonly place: number; readonly message: string }
  decision: HealerDecision
}
