/** An object whose chunks can be iterated only once. @internal */
export interface ChunkedObject {
  readonly bytes: number
  readonly chunks: Iterable<Uint8Array> | AsyncIterable<Uint8Array>
}

/** A part of an object. @internal */
export interface ByteRange {
  readonly offset: number
  readonly bytes: number
}

/**
 * A folder, or a prefix in a bucket, that belongs to one cluster. A name is a relative path of letters, digits, `-`, `_` and `.`.
 * Each method rejects if the store fails, or when its signal aborts.
 */
export interface ObjectStore {
  /** Resolves when the whole object is durable. No reader ever sees a part of it. */
  put(name: string, data: Uint8Array, signal: AbortSignal): Promise<void>
  /** Resolves to `undefined` if there is no such object. */
  get(name: string, signal: AbortSignal): Promise<Uint8Array | undefined>
  /** Like `put`, but streams the object. Without this method, the cluster buffers the whole object. @internal */
  putChunks?(name: string, object: ChunkedObject, signal: AbortSignal): Promise<void>
  /**
   * Like `get`, for a range. The result is shorter at the end of the object. Without this method, the cluster reads the
   * whole object. @internal
   */
  getRange?(name: string, range: ByteRange, signal: AbortSignal): Promise<Uint8Array | undefined>
  /**
   * Resolves to the size in bytes, or to `undefined` for a missing object. Without this method, the cluster reads the
   * object.
   */
  sizeOf?(name: string, signal: AbortSignal): Promise<number | undefined>
  /** Ignores objects that do not exist. */
  delete(names: readonly string[], signal: AbortSignal): Promise<void>
  /** Yields the names of the objects directly in this folder, with the folder's name and a slash in front. */
  list(folder: string, signal: AbortSignal): AsyncIterable<string>
  close(): void
}

/**
 * Opens `s3://bucket/prefix`, whose query may name an endpoint and a region. It sends no request. Throws `UsageError` for a URL
 * that can never work.
 */
export interface OpenS3 {
  (url: string): ObjectStore
  /** Locates a module that exports this function as `openS3`, for the thread in which the node of `queue.work` runs. */
  readonly module?: (() => URL) | undefined
}
