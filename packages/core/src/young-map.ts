/** The fewest deletions between two copies. */
const MIN_DELETIONS = 256

/**
 * A map for entries that come and go quickly. A `Map` that has reached the old generation of the heap leaves its outgrown
 * tables there, and they keep each deleted value alive until a major collection. So this map replaces itself while it is young.
 * An iterator may miss the changes that follow a deletion.
 *
 * @internal
 */
export class YoungMap<Key, Value> {
  #map = new Map<Key, Value>()
  #deletions = 0

  /** The number of entries. */
  get size(): number {
    return this.#map.size
  }

  /** Whether the key has an entry. */
  has(key: Key): boolean {
    return this.#map.has(key)
  }

  /** Returns `undefined` for an unknown key. */
  get(key: Key): Value | undefined {
    return this.#map.get(key)
  }

  /** A known key keeps its place in the order. */
  set(key: Key, value: Value): void {
    this.#map.set(key, value)
  }

  /** Ignores an unknown key. */
  delete(key: Key): void {
    if (!this.#map.delete(key) || ++this.#deletions < MIN_DELETIONS + this.#map.size) return
    this.#map = new Map(this.#map)
    this.#deletions = 0
  }

  /** Deletes all entries. */
  clear(): void {
    this.#map = new Map()
  }

  /** The oldest first. */
  keys(): IterableIterator<Key> {
    return this.#map.keys()
  }

  /** The oldest first. */
  values(): IterableIterator<Value> {
    return this.#map.values()
  }

  [Symbol.iterator](): IterableIterator<[Key, Value]> {
    return this.#map.entries()
  }
}
