import type { Logger, Platform } from '@conclave/core'
import type { ClusterZnodes } from './layout.ts'
import type { Office } from './office.ts'

/** Something that a leader does during its term. */
export interface Duty {
  /** Resolves when the duties after this one may start. */
  start(): Promise<unknown> | void
  /** Ends the duty at once. The next leader takes over the unfinished work. */
  close(): Promise<unknown> | void
}

/** What the duties of one term have in common. */
export interface Term extends ClusterZnodes {
  readonly platform: Platform
  readonly logger: Logger
  readonly lease: Office
  readonly nodeId: string
  /** The duty cannot continue, so the term must end. */
  readonly onFailure: (error: unknown) => void
}
