import { setMaxListeners } from 'node:events'
import type { Outcome } from '@conclave/core'
import type { Call } from './calls.ts'
import type { Batch } from '../session/connection.ts'
import { AbortedError, type ErrorContext } from '../errors.ts'
import type { Watcher } from '../watches/watched-event.ts'

/** A request whose promise has not settled yet. */
export class PendingRequest {
  readonly call: Call
  /** The record for the protocol. Its paths include the chroot. */
  readonly request: unknown
  /** The path without the chroot, for errors. */
  readonly path: string | undefined
  readonly watcher: Watcher | undefined
  resolve!: (value: unknown) => void
  reject!: (error: unknown) => void
  /** The xid on the last connection. */
  xid = 0
  /** The batch on the present connection. `undefined` while the request waits for a connection. */
  batch: Batch | undefined = undefined
  /** The client has already sent the request on an earlier connection. */
  isRepeat = false
  /** The caller has aborted the request. The client ignores its reply. */
  abandoned = false
  next: PendingRequest | undefined = undefined

  constructor(call: Call, request: unknown, path: string | undefined, watcher: Watcher | undefined) {
    this.call = call
    this.request = request
    this.path = path
    this.watcher = watcher
  }

  get context(): ErrorContext {
    return { operation: this.call.name, path: this.path }
  }

  /** The server may have the request. */
  get wasSent(): boolean {
    return this.batch?.flushed === true
  }

  /** Only a write that was sent can have an unknown outcome. */
  get outcome(): Outcome {
    const { repeatable, isWrite = !repeatable } = this.call
    return isWrite && (this.wasSent || this.isRepeat) ? 'unknown' : 'not-applied'
  }

  /** Calls back just before the promise settles. */
  onSettled(callback: (error?: unknown) => void): void {
    const { resolve, reject } = this
    this.resolve = value => {
      callback()
      resolve(value)
    }
    this.reject = error => {
      callback(error)
      reject(error)
    }
  }

  /** Lets the signal reject the promise. Returns `false` if the signal has already aborted. */
  abortOn(signal: AbortSignal): boolean {
    const onAbort = (): void => {
      this.abandoned = true
      this.reject(new AbortedError({ ...this.context, outcome: this.outcome, cause: signal.reason }))
    }
    if (signal.aborted) {
      onAbort()
      return false
    }
    // Thousands of requests can share a signal. By default, Node.js warns of a leak above 10 listeners.
    setMaxListeners(0, signal)
    signal.addEventListener('abort', onAbort, { once: true })
    this.onSettled(() => signal.removeEventListener('abort', onAbort))
    return true
  }
}
