import type { Reflector } from '@nestjs/core'
import type { ZooKeeper } from '@conclave/client'
import { UsageError } from '@conclave/core'
import { TickClaims } from '@conclave/recipes'
import { onceByClaims } from '../cron-once/once-per-cluster.ts'
import { timerCron, type TimerTimes } from '../cron-once/tick-times.ts'
import type { MarkedMethod, Method } from './marked-methods.ts'

/** What `@Cron` stores. Its time is an expression, a `Date`, or a date of Luxon. */
interface CronMetadata {
  readonly cronTime: string | { valueOf(): number }
  readonly timeZone?: string
  /** In minutes. */
  readonly utcOffset?: number
}

/**
 * `@nestjs/schedule` takes each method from its instance in `onModuleInit`. So a guarded method stands in for the original during
 * that phase. Only the timers keep it, and direct calls stay unguarded.
 */
export class OnceTimers {
  readonly #claims: TickClaims[] = []
  /** The guarded methods that no scheduler has taken. */
  readonly #untaken = new Set<string>()
  readonly #restorers: (() => void)[] = []

  /** Throws `UsageError`. */
  guard(zk: ZooKeeper, reflector: Reflector, methods: readonly MarkedMethod<'OncePerCluster'>[]): void {
    const owners = new Map<string, Method>()
    for (const { instance, key, label, name = label } of methods) {
      const original = instance[key]!
      if ((owners.get(name) ?? original) !== original)
        throw new UsageError(
          `two methods with @OncePerCluster have the name '${name}'; pass another name to one of them`,
        )
      owners.set(name, original)
      const claims = new TickClaims(zk, name)
      this.#claims.push(claims)
      this.#replace(instance, key, label, onceByClaims(claims, timesOf(reflector, original, label), original))
    }
  }

  /** Throws `UsageError` if a release of NestJS has another order of hooks, because the jobs would run on every replica. */
  restore(hasScheduler: boolean): void {
    for (const restore of this.#restorers.splice(0)) restore()
    const [label] = this.#untaken
    if (hasScheduler && label !== undefined)
      throw new UsageError(
        `@OncePerCluster cannot guard ${label} in this release of NestJS; use oncePerCluster from conclave/recipes`,
      )
  }

  /** Waits for the running ticks, and leaves further ticks to the other replicas. */
  async close(): Promise<void> {
    await Promise.all(this.#claims.map(claims => claims.close()))
  }

  #replace(instance: Record<string, Method>, key: string, label: string, once: Method): void {
    const [original, own] = [instance[key]!, Object.getOwnPropertyDescriptor(instance, key)]
    const guarded: Method = (...args) => (this.#restorers.length > 0 ? original : once).apply(instance, args)
    // The metadata of `@Cron` are inherited along the prototype chain.
    Object.setPrototypeOf(guarded, original)
    this.#untaken.add(label)
    let [current, isReplaced] = [guarded, false]
    Object.defineProperty(instance, key, {
      configurable: true,
      get: () => {
        this.#untaken.delete(label)
        return current
      },
      // Other libraries wrap methods in the same phase.
      set: (method: Method) => {
        current = method
        isReplaced = true
      },
    })
    this.#restorers.push(() => {
      if (isReplaced) Object.defineProperty(instance, key, { value: current, writable: true })
      else if (own === undefined) Reflect.deleteProperty(instance, key)
      else Object.defineProperty(instance, key, own)
    })
  }
}

function timesOf(reflector: Reflector, method: Method, label: string): TimerTimes {
  const interval = reflector.get('SCHEDULE_INTERVAL_OPTIONS', method) as { timeout: number } | undefined
  const cron = reflector.get('SCHEDULE_CRON_OPTIONS', method) as CronMetadata | undefined
  if (cron === undefined && interval !== undefined) return interval.timeout
  if (cron === undefined || interval !== undefined)
    throw new UsageError(`${label} has @OncePerCluster, so it needs either @Cron or @Interval`)
  const { cronTime, timeZone, utcOffset } = cron
  if (typeof cronTime !== 'string') return { next: afterMs => [cronTime.valueOf()].find(at => at > afterMs) }
  if (typeof utcOffset !== 'number') return timerCron(cronTime, timeZone)
  const [times, offsetMs] = [timerCron(cronTime, 'UTC'), utcOffset * 60_000]
  return {
    next(afterMs) {
      const localMs = times.next(afterMs + offsetMs)
      return localMs === undefined ? undefined : localMs - offsetMs
    },
  }
}
