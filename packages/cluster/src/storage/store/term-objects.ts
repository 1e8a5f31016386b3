import type { Problem } from '../../base/znodes/damage.ts'

/** The data of an object, or why it is unusable. For `TermObjects.read`, `problem` is `MISSING` or `CHANGED`. */
export type Found = { readonly data: Buffer } | Problem

/**
 * The leader's use of the cluster's store for the cold pages of queues. Reads and writes repeat until the store answers, and reject
 * only when the term ends.
 */
export interface TermObjects {
  /** Whether pages may move there: the cluster has a store, and all its nodes can use stores. */
  readonly isOpen: boolean
  /** Whether all pages must move back to the servers, because the operator has turned the store off. */
  readonly isClosing: boolean
  /** Why the store answers no read now. A failed write or delete is only an `obstacle`. */
  readonly trouble: string | undefined
  /** The objects that fail or hang although the store answers, with the reasons. Their reads go on. */
  readonly unreadable: ReadonlyMap<string, string>
  /** Why no page can move to the store now. The error of a full queue includes this text. */
  readonly obstacle?: string | undefined
  /** Calls the listener when one of these five has changed. */
  onChange(listener: () => void): void
  /** Resolves to the name of a new object. No other term uses that name. */
  write(data: Uint8Array): Promise<string>
  /** Calls `onUnreadable` once if the object is or becomes `unreadable`. Other work must not wait for the answer then. */
  read(name: string, onUnreadable?: () => void): Promise<Found>
  /** Call this when a durable commit or manifest has stopped naming these objects, or if none has ever named them. */
  remove(names: readonly string[]): void
  /** Removes the objects of earlier terms, except these. Call it once, with all that the loaded ledger names. */
  sweep(named: ReadonlySet<string>): void
  /** Returns the path or URL of an object, for messages. */
  describe(name: string): string
}
