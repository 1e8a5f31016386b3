import type { IdRanges } from './id-ranges.ts'
import type { PackedOutcomes } from './outcome.ts'

/** The names of two objects with the same content. Many outcomes depend on each object of an index. */
export type Copies = readonly [string, string]

/** Outcomes in the store, and their index, as the manifest lists them. See "Outcomes" in docs/state-machines/queue.md. */
export interface Volume {
  /** Its `Contents`, which name all its other objects. */
  readonly contents: Copies
  readonly ids: IdRanges
  /** When its first and its last task have ended. */
  readonly firstMs: number
  readonly lastMs: number
  readonly writtenAtMs: number
  /** How many outcomes its index has, and its share of the size of a full volume. */
  readonly indexed: number
  readonly weight: number
  /** The volume no longer names the bundles that had expired by this time, nor those that a repair has given up. */
  readonly prunedAtMs: number
  readonly lost?: readonly string[] | undefined
  readonly nextPruneAtMs: number
  readonly expiresAtMs: number
  /** What it has had since `prunedAtMs`. */
  readonly outcomes: number
  readonly objects: number
  readonly bytes: number
}

export type StoredTotals = Pick<Volume, 'outcomes' | 'objects' | 'bytes'>

/** The outcomes in the store. No record changes them: the next fold makes each change durable, as for pages of outcomes. */
export class OutcomeVolumes {
  /** The oldest first. Each change replaces the array, so a reader can keep it. */
  volumes: readonly Volume[] = []
  /** The pages that have returned from the store. The next fold writes them. */
  readonly returned: PackedOutcomes[] = []
  /** What neither the ledger nor a reader needs. The next fold removes it. */
  readonly freedPages: number[] = []
  readonly freedObjects: string[] = []

  totals(): StoredTotals {
    const sum = (name: keyof StoredTotals): number => this.volumes.reduce((all, each) => all + each[name], 0)
    return { outcomes: sum('outcomes'), objects: sum('objects'), bytes: sum('bytes') }
  }
}
