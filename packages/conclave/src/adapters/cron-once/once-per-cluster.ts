import type { ZooKeeper } from '@conclave/client'
import { UsageError } from '@conclave/core'
import { TickClaims } from '@conclave/recipes'
import { tickFinder, type TimerTimes } from './tick-times.ts'

/**
 * Wraps the callback of any timer, so that each tick runs on one replica, and at most once. `times` must describe that timer. An
 * interval counts from 1970, and runs once in each period. The wrapper resolves with `undefined` on the other replicas.
 *
 * While no server answers, a tick waits. Three seconds after the next tick has come, it is skipped with a warning. A graceful
 * shutdown waits for a running tick. The claims are stored at `/ticks/NAME`. Throws `UsageError`.
 *
 * @example
 * const cluster = await connectCluster()
 * setInterval(oncePerCluster(cluster, 'cleanup', 60_000, () => console.log('cleaning up')), 60_000)
 */
export function oncePerCluster<This, Args extends unknown[], Result>(
  connection: ZooKeeper | { readonly zk: ZooKeeper },
  name: string,
  times: TimerTimes,
  job: (this: This, ...args: Args) => Result,
): (this: This, ...args: Args) => Promise<Awaited<Result> | undefined> {
  if (typeof job !== 'function')
    throw new UsageError('oncePerCluster takes a connection, a name, the times and a function')
  return onceByClaims(new TickClaims(clientOf('oncePerCluster', connection), name), times, job)
}

export function onceByClaims<This, Args extends unknown[], Result>(
  claims: TickClaims,
  times: TimerTimes,
  job: (this: This, ...args: Args) => Result,
): (this: This, ...args: Args) => Promise<Awaited<Result> | undefined> {
  const findTick = tickFinder(times)
  let previousMs: number | undefined
  let repeats = 0
  return async function (this: This, ...args: Args): Promise<Awaited<Result> | undefined> {
    const timeMs = findTick(claims.clock.wallMs())
    repeats = timeMs === previousMs ? repeats + 1 : 0
    previousMs = timeMs
    // A timer that has been late can meet one tick twice.
    if (repeats === 2)
      claims.warn(
        `the timer of ${claims.name} fires more often than its times say, so calls are skipped`,
        timeMs,
      )
    // The claim has warned of its failure, and a timer would turn a rejection into a crash.
    const finish = await claims.claim(timeMs).catch(() => undefined)
    if (finish === undefined) return undefined
    try {
      return await job.apply(this, args)
    } finally {
      finish()
    }
  }
}

/** Throws `UsageError`. */
export function clientOf(call: string, connection: ZooKeeper | { readonly zk: ZooKeeper }): ZooKeeper {
  const zk = (connection as { readonly zk?: ZooKeeper } | undefined)?.zk ?? (connection as ZooKeeper)
  if (typeof zk?.getData !== 'function')
    throw new UsageError(`${call} needs the awaited result of connectCluster or ZooKeeper.connect first`)
  return zk
}
