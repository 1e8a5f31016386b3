/**
 * A queue without duplicates. One iterator removes the values from the front, because a new iterator would first skip all
 * values that were removed before.
 */
export class WorkList {
  readonly #values = new Set<string>()
  #iterator: Iterator<string> | undefined

  /** Adds the value, unless it is already queued. */
  add(value: string): void {
    this.#values.add(value)
  }

  /** Removes and returns the first value. */
  shift(): string | undefined {
    if (this.#values.size === 0) return undefined
    this.#iterator ??= this.#values.values()
    const { done, value } = this.#iterator.next()
    if (done === true) {
      // An iterator at its end ignores later values.
      this.#iterator = undefined
      return this.shift()
    }
    this.#values.delete(value)
    return value
  }
}
