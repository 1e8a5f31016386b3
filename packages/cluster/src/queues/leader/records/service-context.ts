import type { Clock } from '@conclave/core'
import type { TermObjects } from '../../../storage/store/term-objects.ts'
import type { Loss } from '../../../base/znodes/damage.ts'
import type { Ledger } from '../../ledger/ledger.ts'
import type { QueueMachine } from '../../machine/queue-machine.ts'

/** What the parts of a `QueueService` share. */
export interface ServiceContext {
  readonly machine: QueueMachine
  readonly ledger: Ledger
  readonly objects: TermObjects
  readonly clock: Clock
  /** Performs the machine's effects. */
  readonly flush: () => void
  readonly onDamage?: ((damage: Loss) => void) | undefined
  readonly onFailure: (error: unknown) => void
  /** Aborts when the term ends. */
  readonly signal: AbortSignal
}
