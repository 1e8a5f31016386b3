/** What a caller sends to a node. The input and the result are lines of JSON, as in the messages of the leader. */
export type CallerMessage =
  /** With `pool`, a handler of that pool runs the task. */
  | {
      readonly type: 'call'
      /** How much longer the caller waits. */
      readonly timeoutMs?: number | undefined
      readonly pool?: string | undefined
      readonly callId: string
      readonly task: string
      readonly attempt: number
      /**
       * The earlier links on which the caller has sent this attempt. With this field, the call outlasts its link, and the node
       * keeps the answer until a `cancel`. Only a node that names its links gets it.
       */
      readonly earlierLinks?: readonly string[] | undefined
      /** The caller takes the place of another caller, which has begun the call. The node never begins it. */
      readonly adopts?: true | undefined
      /** The node announces a large result with `waiting`, and sends it after `fetch`. */
      readonly fetches?: true | undefined
    }
  | { readonly type: 'fetch'; readonly callId: string }
  /** Nobody waits for the answers to these calls any more. */
  | { readonly type: 'cancel'; readonly callId: string; readonly others?: readonly string[] | undefined }

/** What a node answers. */
export type CallAnswer = {
  readonly type: 'answer'
  readonly callId: string
  /**
   * `full`: the node has too many calls. `leaving`: it leaves the cluster, or the pool takes no calls now. In both cases the call
   * has not run to its end. `lost`: the attempt may have begun on an earlier link, and the node has no answer. `waiting`: see `fetches`.
   */
  readonly end: 'succeeded' | 'failed' | 'full' | 'leaving' | 'lost' | 'waiting'
  /** With `waiting`: the size of the result. */
  readonly chars?: number
  /** With `full`: the node takes no call at all, because a health check fails for this reason. */
  readonly healthProblem?: string
}
