import type { IdRanges } from '../ledger/structures/id-ranges.ts'
import { countOf, type Summary } from '../ledger/outcomes/outcome-summary.ts'
import type { Copies, Volume } from '../ledger/outcomes/outcome-volumes.ts'
import type { Outcome } from '../ledger/outcomes/outcome.ts'
import type { OutcomeStatus } from '../model/messages.ts'
import { encodeBody, splitHeader } from '../model/stored-lines.ts'

/** A volume is full at either limit. The first bounds a merge, and the second bounds a look-up. */
const FULL_OUTCOMES = 2 ** 24
const FULL_CONTENTS_BYTES = 512 * 1024
/** A bundle may outlast its outcomes by this share of their retention, so that removals come in batches. */
const PRUNE_SLACK = 1 / 16

export interface BundleEntry extends Summary {
  readonly object: string
  readonly bytes: number
  readonly firstId: number
  readonly lastId: number
  /** The indexes may name outcomes that the bundle no longer has. */
  readonly isAmended?: true
}

export interface BlockEntry {
  readonly copies: Copies
  readonly bytes: number
  readonly first: number
  readonly last: number
}

export type IndexName = 'ids' | 'keys'

/** The objects of a volume. Its two indexes name a bundle by its position in this list. */
export interface Contents extends Readonly<Record<IndexName, readonly BlockEntry[]>> {
  readonly bundles: readonly BundleEntry[]
}

/** Most bundles have the same names of tasks, so each name is stored once. */
interface StoredContents extends Omit<Contents, 'bundles'> {
  readonly names: readonly Outcome['name'][]
  readonly bundles: readonly (Omit<BundleEntry, 'tallies'> & {
    readonly tallies: readonly (readonly [name: number, status: OutcomeStatus, count: number])[]
  })[]
}

export function encodeContents(contents: Contents): Buffer {
  const names: Outcome['name'][] = []
  const positions = new Map<string, number>()
  const positionOf = (name: Outcome['name']): number => {
    const key = `${name.queue} ${name.task}`
    if (!positions.has(key)) positions.set(key, names.push(name) - 1)
    return positions.get(key)!
  }
  const bundles = contents.bundles.map(bundle => ({
    ...bundle,
    tallies: bundle.tallies.map(({ name, status, count }) => [positionOf(name), status, count] as const),
  }))
  return encodeBody({ ...contents, names, bundles } satisfies StoredContents)
}

/** Throws `CorruptQueueError` and `NewerFormatError`. */
export function decodeContents(data: Buffer, path: string): Contents {
  const { names, bundles, ids, keys } = splitHeader<StoredContents>(data, path).header
  return {
    ids,
    keys,
    bundles: bundles.map(bundle => ({
      ...bundle,
      tallies: bundle.tallies.map(([at, status, count]) => ({ name: names[at]!, status, count })),
    })),
  }
}

/** Whether the volume still names this bundle of its contents. */
export function isNamed({ prunedAtMs, lost }: Volume, { expiresAtMs, object }: BundleEntry): boolean {
  return expiresAtMs > prunedAtMs && lost?.includes(object) !== true
}

/** Returns all objects of a volume. If `contents` is unreadable, only its own two copies are known. */
export function objectsOf(volume: Volume, contents: Contents | undefined): string[] {
  const { bundles = [], ids = [], keys = [] } = contents ?? {}
  return [
    ...bundles.filter(bundle => isNamed(volume, bundle)).map(({ object }) => object),
    ...[...ids, ...keys].flatMap(({ copies }) => copies),
    ...volume.contents,
  ]
}

export function newVolume(
  contents: Contents,
  written: { readonly copies: Copies; readonly bytes: number; readonly ids: IdRanges; readonly atMs: number },
): Volume {
  const { bundles } = contents
  const blocks = [...contents.ids, ...contents.keys]
  const outcomes = sum(bundles, ({ tallies }) => countOf(tallies))
  return {
    contents: written.copies,
    ids: written.ids,
    firstMs: least(bundles, ({ firstMs }) => firstMs),
    lastMs: -least(bundles, ({ lastMs }) => -lastMs),
    writtenAtMs: written.atMs,
    indexed: outcomes,
    weight: Math.max(outcomes / FULL_OUTCOMES, written.bytes / FULL_CONTENTS_BYTES),
    prunedAtMs: 0,
    ...expiryOf(bundles),
    outcomes,
    objects: bundles.length + 2 * (blocks.length + 1),
    bytes: sum(bundles, ({ bytes }) => bytes) + 2 * (sum(blocks, ({ bytes }) => bytes) + written.bytes),
  }
}

/** Returns the volume without its expired bundles, or `undefined` if it has no others. */
export function pruned(volume: Volume, { bundles }: Contents, nowMs: number): Volume | undefined {
  const next = { ...volume, prunedAtMs: nowMs }
  const kept = bundles.filter(bundle => isNamed(next, bundle))
  if (kept.length === 0) return undefined
  const expired = bundles.filter(({ expiresAtMs }) => expiresAtMs > volume.prunedAtMs && expiresAtMs <= nowMs)
  return {
    ...next,
    ...expiryOf(kept),
    outcomes: sum(kept, ({ tallies }) => countOf(tallies)),
    objects: volume.objects - expired.length,
    bytes: volume.bytes - sum(expired, ({ bytes }) => bytes),
  }
}

function expiryOf(bundles: readonly BundleEntry[]): Pick<Volume, 'nextPruneAtMs' | 'expiresAtMs'> {
  const expiresAtMs = -least(bundles, each => -each.expiresAtMs)
  const dueAtMs = least(bundles, each => each.expiresAtMs + PRUNE_SLACK * (each.expiresAtMs - each.lastMs))
  return { nextPruneAtMs: Math.min(Math.ceil(dueAtMs), expiresAtMs), expiresAtMs }
}

function sum<T>(items: readonly T[], numberOf: (item: T) => number): number {
  return items.reduce((all, item) => all + numberOf(item), 0)
}

function least<T>(items: readonly T[], numberOf: (item: T) => number): number {
  return items.reduce((low, item) => Math.min(low, numberOf(item)), Infinity)
}
