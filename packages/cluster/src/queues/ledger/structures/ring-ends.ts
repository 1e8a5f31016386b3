import { FIRST_ROW, grown, NONE, rowColumn, type Row } from './columns.ts'
import { RowIndex } from './row-index.ts'

const FIRST_CAPACITY = 1_024
const RINGS_PER_STEP = 1_024

/** The first and the last entry of each fingerprint, while a `ShelfIndex` is built. */
export class RingEnds {
  #fingerprints: Float64Array = new Float64Array(FIRST_CAPACITY)
  #lastPlaces: Float64Array = new Float64Array(FIRST_CAPACITY)
  #firsts = rowColumn(FIRST_CAPACITY)
  #lasts = rowColumn(FIRST_CAPACITY)
  readonly #rings = new RowIndex(this.#fingerprints)
  #size = 0

  /** Appends an entry. Returns its predecessor, itself in a new ring, or `NONE` if it is out of order. */
  extend(key: { readonly fingerprint: number; readonly place: number }, entry: Row): Row {
    let ring = this.#rings.find(key.fingerprint)
    if (ring === NONE) ring = this.#open(key.fingerprint, entry)
    else if (key.place < this.#lastPlaces[ring]!) return NONE
    const last = this.#lasts[ring]!
    this.#lasts[ring] = entry
    this.#lastPlaces[ring] = key.place
    return last
  }

  /** Yields between short steps. */
  *visiting(visit: (fingerprint: number, first: Row, last: Row) => void): Generator<void> {
    for (let ring = FIRST_ROW; ring < this.#size; ring++) {
      visit(this.#fingerprints[ring]!, this.#firsts[ring]!, this.#lasts[ring]!)
      if (ring % RINGS_PER_STEP === 0) yield
    }
  }

  #open(fingerprint: number, entry: Row): Row {
    const ring = this.#size++ as Row
    if (ring === this.#fingerprints.length) {
      this.#rings.keys = this.#fingerprints = grown(this.#fingerprints, 2 * ring)
      this.#lastPlaces = grown(this.#lastPlaces, 2 * ring)
      this.#firsts = grown(this.#firsts, 2 * ring)
      this.#lasts = grown(this.#lasts, 2 * ring)
    }
    this.#fingerprints[ring] = fingerprint
    this.#firsts[ring] = this.#lasts[ring] = entry
    this.#rings.add(ring)
    return ring
  }
}
