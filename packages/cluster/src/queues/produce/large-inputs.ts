import { NodeExistsError } from '@conclave/client'
import { ClosedError, orAborted, sleep, TimeoutError, UsageError, uuid } from '@conclave/core'
import { limited } from '@conclave/recipes'
import { untilAnswered } from '../../store/until-answered.ts'
import type { TaskKind } from '../../tasks/step-request.ts'
import { inputOwnerOf, isQueuedOwner, ownerNameOf } from '../../values/queued-owner.ts'
import { MAX_SERVER_COPY_BYTES, type ServerCopies } from '../../values/server-copies.ts'
import { ValueClient } from '../../values/value-client.ts'
import { chunksOf } from '../../values/value-files.ts'
import { encodeReference, isLarge, type ValueReference } from '../../values/value-reference.ts'
import { InvalidInputError, QueueFullError } from '../model/errors.ts'
import type { QueueSource } from './keeper-line.ts'
import type { Entry } from './outbox.ts'
import type { Producer } from './producer.ts'
import { ensureQueues } from './registration.ts'

/** How often an upload looks whether its add is over. */
const CHECK_MS = 100
const ROOM_CHECK_MS = 500

const SINGLE_HOST = `only one host can keep it, and the servers have ${MAX_SERVER_COPY_BYTES / 2 ** 20} MiB for all such values; add a host, or a store with 'conclave store set'`

/** A large input, or the large value of an event, on its way into a queue. */
interface Upload {
  readonly owner: string
  readonly what: Entry['what']
  readonly text: string
  /** The session of the znode that keeps the nodes from sweeping the input. */
  sessionId?: bigint
}

interface Protection {
  readonly waitMs: number
  readonly isStored: boolean
  readonly isNeeded: () => boolean
}

/** Replaces large inputs with references, before the producer gets them. */
export class LargeInputs {
  readonly #source: QueueSource
  readonly #producer: Pick<Producer, 'push' | 'isSending'>
  readonly #signal: AbortSignal
  readonly #unusedOwners: (owners: readonly string[]) => Promise<readonly string[]>

  /** `signal` aborts when the connection closes. */
  constructor(
    source: QueueSource,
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
    const { what } = entry
    const { clock, random } = this.#source.platform
    if (entry.isOver) return
    const upload = isLarge(entry.line)
      ? { owner: inputOwnerOf(uuid(random)), what, text: entry.line }
      : undefined
    try {
      if (upload !== undefined) {
        entry.line = await this.#store(upload, entry.waitMs)
        if ('kind' in what) entry.what = { ...what, placing: { ...what.placing, inputOwner: upload.owner } }
      }
      this.#signal.throwIfAborted()
      entry.atMs = clock.nowMs()
      this.#producer.push(entry)
    } catch (error) {
      if (!entry.isOver)
        entry.reject(this.#signal.aborted ? new ClosedError('the connection to the cluster') : error)
      entry.isOver = true
    }
    if (upload === undefined) return
    const isNeeded = (): boolean => !entry.isOver || this.#producer.isSending(entry)
    void this.#protect(upload, { waitMs: entry.waitMs, isStored: entry.line !== upload.text, isNeeded })
  }

  /** Calls `use` with the text, or with its reference if it is large. The nodes keep the value until `use` has settled. */
  async withInput<T>(
    kind: TaskKind,
    text: string,
    waitMs: number,
    use: (line: string) => Promise<T>,
  ): Promise<T> {
    if (!isLarge(text)) return use(text)
    const owner = inputOwnerOf(uuid(this.#source.platform.random))
    const upload = { owner, what: { kind, placing: undefined }, text }
    let isOver = false
    const line = await this.#store(upload, waitMs).catch((error: unknown) => {
      void this.#protect(upload, { waitMs, isStored: false, isNeeded: () => false })
      throw error
    })
    void this.#protect(upload, { waitMs, isStored: true, isNeeded: () => !isOver })
    return use(line).finally(() => (isOver = true))
  }

  /** Returns the reference. */
  async #store(upload: Upload, timeoutMs: number): Promise<string> {
    const { zk, layout, platform, valueStore } = this.#source
    const { owner, what, text } = upload
    const name = 'kind' in what ? `the input of '${what.kind.task}'` : 'the value of the event'
    const refusal = (cause: string): Error => {
      const reason = `has ${text.length} characters, and ${cause}`
      return 'kind' in what
        ? new InvalidInputError(what.kind.task, `it ${reason}`)
        : new UsageError(`${name} ${reason}`)
    }
    const claim = async (): Promise<void> => {
      await ensureQueues(this.#source)
      await zk
        .create(layout.queues.producer(ownerNameOf(owner)), null, { mode: 'ephemeral' })
        .catch((error: unknown) => {
          if (!(error instanceof NodeExistsError)) throw error
        })
      upload.sessionId = zk.session.sessionId
    }
    let lack: string | undefined
    const chunks = (): Iterable<Uint8Array> => chunksOf(text)
    const client = new ValueClient(this.#source)
    const copy = async (signal: AbortSignal): Promise<ValueReference> => {
      const reference = await client.copy(owner, chunks, { copies: 2 })
      if (reference === undefined) throw refusal(client.whyNoCopy())
      // The add must survive the loss of the only host that has its input.
      while (reference.places.length === 1) {
        const outcome = await client.serverCopies.keep(owner, reference, chunks(), { signal })
        if (outcome === 'kept') break
        if (outcome === 'tooLarge') throw refusal(SINGLE_HOST)
        lack = SINGLE_HOST
        await this.#makeRoom(client.serverCopies, signal)
      }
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
      limited(platform.clock, `storing ${name}`, limits, signal => orAborted(step(signal), signal))
    await inTime(signal => untilAnswered(zk, claim, signal))
    // The wait for a store that is down does not use up the time of the nodes.
    const reference = await client
      .keep(owner, chunks, () => inTime(copy), this.#signal)
      .catch((error: unknown) => {
        if (!(error instanceof TimeoutError) || lack === undefined) throw error
        throw 'kind' in what
          ? new QueueFullError(what.kind.queue, `${name} is large, and ${lack}`)
          : refusal(lack)
      })
    return encodeReference({ ...reference, owner })
  }

  /** The nodes sweep only once a minute, which would limit the rate of large adds. Waits a little if nothing can go. */
  async #makeRoom(copies: ServerCopies, signal: AbortSignal): Promise<void> {
    const owners = (await copies.owners()).filter(isQueuedOwner)
    const unused = new Set(await this.#unusedOwners(owners).catch(() => []))
    if (unused.size > 0) await copies.sweep(owner => !unused.has(owner))
    else await sleep(this.#source.platform.clock, ROOM_CHECK_MS, signal)
    signal.throwIfAborted()
  }

  /** Keeps the znode of an upload until its add is durable, or can no longer arrive. */
  async #protect(upload: Upload, { waitMs, isStored, isNeeded }: Protection): Promise<void> {
    const { zk, layout, platform } = this.#source
    try {
      do {
        await sleep(platform.clock, CHECK_MS, this.#signal)
        // The znode has gone with its session, so the nodes may have removed the input.
        if (upload.sessionId !== zk.session.sessionId && isStored)
          await this.#store(upload, waitMs).catch(() => {})
      } while (isNeeded())
      await untilAnswered(
        zk,
        () => zk.delete(layout.queues.producer(ownerNameOf(upload.owner))),
        this.#signal,
      )
    } catch {
      // The znode ends with its session at the latest.
    }
  }
}
