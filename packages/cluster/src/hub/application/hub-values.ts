import { sleep, type Clock } from '@conclave/core'
import { StoreUnavailableError } from '../../queues/model/errors.ts'
import { Limiter } from '../../storage/store/limiter.ts'
import { RetryLaterError } from '../../base/tasks/retry-later.ts'
import { decodeValue } from '../../base/tasks/value-encoding.ts'
import { isQueuedOwner } from '../../base/tasks/value-owner.ts'
import type { RemoteValues } from '../../storage/values/thread-values.ts'
import { chunksOf } from '../../storage/values/value-files.ts'
import type { ValueReference } from '../../storage/values/value-reference.ts'
import type { HubRequestOptions, HubRequests } from './hub-requests.ts'

/** Each transfer has a window of its own in the tunnel, behind which small messages wait. */
const MAX_TRANSFERS = 2
const STORE_RETRY_MS = 5_000

/** Large values travel through the hub, so an application needs neither a disk nor the store's credentials. */
export class HubValues implements RemoteValues {
  readonly folder = undefined
  readonly #requests: HubRequests
  readonly #clock: Clock
  readonly #transfers = new Limiter(MAX_TRANSFERS)

  constructor(requests: HubRequests, clock: Clock) {
    this.#requests = requests
    this.#clock = clock
  }

  /** By default, a value waits for the hub and for room on its disk, like the small result of a task. */
  put(
    owner: string,
    text: string,
    options: HubRequestOptions = { isPatient: true },
  ): Promise<ValueReference> {
    const put = (): Promise<ValueReference> =>
      this.#requests.ask('value.put', [owner, Buffer.byteLength(text)], {
        ...options,
        input: () => chunksOf(text),
      })
    const { signal = new AbortController().signal, isPatient } = options
    const transfer = (): Promise<ValueReference> => this.#transfers.run(signal, put)
    return isPatient === true ? this.#await(transfer, signal) : transfer()
  }

  /** While the store is down, a queued task is postponed, which frees its slot. */
  async get(owner: string, reference: ValueReference): Promise<string> {
    if (!isQueuedOwner(owner))
      return this.#await(() => this.#download(owner, reference, undefined), undefined)
    return this.#download(owner, reference, undefined).catch((cause: unknown) => {
      throw cause instanceof StoreUnavailableError
        ? new RetryLaterError({ delayMs: STORE_RETRY_MS, cause })
        : cause
    })
  }

  async parse(owner: string, reference: ValueReference, signal: AbortSignal | undefined): Promise<unknown> {
    return decodeValue(await this.#await(() => this.#download(owner, reference, signal), signal))
  }

  async #await<T>(transfer: () => Promise<T>, signal: AbortSignal | undefined): Promise<T> {
    for (; ; await sleep(this.#clock, STORE_RETRY_MS, signal)) {
      try {
        return await transfer()
      } catch (error) {
        if (!(error instanceof StoreUnavailableError)) throw error
      }
    }
  }

  #download(owner: string, reference: ValueReference, signal: AbortSignal | undefined): Promise<string> {
    return this.#transfers.run(signal ?? new AbortController().signal, async () => {
      let chunks: Buffer[] = []
      await this.#requests.ask('value.get', [owner, reference], {
        signal,
        isPatient: true,
        onItem: (chunk: Buffer) => chunks.push(chunk),
        mayRepeat: () => ((chunks = []), true),
      })
      return Buffer.concat(chunks).toString()
    })
  }
}
