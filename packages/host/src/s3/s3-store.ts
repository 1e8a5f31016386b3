import { setMaxListeners } from 'node:events'
import type { ByteRange, ObjectStore } from '@conclave/cluster'
import { ClosedError, messageOf, orAborted, UsageError } from '@conclave/core'
import { explainFailure, type Permission } from './explain-failure.ts'
import type { BucketClient, KeyPage } from './s3-client.ts'
import { parseS3Location, type S3Location } from './s3-location.ts'

/** S3's limit for one request. */
const MAX_DELETED_KEYS = 1_000
/** How long a connection may be silent before the attempt fails. */
const IDLE_TIMEOUT_MS = 20_000

/** Throws `UsageError`. */
export function loadS3Client(): Promise<typeof import('./s3-client.ts')> {
  return import('./s3-client.ts').catch((error: unknown) => {
    const advice =
      'with a bundler, keep conclave out of the bundle, otherwise restart from a complete release'
    throw new UsageError(`@aws-sdk/client-s3 cannot be loaded: ${messageOf(error)}; ${advice}`)
  })
}

/** A prefix in a bucket of S3, or of a compatible server. It loads and connects nothing before its first request. */
export class S3Store implements ObjectStore {
  readonly #location: S3Location
  readonly #idleTimeoutMs: number
  /** Ends the requests in flight. */
  readonly #requests = new Set<AbortController>()
  #client: Promise<BucketClient> | undefined
  #isClosed = false

  /** Throws `UsageError` for a URL that can never work, or that contains credentials. */
  constructor(url: string, idleTimeoutMs: number = IDLE_TIMEOUT_MS) {
    this.#location = parseS3Location(url)
    this.#idleTimeoutMs = idleTimeoutMs
  }

  put(name: string, data: Uint8Array, signal: AbortSignal): Promise<void> {
    return this.#send('s3:PutObject', signal, (client, end) => client.put(this.#keyOf(name), data, end))
  }

  get(name: string, signal: AbortSignal): Promise<Uint8Array | undefined> {
    return this.#send('s3:GetObject', signal, (client, end) => client.get(this.#keyOf(name), end))
  }

  getRange(name: string, range: ByteRange, signal: AbortSignal): Promise<Uint8Array | undefined> {
    return this.#send('s3:GetObject', signal, (client, end) => client.get(this.#keyOf(name), end, range))
  }

  sizeOf(name: string, signal: AbortSignal): Promise<number | undefined> {
    return this.#send('s3:GetObject', signal, (client, end) => client.sizeOf(this.#keyOf(name), end))
  }

  async delete(names: readonly string[], signal: AbortSignal): Promise<void> {
    for (let first = 0; first < names.length; first += MAX_DELETED_KEYS) {
      const keys = names.slice(first, first + MAX_DELETED_KEYS).map(name => this.#keyOf(name))
      await this.#send('s3:DeleteObject', signal, (client, end) => client.delete(keys, end))
    }
  }

  async *list(folder: string, signal: AbortSignal): AsyncIterable<string> {
    const prefix = this.#keyOf(`${folder}/`)
    let token: string | undefined
    do {
      const page: KeyPage = await this.#send('s3:ListBucket', signal, (client, end) =>
        client.list(prefix, token, end),
      )
      // Consoles show a folder by an empty object with the folder's own name.
      for (const key of page.keys) if (key !== prefix) yield key.slice(this.#location.prefix.length)
      token = page.nextToken
    } while (token !== undefined)
  }

  close(): void {
    this.#isClosed = true
    for (const request of this.#requests) request.abort(new ClosedError('the store', 'unknown'))
    void this.#client?.then(
      client => client.close(),
      () => {},
    )
  }

  #keyOf(name: string): string {
    return this.#location.prefix + name
  }

  async #connect(): Promise<BucketClient> {
    const { BucketClient } = await loadS3Client()
    return new BucketClient(this.#location, this.#idleTimeoutMs)
  }

  async #send<T>(
    permission: Permission,
    signal: AbortSignal,
    send: (client: BucketClient, end: AbortSignal) => Promise<T>,
  ): Promise<T> {
    signal.throwIfAborted()
    if (this.#isClosed) throw new ClosedError('the store')
    const request = new AbortController()
    setMaxListeners(0, request.signal)
    const abort = (): void => request.abort(signal.reason)
    signal.addEventListener('abort', abort)
    this.#requests.add(request)
    this.#client ??= this.#connect()
    try {
      // The SDK ignores the signal while it looks for credentials.
      return await orAborted(
        this.#client.then(client => send(client, request.signal)),
        request.signal,
      )
    } catch (error) {
      request.signal.throwIfAborted()
      // The SDK's error is no `cause`, because it contains the signed request.
      throw new Error(explainFailure(error, permission))
    } finally {
      signal.removeEventListener('abort', abort)
      this.#requests.delete(request)
    }
  }
}
