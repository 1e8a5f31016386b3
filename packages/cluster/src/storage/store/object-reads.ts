import { Backoff, deferred, messageOf, sleep, type Platform, type Timer } from '@conclave/core'
import { Limiter } from './limiter.ts'
import { BACKOFF, SLOW_MS } from './retries.ts'

/**
 * An object counts as unreadable after this many strikes. A failure is one strike, and `SLOW_MS` of silence is two. A
 * single failure proves nothing, because an outage may have ended just before the check of the store.
 */
const MAX_STRIKES = 3
/** The timeout of the request that checks whether the store answers at all. */
const CHECK_MS = SLOW_MS / 2
/** Limits the retries of unreadable objects. Thousands may fail, and must leave connections for the other reads. */
const MAX_RETRIES_IN_FLIGHT = 4

export interface ObjectReadsOptions {
  readonly platform: Pick<Platform, 'clock' | 'random'>
  /** Makes one attempt. */
  readonly get: (name: string) => Promise<Uint8Array | undefined>
  /** Rejects unless the store answers within this time. */
  readonly check: (timeoutMs: number) => Promise<unknown>
  readonly onChange: () => void
  /** Aborts when the term ends. */
  readonly signal: AbortSignal
}

interface Read {
  readonly name: string
  readonly answer: Promise<Uint8Array | undefined>
  readonly listeners: (() => void)[]
  strikes: number
  isNeeded: boolean
}

/** Repeats the reads of a term until the store answers. It tells an object that fails from a store that is down. */
export class ObjectReads {
  /** Why the store answers no read now. */
  trouble: string | undefined
  /** The objects that fail or hang although the store answers, with the reasons. */
  readonly unreadable = new Map<string, string>()
  readonly #options: ObjectReadsOptions
  readonly #reads = new Map<string, Read>()
  readonly #retries = new Limiter(MAX_RETRIES_IN_FLIGHT)
  #checking: Promise<boolean> | undefined

  constructor(options: ObjectReadsOptions) {
    this.#options = options
  }

  /** See `TermObjects.read`. */
  read(name: string, onUnreadable?: () => void): Promise<Uint8Array | undefined> {
    let read = this.#reads.get(name)
    if (read === undefined) {
      const { promise, resolve, reject } = deferred<Uint8Array | undefined>()
      read = { name, answer: promise, listeners: [], strikes: 0, isNeeded: true }
      this.#reads.set(name, read)
      this.#repeat(read).then(resolve, reject)
    }
    if (this.unreadable.has(name)) onUnreadable?.()
    else if (onUnreadable !== undefined) read.listeners.push(onUnreadable)
    return read.answer
  }

  /** Call this when no record names these objects any more. An unreadable object then counts as missing. */
  forget(names: readonly string[]): void {
    for (const name of names) if (this.#reads.has(name)) this.#reads.get(name)!.isNeeded = false
  }

  async #repeat(read: Read): Promise<Uint8Array | undefined> {
    const { platform, signal, onChange } = this.#options
    const { name } = read
    const retry = (): Read['answer'] => this.#retries.run(signal, () => this.#options.get(name))
    const backoff = new Backoff(platform.random, BACKOFF)
    try {
      while (read.isNeeded || !this.unreadable.has(name)) {
        try {
          const data = await (this.unreadable.has(name) ? retry() : this.#attempt(read))
          this.#setTrouble(undefined)
          return data
        } catch (error) {
          signal.throwIfAborted()
          if (!this.unreadable.has(name)) this.#judge(read, await this.#check(), messageOf(error), 1)
        }
        await sleep(platform.clock, backoff.nextDelayMs(), signal)
      }
      return undefined
    } finally {
      this.#reads.delete(name)
      if (this.unreadable.delete(name)) onChange()
    }
  }

  async #attempt(read: Read): Promise<Uint8Array | undefined> {
    const { platform, get } = this.#options
    let timer: Timer | undefined
    let isOver = false
    const watch = (): void => {
      timer = platform.clock.setTimer(SLOW_MS - CHECK_MS, () => {
        const checking = this.#check()
        timer = platform.clock.setTimer(CHECK_MS, () => void checking.then(onSilence))
      })
    }
    const onSilence = (storeAnswers: boolean): void => {
      if (isOver) return
      this.#judge(read, storeAnswers, `the store has not answered for ${SLOW_MS / 1000} s`, 2)
      if (!this.unreadable.has(read.name)) watch()
    }
    watch()
    try {
      return await get(read.name)
    } finally {
      isOver = true
      timer?.cancel()
    }
  }

  #check(): Promise<boolean> {
    return (this.#checking ??= Promise.allSettled([this.#options.check(CHECK_MS)]).then(([{ status }]) => {
      this.#checking = undefined
      return status === 'fulfilled'
    }))
  }

  #judge(read: Read, storeAnswers: boolean, reason: string, strikes: number): void {
    read.strikes = storeAnswers ? read.strikes + strikes : 0
    this.#setTrouble(storeAnswers ? undefined : reason)
    if (read.strikes < MAX_STRIKES) return
    this.unreadable.set(read.name, reason)
    for (const listener of read.listeners.splice(0)) listener()
    this.#options.onChange()
  }

  #setTrouble(trouble: string | undefined): void {
    if (trouble === this.trouble) return
    this.trouble = trouble
    this.#options.onChange()
  }
}
