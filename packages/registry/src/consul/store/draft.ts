import type { KeyChange, KeyContent } from './change.ts'
import { bytesOf, type StoreState } from './store-state.ts'

export interface KeyVersion extends KeyContent {
  readonly modifyIndex: number
}

/** The keys of a state with the changes of a transaction that is not written yet. Later operations see the earlier ones. */
export class Draft {
  readonly state: StoreState
  /** The time since a restore that has lost locks, or `Infinity`. */
  readonly restoreAgeMs: number
  readonly changes: KeyChange[] = []
  /** `undefined` marks a deleted key. */
  readonly #changed = new Map<string, KeyVersion | undefined>()
  #keyCount: number
  #totalBytes: number

  constructor(state: StoreState, restoreAgeMs: number) {
    this.state = state
    this.restoreAgeMs = restoreAgeMs
    this.#keyCount = state.entries.size
    this.#totalBytes = state.totalBytes
  }

  /** The index that the transaction will have. */
  get index(): number {
    return this.state.index + 1
  }

  get keyCount(): number {
    return this.#keyCount
  }

  get totalBytes(): number {
    return this.#totalBytes
  }

  entry(key: string): KeyVersion | undefined {
    return this.#changed.has(key) ? this.#changed.get(key) : this.state.entries.get(key)
  }

  /** In no order. */
  entriesBelow(prefix: string): KeyVersion[] {
    return this.#current(this.state.entriesBelow(prefix).map(({ key }) => key)).filter(({ key }) =>
      key.startsWith(prefix),
    )
  }

  keysOf(session: string): string[] {
    return this.#current(this.state.keysOf(session)).flatMap(each =>
      each.session === session ? [each.key] : [],
    )
  }

  apply(change: KeyChange): void {
    this.changes.push(change)
    if (change.type === 'set') return this.#replace(change.key, { ...change, modifyIndex: this.index })
    const keys = change.isPrefix ? this.entriesBelow(change.key).map(({ key }) => key) : [change.key]
    for (const key of keys) this.#replace(key, undefined)
  }

  /** The entries of these stored keys and of all changed keys. */
  #current(stored: readonly string[]): KeyVersion[] {
    const keys = [...stored.filter(key => !this.#changed.has(key)), ...this.#changed.keys()]
    return keys.flatMap(key => this.entry(key) ?? [])
  }

  #replace(key: string, entry: KeyVersion | undefined): void {
    const old = this.entry(key)
    this.#keyCount += Number(entry !== undefined) - Number(old !== undefined)
    this.#totalBytes += (entry === undefined ? 0 : bytesOf(entry)) - (old === undefined ? 0 : bytesOf(old))
    this.#changed.set(key, entry)
  }
}
