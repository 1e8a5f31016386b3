/** Lets the nodes with this id or machine name hand over their large values. Rejects only when the signal aborts. */
export type HandOver = (name: string, signal: AbortSignal) => Promise<void>

/** Runs one hand-over for each drained node or host that has no more work. */
export class HandOvers {
  readonly #handOver: HandOver
  readonly #onFinished: () => void
  readonly #begun = new Map<string, { readonly stopping: AbortController; isFinished: boolean }>()

  constructor(handOver: HandOver, onFinished: () => void) {
    this.#handOver = handOver
    this.#onFinished = onFinished
  }

  /** Begins the hand-overs of new names, and forgets all others. Returns the names whose hand-over has not finished. */
  update(names: readonly string[]): readonly string[] {
    for (const [name, { stopping }] of this.#begun) {
      if (names.includes(name)) continue
      stopping.abort()
      this.#begun.delete(name)
    }
    for (const name of names) if (!this.#begun.has(name)) void this.#run(name)
    return names.filter(name => !this.#begun.get(name)!.isFinished)
  }

  close(): void {
    this.update([])
  }

  async #run(name: string): Promise<void> {
    const handOver = { stopping: new AbortController(), isFinished: false }
    const { signal } = handOver.stopping
    this.#begun.set(name, handOver)
    try {
      await this.#handOver(name, signal)
    } catch (error) {
      if (!signal.aborted) throw error
    }
    handOver.isFinished = true
    if (!signal.aborted) this.#onFinished()
  }
}
