import { Worker } from 'node:worker_threads'
import { nodeClock, shippedFile, type Timer } from '@conclave/core'
import type { Envelope, FromProxy, ToProxy } from './messages.ts'

const RESPAWN_DELAY_MS = 1_000
/**
 * With V8's defaults, garbage is most of the memory that traffic adds. The young generation would grow to 32 MB, and the
 * old generation to four times its live size. With a limit below 2 GiB, the old generation at most doubles.
 */
const RESOURCE_LIMITS = { maxYoungGenerationSizeMb: 12, maxOldGenerationSizeMb: 2_000 }

export interface ThreadUser {
  /** The port must send its whole state, because the thread does not know the port yet. */
  onThreadStart(): void
  onMessage(message: FromProxy): void
  onThreadExit(error: unknown): void
}

/** Keeps one proxy thread running while any port is open. A thread for each port would cost 5 MB. */
export class SharedThread {
  readonly #users = new Map<number, ThreadUser>()
  #nextPortId = 0
  #worker: Worker | undefined
  #respawn: Timer | undefined

  get isRunning(): boolean {
    return this.#worker !== undefined
  }

  /** Returns the port's ID. Call `start` next. */
  add(user: ThreadUser): number {
    this.#users.set(this.#nextPortId, user)
    return this.#nextPortId++
  }

  start(portId: number): void {
    if (this.isRunning) this.#users.get(portId)!.onThreadStart()
    else this.#spawn()
  }

  /** Drops the message while no thread runs. */
  send(portId: number, message: ToProxy): void {
    this.#worker?.postMessage({ portId, message } satisfies Envelope<ToProxy>)
  }

  /** Removing the last port ends the thread. */
  async remove(portId: number): Promise<void> {
    this.#users.delete(portId)
    if (this.#users.size > 0) return
    const worker = this.#worker
    this.#worker = undefined
    this.#respawn?.cancel()
    await worker?.terminate()
  }

  #spawn(): void {
    const program = shippedFile(
      'the stable port',
      () => new URL('../../dist/bundle-proxy-thread.js', import.meta.url),
    )
    const worker = new Worker(program, {
      execArgv: [],
      resourceLimits: RESOURCE_LIMITS,
    })
    let failure: unknown
    this.#respawn?.cancel()
    this.#worker = worker
      .on('message', ({ portId, message }: Envelope<FromProxy>) =>
        this.#users.get(portId)?.onMessage(message),
      )
      .on('error', error => (failure = error))
      .on('exit', code => {
        if (worker === this.#worker) this.#onExit(failure ?? new Error(`the thread exited with code ${code}`))
      })
    for (const user of this.#users.values()) user.onThreadStart()
  }

  #onExit(error: unknown): void {
    this.#worker = undefined
    this.#respawn = nodeClock.setTimer(RESPAWN_DELAY_MS, () => {
      try {
        this.#spawn()
      } catch (spawnError) {
        this.#onExit(spawnError)
      }
    })
    for (const user of this.#users.values()) user.onThreadExit(error)
  }
}
