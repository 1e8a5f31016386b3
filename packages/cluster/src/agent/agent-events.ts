import type { HealerDecision } from './supervisor/healer-machine.ts'
import type { NodeExit } from './process/node-process.ts'

/** One place of an agent, and the node in it. */
export interface AgentNode {
  readonly place: number
  /**
   * `starting`: the process runs. `up`: it has joined the cluster, listens on its port, or has passed its checks. `down`: the
   * process has ended, and the agent will start another. `unusable`: the program has never worked, and says that it cannot.
   */
  readonly state: 'starting' | 'up' | 'down' | 'unusable'
  readonly pid?: number | undefined
  /** The id of the node. A copy that is up and no node has a name for its place instead. */
  readonly nodeId?: string | undefined
  readonly role?: 'leader' | 'worker' | undefined
  /** Set only for a leader. */
  readonly fencingToken?: bigint | undefined
  /** How many processes were started at this place after the first one. */
  readonly restarts: number
  /** The free port that the copy got. */
  readonly port?: number | undefined
  /** Why the copy is not healthy, or why it has ended. */
  readonly problem?: string | undefined
}

/** The events of an agent. */
export interface AgentEvents {
  /** A place changed: its state, or the role of its node. */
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
  /** A node can never work as it was started. `message` is the reason that the node gave. */
  unusable: { readonly place: number; readonly message: string }
  decision: HealerDecision
}
