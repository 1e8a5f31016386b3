import type { JuteReader, JuteWriter } from '@conclave/protocol'
import type { Requester } from '../limits.ts'
import type { Identity } from '../state/access.ts'
import type { DataTree } from '../state/data-tree.ts'
import type { Watcher } from '../state/watch-manager.ts'

/** The tree, and the client that sent the request. */
export interface ReadScope {
  readonly tree: DataTree
  readonly sessionId: bigint
  readonly identities: readonly Identity[]
  readonly watcher: Watcher
  readonly requester: Requester
}

/**
 * An operation that changes no znode. It writes the body of the reply and returns 0, or returns an error
 * code.
 */
export type ReadOperation = (scope: ReadScope, reader: JuteReader, writer: JuteWriter) => number

/**
 * An operation whose reply has no body. It runs before the reply is begun, so that watch events that it
 * triggers are sent first.
 */
export type BodylessOperation = (scope: ReadScope, reader: JuteReader) => number

/**
 * An operation that can take long. It yields between short steps, so that other clients are served meanwhile.
 * Returns an error code if it cannot begin.
 */
export type LongOperation = (scope: ReadScope, reader: JuteReader) => LongRun | number

/** Returns a function that writes the body of the reply, or an error code. */
export type LongRun = Generator<void, ((writer: JuteWriter) => void) | number>
