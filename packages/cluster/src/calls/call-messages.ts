/** What a caller sends to a node. The input and the result are lines of JSON, as in the messages of the leader. */
export type CallerMessage =
  /** With `pool`, a handler of that pool runs the task. */
  | {
      readonly type: 'call'
      readonly pool?: string | undefined
      readonly callId: string
      readonly task: string
      readonly attempt: number
    }
  /** Nobody waits for the answer any more. */
  | { readonly type: 'cancel'; readonly callId: string }

/** What a node answers. */
export type CallAnswer = {
  readonly type: 'answer'
  readonly callId: string
  /**
   * `full`: the node has too many calls. `leaving`: it leaves the cluster, or the pool takes no calls now.
   * In both cases the call has not run to its end.
   */
  readonly end: 'succeeded' | 'failed' | 'full' | 'leaving'
  /** With `full`: the node takes no call at all, because a health check fails for this reason. */
  readonly healthProblem?: string
}
