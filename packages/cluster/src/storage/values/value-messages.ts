import type { Failures, Probe } from '../store/store-probe.ts'
import type { StoreLocation } from '../store/store-setting.ts'

/** What a process asks the `values` service of a node. The bytes of `write` are a line in Base64. Each request has one reply. */
export type ValueRequest =
  | { readonly type: 'read'; readonly jobId: string; readonly hash: string; readonly offset: number }
  /** The next bytes of a value. The last request has no bytes. `isStored`: the sender has put the value into the store. */
  | { readonly type: 'write'; readonly jobId: string; readonly isStored?: boolean | undefined }
  /** Asks which of these values the node has. Their names are lines, in the reply too. It fails on a leaving node. */
  | { readonly type: 'find' }
  /** Asks for the next names of values, sorted. The reply is `found`. */
  | { readonly type: 'list'; readonly after: string }
  /** Asks a drained node to copy its values to other hosts. */
  | { readonly type: 'handOver' }
  /** Asks whether the node finds this place of a store. The reply is `probed` or `noStore`, and `ready` without a probe. */
  | { readonly type: 'findStore'; readonly place: StoreLocation; readonly probe?: Probe }

/** The bytes of `chunk` are a line in Base64. */
export type ValueReply =
  | { readonly type: 'chunk' }
  | { readonly type: 'missing' }
  | { readonly type: 'ready' }
  | { readonly type: 'found' }
  | { readonly type: 'written'; readonly hash: string; readonly bytes: number }
  | { readonly type: 'handedOver' }
  /** The hand-over has left values that no other host has. */
  | { readonly type: 'stranded'; readonly reason: string }
  /** The reply to `findStore` with a probe. */
  | { readonly type: 'probed'; readonly failures: Failures }
  | { readonly type: 'noStore'; readonly reason: string }
  /** The node does not have the value, and the cluster's store does not answer the node. */
  | { readonly type: 'storeDown'; readonly reason: string }
  | { readonly type: 'failed'; readonly reason: string }

/** What a node has found at the place of a store. */
export type StoreFinding =
  | { readonly type: 'probed'; readonly failures: Failures }
  | { readonly type: 'noStore'; readonly reason: string }

/** Converts the reply to `findStore`. */
export function findingOf(reply: ValueReply): StoreFinding | undefined {
  return reply.type === 'probed' || reply.type === 'noStore' ? reply : undefined
}
