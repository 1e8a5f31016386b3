import type { DiskFile, Random } from '@conclave/core'
import { adler32 } from './checksum/adler32.ts'
import type { DataFolder } from './data-folder.ts'
import type { InlineSync } from './inline-sync.ts'
import { LOG_HEADER_BYTES } from './log-reader.ts'
import { LogThreadEndedError, type LogThread } from './log-thread/log-thread.ts'
import { NextLog } from './next-log.ts'
import { sealRecords } from './record-frame.ts'
import type { BatchStart } from './txn-record.ts'

/** Batches up to this size are written synchronously, which is faster than a round trip to a thread. */
const SYNC_WRITE_BYTES = 256 << 10
/** The first batch of this size shows that the server is busy enough for a log thread. */
const BUSY_BATCH_BYTES = 64 << 10
/**
 * Batches of at least this size share one sync among many writes and keep the disk busy. Only smaller batches trigger
 * zero-filling of the next log.
 */
const SHARED_BATCH_BYTES = 32 << 10

export interface TxnLogOptions {
  /** For the keys of the logs. */
  readonly random: Random
  /** How much a file grows at a time. */
  readonly preallocatedBytes: number
  /**
   * Number of bytes of the next file to fill with zeros in advance. Once the next file is filled, the log rolls over
   * when the current file nears this size. 0 means none.
   */
  readonly filledBytes: number
  /** Starts a thread once the log is busy. */
  readonly startThread?: () => LogThread | undefined
  /** Default: the event loop never waits for the disk. */
  readonly inline?: InlineSync
  /** Throws if the server has lost its folder. */
  readonly checkOwner?: () => void
}

/** The log that is being written. Each batch of records is on disk before the next one begins. */
export class TxnLog {
  readonly #preallocatedBytes: number
  readonly #filledBytes: number
  /** `undefined` after it was called. */
  #startThread: (() => LogThread | undefined) | undefined
  #thread: LogThread | undefined
  readonly #inline: InlineSync | undefined
  readonly #checkOwner: (() => void) | undefined
  #file: DiskFile | undefined
  readonly #next: NextLog
  /** The offset of the next batch. */
  #offset = LOG_HEADER_BYTES
  /** The key of the file that the next batch goes to. */
  #key: number
  #sizeBytes = 0
  /** Whether the next batch begins a new file. */
  #rolling = true
  /** The offset just past the last batch on stable storage. */
  #lastEnd = LOG_HEADER_BYTES

  constructor(
    folder: DataFolder,
    { random, preallocatedBytes, filledBytes, startThread, inline, checkOwner }: TxnLogOptions,
  ) {
    this.#inline = inline
    this.#checkOwner = checkOwner
    this.#preallocatedBytes = preallocatedBytes
    this.#filledBytes = filledBytes
    this.#startThread = startThread
    this.#key = randomKey(random)
    this.#next = new NextLog(folder, this.#key, {
      sizeBytes: preallocatedBytes,
      filledSizeBytes: filledBytes,
    })
  }

  /** The position of the next batch. It is up to date as soon as `write` was called. */
  get nextBatch(): BatchStart {
    return { offset: this.#offset, logKey: this.#key }
  }

  get isRolling(): boolean {
    return this.#rolling
  }

  /** Prepares the next file, so that the batch that begins it does not wait. */
  prepareNext(): Promise<void> {
    return this.#next.prepare()
  }

  /** Makes the next batch begin a new file. */
  roll(): void {
    if (this.#rolling) return
    this.#rolling = true
    this.#offset = LOG_HEADER_BYTES
    this.#key++
  }

  /**
   * Writes a batch, and resolves when it is on stable storage. `firstZxid` is the zxid of its first record.
   * With `thenRoll`, the next batch begins a new file.
   */
  write(batch: Buffer, firstZxid: number, thenRoll: boolean = false): Promise<void> {
    const rolled = this.#rolling
    const start = this.#offset
    this.#rolling = false
    this.#offset = start + batch.length
    const written = this.#write(batch, start, firstZxid, rolled)
    if (thenRoll || (!rolled && this.#isUsedUp)) this.roll()
    return written
  }

  /** Whether the current file has no filled space for another batch, but the next file has. */
  get #isUsedUp(): boolean {
    return this.#offset + BUSY_BATCH_BYTES > this.#filledBytes && this.#next.isFilled
  }

  /** Checks whether the current batch is on stable storage, without waiting for the event loop. */
  poll(): void {
    this.#thread?.poll()
  }

  async #write(batch: Buffer, start: number, firstZxid: number, rolled: boolean): Promise<void> {
    if (rolled) await this.#begin(firstZxid)
    this.#checkOwner?.()
    const file = this.#file!
    const end = start + batch.length
    const grownBytes = end + LOG_HEADER_BYTES > this.#sizeBytes ? this.#sizeFor(end) : 0
    if (grownBytes > 0) this.#sizeBytes = grownBytes
    const isInline = this.#inline?.begin() === true && batch.length < SHARED_BATCH_BYTES
    if (isInline || !(await this.#writeInThread(file, batch, start, grownBytes))) {
      sealRecords(batch, (from, to) => adler32(batch, from, to))
      if (grownBytes > 0) await file.truncate(grownBytes)
      if (batch.length <= SYNC_WRITE_BYTES) file.writeSync(batch, start)
      else await file.write(batch, start)
      if (isInline && file.descriptor !== undefined) this.#inline.sync(file.descriptor)
      else await file.sync()
    }
    this.#inline?.end()
    this.#lastEnd = end
    // A successor reads the log after it has removed the lock, so it finds every batch that passes this check.
    this.#checkOwner?.()
    if (batch.length < SHARED_BATCH_BYTES) this.#next.onWritten(batch.length)
  }

  #sizeFor(end: number): number {
    return Math.ceil((end + LOG_HEADER_BYTES) / this.#preallocatedBytes) * this.#preallocatedBytes
  }

  /**
   * Returns `false` if there is no thread for this batch, or if the thread ended before it reported success.
   */
  async #writeInThread(
    { descriptor }: DiskFile,
    batch: Buffer,
    position: number,
    sizeBytes: number,
  ): Promise<boolean> {
    if (descriptor === undefined) return false
    if (batch.length >= BUSY_BATCH_BYTES) this.#startOnce()
    if (this.#thread?.takes(batch.length) !== true) return false
    try {
      await this.#thread.write(batch, { descriptor, position, sizeBytes })
      return true
    } catch (error) {
      if (error instanceof LogThreadEndedError) return false
      throw error
    }
  }

  #startOnce(): void {
    const start = this.#startThread
    this.#startThread = undefined
    if (start !== undefined) this.#thread = start()
  }

  /** Completes the current file, if there is one, and begins the next. */
  async #begin(firstZxid: number): Promise<void> {
    // Wait for both, so that nothing is in progress when this rejects.
    for (const step of await Promise.allSettled([this.#finish(this.#lastEnd), this.#beginNext(firstZxid)])) {
      if (step.status === 'rejected') throw step.reason
    }
  }

  async #beginNext(firstZxid: number): Promise<void> {
    this.#file = await this.#next.begin(firstZxid)
    this.#lastEnd = LOG_HEADER_BYTES
    this.#sizeBytes = this.#preallocatedBytes
  }

  /** Cuts the current file after its last record, and closes it. No batch may be in progress. */
  async close(): Promise<void> {
    this.roll()
    await this.#thread?.close()
    await this.#next.drop()
    await this.#finish(this.#lastEnd)
  }

  /**
   * Cuts the file after the last durable batch. Call this when a write has failed. After a failed sync the
   * data can still be read, but may be gone after a power failure.
   */
  async abandon(): Promise<void> {
    await this.#thread?.close()
    await this.#next.drop()
    const file = this.#file
    this.#file = undefined
    if (file === undefined) return
    try {
      await file.truncate(this.#lastEnd)
      // Makes the cut durable if possible. The disk may fail again.
      await file.sync().catch(() => {})
    } finally {
      await file.close()
    }
  }

  async #finish(endOffset: number): Promise<void> {
    const file = this.#file
    this.#file = undefined
    if (file === undefined) return
    try {
      await file.truncate(endOffset)
      await file.sync()
    } finally {
      await file.close()
    }
  }
}

/** 48 bits, so that the keys of later files are safe integers, too. */
function randomKey(random: Random): number {
  return Buffer.from(random.bytes(6)).readUIntBE(0, 6)
}
