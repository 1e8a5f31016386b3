import { isCount, parseJson } from '@conclave/core'
import type { StoreHold } from './store-hold.ts'

/** A hold also covers the objects of the following hour, so that a copy of the servers' files can take that long. */
export const COPY_MS = 3_600_000

/**
 * Decides which unused objects must stay for snapshots of the servers. Such an object stays until the end of the hold under which
 * it has become unused. A later hold does not extend that, because its snapshot cannot name the object.
 */
export class HeldObjects {
  /** The time from which each held object may be deleted. */
  readonly #deadlines = new Map<string, number>()
  /** The deadlines of earlier terms, until an object turns out to be unused. */
  #inherited: Map<string, number> | undefined
  /** A restored snapshot uses objects again that have a deadline from before the restore. */
  readonly #used = new Set<string>()
  /** The objects that existed when the snapshot of the hold at this time was complete. */
  #covered: { readonly atMs: number; readonly names: ReadonlySet<string> } | undefined

  get names(): Iterable<string> {
    return this.#deadlines.keys()
  }

  get needsInherited(): boolean {
    return this.#inherited === undefined
  }

  /** Takes what `encode` has returned in an earlier term. Without that, the objects only stay longer. */
  inherit(data: Uint8Array | undefined): void {
    const value = parseJson(data ?? null)
    const isEntry = (entry: unknown): entry is [string, number] =>
      Array.isArray(entry) && typeof entry[0] === 'string' && isCount(entry[1])
    this.#inherited ??= new Map(Array.isArray(value) ? value.filter(isEntry) : [])
  }

  encode(): Buffer {
    return Buffer.from(JSON.stringify([...this.#deadlines]))
  }

  needsListing({ atMs }: StoreHold, nowMs: number): boolean {
    return nowMs >= atMs + COPY_MS && this.#covered?.atMs !== atMs
  }

  /** Takes the names of all objects in the store. No snapshot of this hold names a later object. */
  cover({ atMs }: StoreHold, names: readonly string[]): void {
    this.#covered = { atMs, names: new Set(names) }
  }

  markUsed(names: Iterable<string>): void {
    for (const name of names) {
      this.#deadlines.delete(name)
      this.#used.add(name)
    }
  }

  /** Splits unused objects into those that may be deleted now, and the others. `hasNews`: `encode` returns further objects. */
  screen(
    names: readonly string[],
    hold: StoreHold | undefined,
    nowMs: number,
  ): { readonly due: readonly string[]; readonly hasNews: boolean; readonly nextDueAtMs: number } {
    const due: string[] = []
    let [hasNews, nextDueAtMs] = [false, Infinity]
    for (const name of names) {
      const inherited = this.#used.delete(name) ? undefined : this.#inherited?.get(name)
      this.#inherited?.delete(name)
      const known = this.#deadlines.get(name) ?? inherited
      const deadline = hold === undefined ? 0 : (known ?? (this.#covers(hold, name) ? hold.untilMs : 0))
      if (deadline <= nowMs) {
        this.#deadlines.delete(name)
        due.push(name)
      } else {
        this.#deadlines.set(name, deadline)
        hasNews ||= known === undefined
        nextDueAtMs = Math.min(nextDueAtMs, deadline)
      }
    }
    return { due, hasNews, nextDueAtMs }
  }

  #covers({ atMs }: StoreHold, name: string): boolean {
    return this.#covered?.atMs !== atMs || this.#covered.names.has(name)
  }
}
