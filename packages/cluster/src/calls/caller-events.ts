import type { CallableNode, CallablePool } from '../base/members/cluster-nodes.ts'

/** A call that waits for its answer. */
export interface PendingCall {
  readonly callId: string
  readonly task: string
  /** The maximum number of nodes that may start the call. */
  readonly attempts: number
  /** The id of a node on which another caller has begun this call. The call then only asks that node for the answer. */
  readonly adoptsFrom?: string | undefined
}

/** Where an attempt at a call runs. */
export interface CallAttempt {
  readonly callId: string
  readonly nodeId: string
  readonly attempt: number
}

export type CallerEvent =
  /** The present nodes of the cluster. */
  | { readonly type: 'nodes'; readonly nodes: readonly CallableNode[]; readonly hasLeader?: boolean }
  /** The full names of the functions that handlers must leave to task modules. See `ModulePrecedence`. */
  | { readonly type: 'claims'; readonly tasks: readonly string[] }
  /** These pools exist, although `nodes` may not have listed them yet. */
  | { readonly type: 'poolsRead'; readonly pools: readonly CallablePool[] }
  /** With `linkId`, the node keeps its calls through a broken link. */
  | {
      readonly type: 'linked'
      readonly nodeId: string
      readonly tasks: readonly string[]
      readonly linkId?: string | undefined
    }
  /** The link has ended, or could not be made. `node` says what the attempt has shown. `unreached`: the leader that forwards it is away. */
  | {
      readonly type: 'unlinked'
      readonly nodeId: string
      readonly node?: 'dead' | 'blocked' | 'unreached' | undefined
    }
  /** The node may have begun the call, and has no answer. */
  | { readonly type: 'lost'; readonly callId: string }
  | { readonly type: 'called'; readonly call: PendingCall }
  /** The node has run the call. */
  | { readonly type: 'answered'; readonly callId: string }
  /** The node has not run the call. `leaving`: it takes no further calls. */
  | { readonly type: 'refused'; readonly callId: string; readonly reason: 'full' | 'leaving' }
  /** Nobody waits for the answer any more. */
  | { readonly type: 'cancelled'; readonly callId: string }
  /** The time of `wakeAtMs` has come. */
  | { readonly type: 'woke' }

/**
 * Why a call fails. `full`: every node with this task has too many calls. `noNode`: no such node can be reached. `lost`: the
 * nodes that ran the call have died.
 */
export type CallFailure = 'full' | 'noNode' | 'lost'

export type CallerEffect =
  | { readonly type: 'connect'; readonly nodeId: string }
  | { readonly type: 'disconnect'; readonly nodeId: string }
  | {
      readonly type: 'send'
      readonly nodeId: string
      readonly callId: string
      readonly attempt: number
      readonly earlierLinks?: readonly string[] | undefined
    }
  | { readonly type: 'cancel'; readonly nodeId: string; readonly callId: string }
  /** The task's name means different functions on different nodes. */
  | { readonly type: 'ambiguous'; readonly callId: string; readonly message: string }
  /** `attempts`: the number of nodes that have started the call. */
  | {
      readonly type: 'fail'
      readonly callId: string
      readonly reason: CallFailure
      readonly attempts: number
    }
