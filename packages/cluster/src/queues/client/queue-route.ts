import type { BackoffOptions, Network } from '@conclave/core'
import type { EventsOptions } from '../../jobs/job-events.ts'
import type { TaskEvent } from '../../base/tasks/task-event.ts'
import type { ValueReference } from '../../storage/values/value-reference.ts'
import type { LeaderAddress } from '../model/leader-address.ts'
import type { Request } from '../model/messages.ts'
import type { Entry } from './outbox.ts'

/** How a process reaches its queues: through the servers (`DirectRoute`), or through a hub. */
export interface QueueRoute {
  /** The session that owns the znodes of this process's producer and uploads. Absent after its end. */
  readonly sessionId: bigint | undefined
  /** Whether that session cannot have expired yet. */
  readonly isSessionSafe: boolean
  /** Whether adds can wait on the servers while no leader answers. Otherwise they wait in this process. */
  readonly hasInbox: boolean
  /** Replaces the default timeouts of adds, requests and calls, except the wait for room in a full queue. */
  readonly outageMs: number | undefined
  /** A link is replaced if its leader answers no frame for this long. */
  readonly silenceMs: number
  /** The pauses between attempts at a link. */
  readonly backoff: BackoffOptions
  /** Why the route leads nowhere, or takes no writes. */
  readonly trouble: string | undefined
  /** Returns why this process's credential does not allow the act. The other side enforces that, and this gives callers the reason. */
  refusalOf(act: Entry['what'] | Request | 'watch'): Error | undefined
  /** Stores a large value. Without this method, the process copies values to the nodes itself. */
  putValue?(owner: string, text: string, signal: AbortSignal): Promise<ValueReference>
  hasQueues(): Promise<boolean>
  /** Creates the queues if necessary. */
  prepare(signal: AbortSignal): Promise<void>
  findLeader(listener: LeaderListener): LeaderFinder
  /** Reserves ids, and creates the znode of their producer. */
  register(
    count: number,
    signal: AbortSignal,
  ): Promise<{ readonly producer: number; readonly sessionId: bigint }>
  /** Creates the znode of an upload. Resolves to its session. */
  beginUpload(owner: string, signal: AbortSignal): Promise<bigint | undefined>
  /** Removes the znode of a producer or of an upload in the background. */
  release(name: number | string): void
  readValue(reference: ValueReference, signal: AbortSignal): Promise<unknown>
  /** See `taskEvents`. */
  events(
    id: string,
    untilOver: (signal: AbortSignal) => Promise<unknown>,
    options: EventsOptions,
  ): AsyncIterable<TaskEvent>
  /** Says why the leader does not serve this process. Never rejects. */
  whyUnserved(connection: LeaderState | undefined): Promise<string | undefined>
}

export interface LeaderState {
  readonly isOpen: boolean
  readonly failure: (LeaderAddress & { readonly reason: string }) | undefined
}

export interface LeaderListener {
  onAddress(): void
  /** The servers have lost the queues. Without `isGone`, new or restored queues have replaced them. */
  onLost(isGone: boolean): void
}

/** Follows the address of the node that serves the queues. */
export interface LeaderFinder {
  readonly address: LeaderAddress | undefined
  start(): Promise<Pick<Network, 'connect'>>
  close(): Promise<void>
}

/** Provides a leader while no node runs. */
export interface LeaderOnDemand {
  /** Dispose of the result when the request is over. */
  need(isLinked: boolean): Disposable
  close(): Promise<void>
}
