import { isCount, parseJson } from '@conclave/core'
import type { Readers } from './place-readers.ts'
import type { StoreHold } from './store-hold.ts'
import type { StoreKeeping } from './store-keeping.ts'

/** A hold also covers objects written up to this long after its start, because copying the servers' files takes time. */
export const COPY_MS = 3_600_000
/** Bounds the leader's memory, and the list in the store. */
export const MAX_UNUSED = 100_000
/** Unused objects are deleted early to keep this much of a disk free. */
export const RESERVE_BYTES: number = 256 * 2 ** 20

/** An object, or a whole place, that only snapshots of the servers may need. */
export interface Unused {
  readonly sinceMs: number
  readonly bytes: number
  /** The end of the hold that was active when it became unused, or 0. The snapshot of a later hold cannot need it. */
  readonly heldUntilMs: number
}

export interface KeepingRules extends StoreKeeping {
  readonly nowMs: number
  readonly hold: StoreHold | undefined
  readonly readers: Readers
  /** `Infinity` for a bucket. */
  readonly freeBytes: number
  /** An unused object stays for at least this time, even if a limit is exceeded. */
  readonly minMs: number
}

export type Limit = 'free space' | 'size' | 'number'

/**
 * Returns the objects to delete now. `unused` has the oldest first. `early` names the limit that forces an early
 * deletion. Unused objects take at most half of the space that a disk would have free without them, so the cluster has
 * room until the next decision.
 */
export function dueAmong<T extends Unused>(
  unused: readonly T[],
  rules: KeepingRules,
): { readonly due: readonly T[]; readonly early?: Limit | undefined } {
  const { nowMs, hold, readers } = rules
  if (readers === 'active') return { due: [] }
  const isHeld = (each: T): boolean => hold !== undefined && each.heldUntilMs > nowMs
  const kept = unused.filter(each => !isHeld(each))
  const due: T[] = []
  let bytes = kept.reduce((sum, each) => sum + each.bytes, 0)
  let spareBytes = rules.freeBytes - RESERVE_BYTES
  let early: Limit | undefined
  const exceeded = (): Limit | undefined => {
    if (bytes > spareBytes) return 'free space'
    if (bytes > rules.maxBytes) return 'size'
    return kept.length - due.length > MAX_UNUSED ? 'number' : undefined
  }
  for (const each of kept) {
    // The age can be negative if the clock of an earlier leader was ahead.
    const ageMs = Math.max(0, nowMs - each.sinceMs)
    if (ageMs < rules.minMs) return { due, early }
    if (ageMs < rules.forMs || readers === 'stalled') {
      if (exceeded() === undefined) break
      early = exceeded()
    }
    due.push(each)
    bytes -= each.bytes
    spareBytes += each.bytes
  }
  for (const each of unused) {
    if (spareBytes >= 0 || nowMs - each.sinceMs < rules.minMs) break
    if (!isHeld(each)) continue
    early = 'free space'
    due.push(each)
    spareBytes += each.bytes
  }
  return { due, early }
}

export interface UnusedObject extends Unused {
  readonly name: string
}

/** An entry of the object `HELD`. Without `bytes`, the reader must measure the object. */
export type ListedObject = Omit<UnusedObject, 'bytes'> & { readonly bytes?: number }

/**
 * Reads the object `HELD`. Release 0.4.0 has stored only the first two fields of each entry. Such an
 * object has no age yet, so its `sinceMs` is `Infinity`, which JSON stores as `null`.
 */
export function decodeUnused(data: Uint8Array | undefined): ListedObject[] {
  const value = parseJson(data ?? null)
  return (Array.isArray(value) ? value : []).flatMap((entry: unknown) => {
    const [name, heldUntilMs, sinceMs, bytes]: unknown[] = Array.isArray(entry) ? entry : []
    if (typeof name !== 'string' || !isCount(heldUntilMs)) return []
    return isCount(sinceMs) && isCount(bytes)
      ? { name, heldUntilMs, sinceMs, bytes }
      : { name, heldUntilMs, sinceMs: Infinity }
  })
}

/**
 * The unused objects of one place. An earlier term's list supplies their ages, but an object counts as unused only after
 * `add` in this term.
 */
export class UnusedObjects {
  /** Increases whenever the result of `encode` changes. */
  revision = 0
  readonly #unused = new Map<string, UnusedObject>()
  readonly #inherited: Map<string, ListedObject>
  /** The objects that existed once the snapshot for the hold of `atMs` was complete. */
  #covered: { readonly atMs: number; readonly names: ReadonlySet<string> } | undefined

  /** `data` is an earlier term's result of `encode`. Without `data`, the ages restart, so objects only stay longer. */
  constructor(data: Uint8Array | undefined) {
    this.#inherited = new Map(decodeUnused(data).map(entry => [entry.name, entry]))
  }

  get size(): number {
    return this.#unused.size
  }

  has(name: string): boolean {
    return this.#unused.has(name)
  }

  oldestFirst(): UnusedObject[] {
    return [...this.#unused.values()].sort((a, b) => a.sinceMs - b.sinceMs)
  }

  inheritedBytesOf(name: string): number | undefined {
    return this.#inherited.get(name)?.bytes
  }

  add(name: string, bytes: number, { hold, nowMs }: Pick<KeepingRules, 'hold' | 'nowMs'>): void {
    const known = this.#unused.get(name) ?? this.#inherited.get(name)
    const isCovered = this.#covered?.atMs !== hold?.atMs || this.#covered?.names.has(name) === true
    const heldUntilMs = known?.heldUntilMs ?? (hold !== undefined && isCovered ? hold.untilMs : 0)
    const sinceMs = Math.min(known?.sinceMs ?? Infinity, Math.floor(nowMs))
    this.#inherited.delete(name)
    this.#unused.set(name, { name, bytes, heldUntilMs, sinceMs })
    if (sinceMs !== known?.sinceMs) this.revision++
  }

  /** Call this for objects that are deleted, or in use again. */
  forget(names: Iterable<string>): void {
    for (const name of names) if (this.#unused.delete(name) || this.#inherited.delete(name)) this.revision++
  }

  /** Drops the entries of earlier terms that this term has not confirmed. */
  forgetInherited(): void {
    this.forget(this.#inherited.keys())
  }

  /** These objects keep their age, but count as unused only after another `add`. */
  doubt(matches: (name: string) => boolean): void {
    for (const [name, entry] of this.#unused) {
      if (!matches(name)) continue
      this.#unused.delete(name)
      this.#inherited.set(name, entry)
    }
  }

  needsListing({ atMs }: StoreHold, nowMs: number): boolean {
    return nowMs >= atMs + COPY_MS && this.#covered?.atMs !== atMs
  }

  /** Limits the hold to `names`, which are all objects in the store. The hold's snapshots cannot need a later object. */
  cover({ atMs }: StoreHold, names: readonly string[]): void {
    this.#covered = { atMs, names: new Set(names) }
  }

  encode(): Buffer {
    const entries = [...[...this.#inherited].slice(-MAX_UNUSED), ...this.#unused]
    return Buffer.from(
      JSON.stringify(entries.map(([name, each]) => [name, each.heldUntilMs, each.sinceMs, each.bytes])),
    )
  }
}
