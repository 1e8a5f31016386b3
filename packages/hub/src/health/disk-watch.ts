import { rm, writeFile } from 'node:fs/promises'
import { dirname } from 'node:path'
import { codeOf, nodeDisk, type Clock, type Timer } from '@conclave/core'
import { DiskMachine } from './disk-machine.ts'
import type { Facts } from './facts.ts'

const TICK_MS = 250
const WRITE_INTERVAL_MS = 2_000
/** Room for a few logs of the server. */
export const MIN_FREE_BYTES = 64 * 1024 * 1024
/** Linux makes a file system read-only after errors of its disk. */
const BROKEN: ReadonlySet<string | undefined> = new Set(['EIO', 'EROFS'])
const BLOCK = Buffer.alloc(4_096, 1)

/** Watches the disk of a hub whose server does not tell of it. A write also finds a quota, and a disk that has become read-only. */
export class DiskWatch {
  readonly #clock: Clock
  readonly #file: string
  readonly #machine = new DiskMachine()
  #space: 'low' | 'full' | 'broken' | undefined
  #isChecking = false
  /** This time is a sum of ticks, so that a stall of the hub itself does not count. */
  #sinceWriteMs = Infinity
  #timer: Timer | undefined

  constructor(clock: Clock, file: string) {
    this.#clock = clock
    this.#file = file
  }

  get state(): Facts['disk'] {
    const pace = this.#machine.state
    return pace === 'stuck' || this.#space === 'low' ? (pace ?? this.#space) : (this.#space ?? pace)
  }

  start(): void {
    this.#timer = this.#clock.setTimer(TICK_MS, () => this.start())
    this.#sinceWriteMs += TICK_MS
    if (this.#isChecking) this.#machine.onWaited(TICK_MS)
    else if (this.#sinceWriteMs >= WRITE_INTERVAL_MS) void this.#check()
  }

  close(): void {
    this.#timer?.cancel()
  }

  async #check(): Promise<void> {
    this.#isChecking = true
    this.#sinceWriteMs = 0
    try {
      await writeFile(this.#file, BLOCK, { flush: true })
      await rm(this.#file)
      // Some network file systems always report 0.
      const freeBytes = await nodeDisk.freeBytes(dirname(this.#file)).catch(() => 0)
      this.#space = freeBytes > 0 && freeBytes < MIN_FREE_BYTES ? 'low' : undefined
    } catch (error) {
      this.#space = BROKEN.has(codeOf(error)) ? 'broken' : 'full'
    }
    this.#machine.onWritten()
    this.#isChecking = false
  }
}
