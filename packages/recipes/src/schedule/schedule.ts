import { checkDuration, isTransient, NoNodeError, type ZooKeeper } from '@conclave/client'
import {
  Backoff,
  checkOptions,
  isRecord,
  Lifecycle,
  messageOf,
  orAborted,
  processName,
  sleep,
  TypedEmitter,
  type OptionNames,
} from '@conclave/core'
import { childPath } from '@conclave/protocol'
import { LeaseEndedError } from '../errors.ts'
import type { Lease } from '../lease.ts'
import { Lock } from '../lock.ts'
import { decodeRecord, encodeRecord } from '../record-format.ts'
import { limitedCall, limitsOf, type WaitOptions } from '../wait.ts'
import { keepUntilReturned } from '../while-held.ts'
import { nextTimeOf, planNext, type SchedulePlan, type ScheduleRecord, type ScheduleTimes } from './plan.ts'

/** One run of a schedule. */
export interface ScheduledRun {
  /** The scheduled time of the run. It can be in the past, if the run was missed. */
  readonly time: Date
  /** 1, or more if an earlier holder did not finish this run. */
  readonly attempt: number
  /** Nobody else runs anything of this schedule while the lease lasts. */
  readonly lease: Lease
  /** Aborts when the lease ends or the schedule is closed. */
  readonly signal: AbortSignal
}

export interface ScheduleOptions {
  /** When to run. The package `conclave` has `cron('0 3 * * *')`. */
  readonly times: ScheduleTimes
  /** What to run. */
  readonly run: (run: ScheduledRun) => unknown
  /**
   * How many missed runs to catch up on. Only the newest are kept. A run is missed if no process could start it, or if
   * an earlier run took too long. With 0, a run that could not start within a minute is skipped. Default 1.
   */
  readonly maxMissed?: number | undefined
  /**
   * How many times to start a run whose process dies or loses its lease. With 1, each scheduled run happens at most
   * once. With more, it runs at least once, unless every attempt ends like this. Default 1.
   */
  readonly attempts?: number | undefined
  /**
   * How long a run may take to end after `close`, in milliseconds. After that, the next holder
   * begins anyway. Default: no limit, but a closing client waits only for its own `drainTimeoutMs`.
   */
  readonly drainTimeoutMs?: number | undefined
}

/** The events of a `Schedule`. */
export interface ScheduleEvents {
  /** This process has started or finished a run, or has begun the schedule. */
  record: ScheduleRecord
  /** The server has refused a request, for example for a missing permission. The request is retried automatically. */
  refused: Error
}

/** The wall clock can jump while the schedule waits, so the schedule checks the clock at least this often. */
const MAX_SLEEP_MS = 30_000

const OPTIONS: OptionNames<ScheduleOptions> = {
  times: true,
  run: true,
  maxMissed: true,
  attempts: true,
  drainTimeoutMs: true,
}

/**
 * Runs a function once per cluster at each time of a schedule. Start it with the same options in every process.
 *
 * Guarantees: one process at a time runs the function. A time that comes during a run waits for its end, and counts as missed.
 * Only a run that outlasts its lease or the drain timeout can overlap the next run. Each time runs at most once, or at least
 * once with `attempts`. A function that throws has failed, and does not run again for that time.
 *
 * Suspended: a run goes on until its lease ends, shortly before the session could expire.
 *
 * Session lost: the signal of the run aborts. Another process takes over, and this process queues again.
 *
 * Znodes: `<path>` contains a `ScheduleRecord` as JSON, and `<path>/lock` is a `Lock`. Apache Curator and kazoo have no such
 * recipe.
 */
export class Schedule implements AsyncDisposable {
  readonly #zk: ZooKeeper
  readonly #path: string
  readonly #lock: Lock
  readonly #options: ScheduleOptions
  readonly #events = new TypedEmitter<ScheduleEvents>()
  readonly #lifecycle: Lifecycle
  readonly #closing = new AbortController()
  readonly #backoff: Backoff
  #working: Promise<void> = Promise.resolve()

  constructor(zk: ZooKeeper, path: string, options: ScheduleOptions) {
    checkOptions('Schedule', options, OPTIONS)
    checkDuration('drainTimeoutMs', options.drainTimeoutMs)
    this.#zk = zk
    this.#path = path
    this.#lock = new Lock(zk, childPath(path, 'lock'))
    this.#options = options
    this.#lifecycle = new Lifecycle(`the schedule ${path}`)
    this.#backoff = new Backoff(zk.platform.random)
  }

  /** Calls the listener at each event of that name. The returned function removes the listener. */
  on<Name extends keyof ScheduleEvents>(
    name: Name,
    listener: (event: ScheduleEvents[Name]) => void,
  ): () => void {
    return this.#events.on(name, listener)
  }

  /** Starts competing with the other processes to run the schedule. */
  start(): void {
    this.#lifecycle.start()
    this.#working = this.#work()
  }

  /** Aborts the signal of a run, waits for its end, and leaves the schedule to the other processes. */
  close(): Promise<void> {
    return this.#lifecycle.close(() => {
      this.#closing.abort()
      return this.#working
    })
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }

  get #isOver(): boolean {
    return this.#closing.signal.aborted || this.#zk.state === 'closed'
  }

  async #work(): Promise<void> {
    const { clock } = this.#zk.platform
    while (!this.#isOver) {
      try {
        await using lease = await this.#lock.acquire({ signal: this.#closing.signal })
        await keepUntilReturned(this.#zk, lease, {
          work: () => this.#hold(lease, AbortSignal.any([lease.signal, this.#closing.signal])),
          onClose: () => this.#closing.abort(),
          stopping: this.#closing.signal,
          drainTimeoutMs: this.#options.drainTimeoutMs,
        })
      } catch (error) {
        if (this.#isOver) return
        const isLeaseOver = error instanceof LeaseEndedError && error.reason !== 'failed'
        if (!isLeaseOver) this.#events.emit('refused', error as Error)
        await sleep(clock, this.#backoff.nextDelayMs(), this.#closing.signal).catch(() => {})
      }
    }
  }

  /** Runs what is due, until the lease ends or the schedule is closed. */
  async #hold(lease: Lease, signal: AbortSignal): Promise<void> {
    const { clock } = this.#zk.platform
    const { times, maxMissed = 1, attempts = 1 } = this.#options
    const beginning = { time: new Date(clock.wallMs()).toISOString(), state: 'waiting', attempt: 0 } as const
    let record = await this.#read(lease)
    if (record === null) await this.#write(lease, (record = { ...beginning, owner: processName() }))
    else if (record.next !== undefined && record.next !== nextTimeOf(record, times)) {
      // The past times of a new expression were not missed.
      await this.#store(lease, (record = { ...record, since: beginning.time }))
    }
    this.#backoff.reset()
    while (!signal.aborted) {
      const nowMs = clock.wallMs()
      const plan = planNext(record, times, { maxMissed, attempts, nowMs })
      if (plan.type === 'run') record = await this.#run({ ...plan, since: record.since }, lease, signal)
      else {
        const delayMs = Math.min(MAX_SLEEP_MS, (plan.untilMs ?? Infinity) - nowMs)
        await sleep(clock, delayMs, signal).catch(() => {})
      }
    }
  }

  async #run(
    { timeMs, attempt, since }: SchedulePlan & { type: 'run' } & Pick<ScheduleRecord, 'since'>,
    lease: Lease,
    signal: AbortSignal,
  ): Promise<ScheduleRecord> {
    const now = (): string => new Date(this.#zk.platform.clock.wallMs()).toISOString()
    const time = new Date(timeMs)
    const running: ScheduleRecord = {
      time: time.toISOString(),
      state: 'running',
      attempt,
      owner: processName(),
      startedAt: now(),
      ...(since === undefined ? {} : { since }),
    }
    await this.#write(lease, running)
    // The reply may be older than the lease, as after a pause of this process. Another holder may then have run later times.
    if (!lease.isHeld()) return running
    let end: Pick<ScheduleRecord, 'state' | 'error'> = { state: 'succeeded' }
    try {
      await this.#options.run({ time, attempt, lease, signal })
    } catch (error) {
      // The run was interrupted. The record tells the next holder that it is not finished.
      if (signal.aborted) return running
      end = { state: 'failed', error: messageOf(error) }
    }
    const finished = { ...running, ...end, finishedAt: now() }
    await this.#write(lease, finished)
    return finished
  }

  #read(lease: Lease): Promise<ScheduleRecord | null> {
    return this.#whileHeld(lease, () => readSchedule(this.#zk, this.#path))
  }

  async #write(lease: Lease, record: ScheduleRecord): Promise<void> {
    await this.#store(lease, record)
    this.#events.emit('record', { ...record })
  }

  /** Only the holder writes, so repeating a write without a reply does no harm. */
  async #store(lease: Lease, record: ScheduleRecord): Promise<void> {
    const data = encodeRecord({ ...record, next: nextTimeOf(record, this.#options.times) })
    await this.#whileHeld(lease, () =>
      this.#zk.multi([lease.check, { op: 'setData', path: this.#path, data }]),
    )
  }

  /** Repeats a request until a server has answered it. Rejects when the lease ends. */
  async #whileHeld<T>(lease: Lease, request: () => Promise<T>): Promise<T> {
    for (;;) {
      if (!lease.isHeld()) throw lease.signal.reason
      try {
        return await orAborted(request(), lease.signal)
      } catch (error) {
        if (!isTransient(error)) throw error
      }
      await sleep(this.#zk.platform.clock, this.#backoff.nextDelayMs(), lease.signal)
    }
  }
}

/**
 * Reads the newest run of a schedule. Resolves with `null` if the schedule has never started, or if the data of the
 * znode are not a valid record. The schedule then begins anew. Throws `NewerFormatError`.
 */
export async function readSchedule(
  zk: ZooKeeper,
  path: string,
  options: WaitOptions = {},
): Promise<ScheduleRecord | null> {
  try {
    const { data } = await limitedCall(zk, `reading ${path}`, limitsOf(options), signal =>
      zk.getData(path, { signal }),
    )
    const json = decodeRecord(data, path)
    const isValid = isRecord(json) && !Number.isNaN(Date.parse(String(json['time'])))
    return isValid ? (json as unknown as ScheduleRecord) : null
  } catch (error) {
    if (error instanceof NoNodeError) return null
    throw error
  }
}
