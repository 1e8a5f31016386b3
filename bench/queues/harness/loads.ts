import { randomBytes, randomInt, randomUUID } from 'node:crypto'
import { setTimeout as delay } from 'node:timers/promises'
import type { Event } from '../tasks.ts'
import { machineMs } from '../timed.ts'
import type { ConclaveClient, Counts, NewTask } from './system.ts'

/** The tasks of one call. A larger call would block Redis. */
const BATCH = 1_000
/** With a second call in flight, the producer prepares a batch while the server stores one. */
const BATCHES_IN_FLIGHT = 2

/** With it, an input of `timed` has about 1 KB. */
const PADDING_CHARS = 940
/** Paddings are cut from a random text. It is much longer than the window of any compressor in the benchmark. */
const NOISE_BYTES = 3 * 2 ** 20

/** Each task has an own id and a random order key, and its handler waits. */
export interface KeyedWork {
  readonly keys: number
  readonly waitMs: number
}

export interface Bulk {
  readonly task: string
  readonly count: number
  /** The number of order keys. Default: the tasks have none. */
  readonly keys?: number
  readonly delayMs?: number
  /** Whether each input has 1 KB, and does not compress. */
  readonly isPadded?: boolean
}

/** The commands of a producer's process. Only the rows that measure Conclave alone use `runWithNewKey` and the last three. */
export class Loads {
  readonly #client: ConclaveClient
  #nextId = 0
  #noise: string | undefined

  constructor(client: ConclaveClient) {
    this.#client = client
  }

  /** Each producer adds a task and awaits its result, at least once. Returns the milliseconds of every task. */
  async addAndAwait(
    task: string,
    producers: number,
    seconds: number,
    paddingChars?: number,
  ): Promise<number[]> {
    const url = paddingChars === undefined ? undefined : 'x'.repeat(paddingChars)
    const endMs = performance.now() + seconds * 1_000
    const latencies: number[] = []
    const produce = async (): Promise<void> => {
      let startMs = performance.now()
      do {
        const event = this.#nextEvent(url)
        const result = await this.#client.run(task, event)
        if (result !== event.id) throw new Error(`${task} returned ${String(result)} instead of ${event.id}`)
        const nowMs = performance.now()
        latencies.push(nowMs - startMs)
        startMs = nowMs
      } while (startMs < endMs)
    }
    await Promise.all(Array.from({ length: producers }, produce))
    return latencies
  }

  /** Each producer awaits only its add, at least once. Returns the number of tasks. */
  async addInLoops(folder: string, producers: number, seconds: number): Promise<number> {
    const endMs = machineMs() + seconds * 1_000
    let count = 0
    const produce = async (): Promise<void> => {
      do await this.#addTimed(folder, count++)
      while (machineMs() < endMs)
    }
    await Promise.all(Array.from({ length: producers }, produce))
    return count
  }

  /** An open loop: no add waits for an earlier one. Timers have steps of 1 ms, so higher rates come in small bursts. */
  async addAtRate(folder: string, perSecond: number, seconds: number, work?: KeyedWork): Promise<number> {
    const [startMs, count] = [machineMs(), Math.ceil(perSecond * seconds)]
    const adds: Promise<unknown>[] = []
    for (let i = 0; i < count; i++) {
      const waitMs = startMs + (i * 1_000) / perSecond - machineMs()
      if (waitMs > 0) await delay(Math.ceil(waitMs))
      adds.push(this.#addTimed(folder, i, work))
    }
    await Promise.all(adds)
    return count
  }

  async addInBulk({ task, count, keys, delayMs, isPadded = false }: Bulk): Promise<void> {
    const nextTask = (): NewTask => {
      const input = this.#nextEvent(isPadded ? this.#paddingAt(this.#nextId) : undefined)
      if (keys !== undefined) return { task, input, orderKey: `customer-${input.id % keys}` }
      return delayMs === undefined ? { task, input } : { task, input, delayMs }
    }
    let left = count
    const send = async (): Promise<void> => {
      while (left > 0) {
        const length = Math.min(BATCH, left)
        left -= length
        await this.#client.addMany(Array.from({ length }, nextTask))
      }
    }
    await Promise.all(Array.from({ length: BATCHES_IN_FLIGHT }, send))
  }

  /** Returns the milliseconds from the add to the result. */
  async runWithNewKey(task: string): Promise<number> {
    const startMs = performance.now()
    await this.#client.runWithKey(task, this.#nextEvent(), `new-${this.#nextId}`)
    return performance.now() - startMs
  }

  async drained(): Promise<void> {
    await this.#client.drained()
  }

  async pause(): Promise<void> {
    await this.#client.pause()
  }

  async resume(): Promise<void> {
    await this.#client.resume()
  }

  stats(): Promise<Counts> {
    return this.#client.stats()
  }

  #addTimed(folder: string, index: number, work?: KeyedWork): Promise<unknown> {
    const padding = this.#paddingAt(index)
    const names = work && { id: randomUUID(), orderKey: `customer-${randomInt(work.keys)}` }
    return this.#client.add('timed', { addedAtMs: machineMs(), folder, padding, waitMs: work?.waitMs }, names)
  }

  #paddingAt(index: number): string {
    // The first add of a process must not wait for megabytes of noise.
    const noise =
      index === 0
        ? randomBytes(PADDING_CHARS).toString('base64')
        : (this.#noise ??= randomBytes(NOISE_BYTES).toString('base64'))
    const at = (index * PADDING_CHARS) % (noise.length - PADDING_CHARS)
    return noise.slice(at, at + PADDING_CHARS)
  }

  #nextEvent(url = 'https://example.com/customers/webhooks/invoices/paid'): Event {
    return {
      id: this.#nextId++,
      type: 'invoice.paid',
      url,
    }
  }
}
