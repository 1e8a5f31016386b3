import { closedClusterError } from '@conclave/client'
import { sleep, TimeoutError, UsageError } from '@conclave/core'
import type { TaskKind } from '../../base/tasks/step-request.ts'
import type { CopyOutcome, ServerCopies } from '../../storage/values/server-copies.ts'
import { ValueClient } from '../../storage/values/value-client.ts'
import { chunksOf } from '../../storage/values/value-files.ts'
import { encodeReference, isLarge, type ValueReference } from '../../storage/values/value-reference.ts'
import { within } from '../../base/znodes/within.ts'
import { InvalidInputError } from '../model/errors.ts'
import type { RoutedSource } from './leader-connection.ts'
import type { Entry } from './outbox.ts'
import type { Producer } from './producer.ts'
import { Upload } from './upload.ts'

/** How often an upload looks whether its add is over. */
const CHECK_MS = 100
/** The timeout of a sweep, which needs a leader. It is also the pause after a sweep that frees nothing. */
const SWEEP_MS = 1_000

/** A large input, or the large value of an event. */
interface LargeInput extends Pick<Entry, 'what' | 'waitMs'> {
  readonly text: string
}

/** Replaces large inputs with references, before the producer gets them. */
export class LargeInputs {
  readonly #source: RoutedSource
  readonly #producer: Pick<Producer, 'push' | 'isSending'>
  readonly #signal: AbortSignal
  /** The large entries that a leader may still apply. */
  readonly #held = new Map<Entry, { readonly input: LargeInput; readonly upload: Upload }>()
  readonly #unusedOwners: (owners: readonly string[]) => Promise<readonly string[]>
  #sweepAtMs = -Infinity

  /** `signal` aborts when the connection closes. */
  constructor(
    source: RoutedSource,
    producer: Pick<Producer, 'push' | 'isSending'>,
    signal: AbortSignal,
    unusedOwners: (owners: readonly string[]) => Promise<readonly string[]>,
  ) {
    this.#unusedOwners = unusedOwners
    this.#source = source
    this.#producer = producer
    this.#signal = signal
  }

  /** Resolves when the producer has the entry, or the entry has failed. */
  async forward(entry: Entry): Promise<void> {
    const { what, waitMs, line: text } = entry
    if (entry.isOver) return
    try {
      if (isLarge(text)) await this.#upload(entry, { what, waitMs, text })
      this.#signal.throwIfAborted()
      entry.atMs = this.#source.platform.clock.nowMs()
      this.#producer.push(entry)
    } catch (error) {
      this.#fail(entry, error)
    }
  }

  /** Repeats the uploads of earlier sessions. Returns `undefined` if the producer may send at once. */
  renew(sessionId: bigint): Promise<void> | undefined {
    if (this.#held.size === 0) return undefined
    const { route, platform } = this.#source
    // The session may have expired during a pause. A frame that is sent now would have an unknown outcome.
    if (!route.isSessionSafe) return sleep(platform.clock, CHECK_MS, this.#signal)
    const stale = [...this.#held].filter(
      ([{ isOver }, { upload }]) => !isOver && upload.sessionId !== sessionId,
    )
    const renewAll = async (): Promise<void> => {
      for (const [entry, { input }] of stale)
        if (!entry.isOver)
          await this.#upload(entry, input).catch((error: unknown) => this.#fail(entry, error))
    }
    return stale.length === 0 ? undefined : renewAll()
  }

  /** The leader has not found the uploads of these entries. */
  discard(entries: readonly Entry[]): void {
    for (const entry of entries) this.#held.get(entry)?.upload.end()
  }

  /** Calls `use` with the input, or with the reference of a large input. `uploadGone` repeats the upload. */
  async withInput<T>(
    kind: TaskKind,
    text: string,
    waitMs: number,
    use: (line: string) => Promise<T | 'uploadGone'>,
  ): Promise<T> {
    const input = { what: { kind, placing: undefined }, waitMs, text }
    for (;;) {
      const upload = isLarge(text) ? new Upload(this.#source.route, this.#source.platform.random) : undefined
      try {
        const answer = await use(upload === undefined ? text : await this.#store(upload, input))
        if (answer !== 'uploadGone') return answer
      } finally {
        upload?.end()
      }
    }
  }

  async #upload(entry: Entry, input: LargeInput): Promise<void> {
    const { what } = input
    const upload = new Upload(this.#source.route, this.#source.platform.random)
    try {
      entry.line = await this.#store(upload, input)
    } catch (error) {
      upload.end()
      throw error
    }
    if ('kind' in what) entry.what = { ...what, placing: { ...what.placing, inputOwner: upload.owner } }
    const earlier = this.#held.get(entry)
    this.#held.set(entry, { input, upload })
    if (earlier === undefined) void this.#endWhenOver(entry)
    else earlier.upload.end()
  }

  #fail(entry: Entry, error: unknown): void {
    if (!entry.isOver) entry.reject(this.#signal.aborted ? closedClusterError() : error)
    entry.isOver = true
  }

  /** Returns the reference. */
  async #store(upload: Upload, { what, text, waitMs: timeoutMs }: LargeInput): Promise<string> {
    const { platform, valueStore, route } = this.#source
    const { owner } = upload
    const name = 'kind' in what ? `the input of '${what.kind.task}'` : 'the value of the event'
    const refusal = (cause: string): Error => {
      const reason = `has ${text.length} characters, and ${cause}`
      return 'kind' in what
        ? new InvalidInputError(what.kind.task, `it ${reason}`)
        : new UsageError(`${name} ${reason}`)
    }
    const chunks = (): Iterable<Uint8Array> => chunksOf(text)
    const client = new ValueClient(this.#source)
    const copy = async (signal: AbortSignal): Promise<ValueReference> => {
      const reference = await client.replicate(owner, chunks, signal)
      if (reference === undefined) throw refusal(client.whyNoCopy())
      if (reference.places.length === 1)
        await this.#copyToServers(client.serverCopies, () =>
          client.serverCopies.keep(owner, reference, chunks(), { signal }),
        )
      // Only a host with a copy deletes a value from a `valueStore`, and the task may never run.
      if (valueStore !== undefined)
        await new ValueClient({ ...this.#source, valueStore: undefined }).copy(owner, chunks, {
          copies: 1,
          isStored: true,
        })
      return reference
    }
    const limits = { timeoutMs: Number.isFinite(timeoutMs) ? timeoutMs : undefined, signal: this.#signal }
    const inTime = <T>(step: (signal: AbortSignal) => Promise<T>): Promise<T> =>
      within(platform.clock, `storing ${name}`, limits, step)
    await inTime(signal => upload.begin(signal)).catch((error: unknown) => {
      if (error instanceof TimeoutError && route.trouble !== undefined) error.message += `; ${route.trouble}`
      throw error
    })
    if (route.putValue !== undefined)
      return encodeReference({ ...(await route.putValue(owner, text, this.#signal)), owner })
    // The timeout for the copies on nodes starts only after the wait for the store.
    const reference = await client.keep(owner, chunks, () => inTime(copy), this.#signal)
    return encodeReference({ ...reference, owner })
  }

  /**
   * Lets the add survive the loss of the only host that has its input, if the servers have room. The nodes
   * sweep only once a minute, so this process makes room itself. An add without a copy succeeds, too, and
   * `conclave status` counts it.
   */
  async #copyToServers(copies: ServerCopies, keep: () => Promise<CopyOutcome>): Promise<void> {
    const { clock } = this.#source.platform
    if ((await keep()) !== 'full' || clock.nowMs() < this.#sweepAtMs) return
    const limits = { timeoutMs: SWEEP_MS, signal: this.#signal }
    const sweep = (): Promise<boolean> => copies.sweep(this.#unusedOwners)
    if (await within(clock, 'the sweep', limits, sweep).catch(() => false)) await keep()
    else this.#sweepAtMs = clock.nowMs() + SWEEP_MS
  }

  /** Keeps the znode of an upload until its add is durable, or can no longer arrive. */
  async #endWhenOver(entry: Entry): Promise<void> {
    try {
      do await sleep(this.#source.platform.clock, CHECK_MS, this.#signal)
      while (!entry.isOver || this.#producer.isSending(entry))
      this.#held.get(entry)!.upload.end()
    } catch {
      // The connection has closed, and the znode ends with its session.
    }
    this.#held.delete(entry)
  }
}
