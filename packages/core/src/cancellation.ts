/**
 * A cheap `AbortController`. Most calls are never aborted, so it creates an `AbortSignal` only on demand.
 * It aborts with its parent, and keeps that parent alive.
 *
 * @internal
 */
export class Cancellation {
  readonly #parent: Cancellation | undefined
  #children: Set<Cancellation> | undefined
  #controller: AbortController | undefined
  #listener: ((reason: unknown) => void) | undefined
  #isAborted = false
  #reason: unknown

  constructor(parent?: Cancellation) {
    this.#parent = parent
    if (parent === undefined) return
    if (parent.#isAborted) this.abort(parent.#reason)
    else (parent.#children ??= new Set()).add(this)
  }

  /** Like `AbortSignal.aborted`. */
  get isAborted(): boolean {
    return this.#isAborted
  }

  /** `undefined` before the abort. */
  get reason(): unknown {
    return this.#reason
  }

  /** The first use creates it. */
  get signal(): AbortSignal {
    this.#controller ??= new AbortController()
    if (this.#isAborted) this.#controller.abort(this.#reason)
    return this.#controller.signal
  }

  /** Replaces the previous listener. Calls the new listener at once if the abort has already happened. */
  onAbort(listener: (reason: unknown) => void): void {
    this.#listener = listener
    if (this.#isAborted) listener(this.#reason)
  }

  /** Only the first call counts. */
  abort(reason: unknown): void {
    if (this.#isAborted) return
    this.#isAborted = true
    // A polyfill's signal may lack a reason.
    this.#reason = reason === undefined ? AbortSignal.abort().reason : reason
    for (const child of this.#children ?? []) child.abort(this.#reason)
    this.#controller?.abort(this.#reason)
    this.#listener?.(this.#reason)
  }

  /** Throws the reason. */
  throwIfAborted(): void {
    if (this.#isAborted) throw this.#reason
  }

  /** Stops following the parent. */
  detach(): void {
    if (this.#parent !== undefined) this.#parent.#children?.delete(this)
  }
}
