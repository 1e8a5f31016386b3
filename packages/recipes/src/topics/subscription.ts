import type { WaitOptions } from '../wait.ts'

/** Why a subscriber has not handled one or more messages. */
export interface MissedMessages {
  /**
   * - `behind`: the topic has dropped messages before this subscriber read them.
   * - `reset`: the topic was removed or replaced, for example by a restore.
   * - `invalid`: the schema has rejected one message, or the handler has thrown.
   *
   * After the first two, the subscription continues with the next new message.
   */
  readonly reason: 'behind' | 'reset' | 'invalid'
  /** The error of an `invalid` message. */
  readonly error?: unknown
}

/** `timeoutMs` limits only the call of `subscribe`, and is 30,000 by default. `signal` also closes the subscription. */
export interface SubscribeOptions extends WaitOptions {
  /** Runs in place of the messages that the handler has missed. Clear your cache or reload your state here. */
  readonly onMissed: (missed: MissedMessages) => unknown
  /**
   * While a message has waited longer than this for its handler to finish, `isLive` is `false`, so that you can bypass a stale cache.
   * Pass `Infinity` if the handler is slow by design. Lag causes a warning after this time, or after 5,000 ms without a limit. Default 5,000.
   */
  readonly maxLagMs?: number | undefined
  /** Called at each change of `isLive`. */
  readonly onLive?: ((isLive: boolean) => unknown) | undefined
}

/** It lasts through reconnections and expired sessions, until it or its client is closed. */
export interface Subscription extends AsyncDisposable {
  /** `false` from a detected disconnection, a gap or more lag than `maxLagMs` until the subscriber has caught up, and after `close`. */
  readonly isLive: boolean
  /** No callback starts after this call. It does not wait for a running handler, so a handler may call it. */
  close(): Promise<void>
}
