import { Amendments } from './amendments.ts'
import type { IdRanges } from '../structures/id-ranges.ts'
import type { PackedOutcomes } from './outcome.ts'

/** The names of two identical objects. Indexes are stored twice, because many outcomes depend on them. */
export type Copies = readonly [string, string]

/** Outcomes in the store with their index, as the manifest lists them. See `archive-machine.ts`. */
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
  /** Bundles that had expired by this time, and `lost` bundles, no longer belong to the volume. */
  readonly prunedAtMs: number
  readonly lost?: readonly string[] | undefined
  readonly nextPruneAtMs: number
  readonly expiresAtMs: number
  /** The totals as of `prunedAtMs`. */
  readonly outcomes: number
  readonly objects: number
  readonly bytes: number
}

export type StoredTotals = Pick<Volume, 'outcomes' | 'objects' | 'bytes'>

/** The outcomes in the store. Changes are not logged: the next fold makes them durable. */
export class OutcomeVolumes {
  /** The oldest first. Each change replaces the array, so a reader can keep it. */
  volumes: readonly Volume[] = []
  /** They also apply to the pages on the servers. Unlike the other fields, they follow from the log. */
  readonly amendments = new Amendments()
  /** The pages that have returned from the store, or were amended. The next fold writes them. */
  readonly returned: PackedOutcomes[] = []
  /** The next fold deletes these, because neither the ledger nor a reader needs them. */
  readonly freedPages: number[] = []
  readonly freedObjects: string[] = []

  totals(): StoredTotals {
    const sum = (name: keyof StoredTotals): number => this.volumes.reduce((all, each) => all + each[name], 0)
    return { outcomes: sum('outcomes'), objects: sum('objects'), bytes: sum('bytes') }
  }
}
