import type { ZooKeeper } from '@conclave/client'
import type { WaitOptions } from '@conclave/recipes'

export type Call = (limits: WaitOptions) => unknown

/** Notes a recipe that the test closes. */
export type Own = <T extends { close(): unknown }>(recipe: T) => T

/** One public method that talks to a server. An outcome is `ok`, `null`, `false`, or the code of an error. */
export interface Row {
  /** Returns the call. The preparation can need a server, too. */
  readonly prepare: (zk: ZooKeeper, own: Own) => Call | Promise<Call>
  /** `signal`: an abort ends the call without an error. `none`: it ends by itself. Default: `signal` and `timeoutMs`. */
  readonly limits?: 'signal' | 'none'
  /** The outcome of four of five simultaneous calls. Default `ok`. */
  readonly others?: string
  /** Whether the call resolves with `false` if it loses its server or its client. */
  readonly skips?: boolean
  /** Default `ok`. */
  readonly afterExpiry?: string
  /** The outcome if the recipe is closed during the call. Default `CLOSED`. */
  readonly atClose?: string
}

type Traits = Omit<Row, 'prepare'>

/** Returns a function that makes the rows of one recipe. */
export function rowsOf<T>(
  create: (zk: ZooKeeper, own: Own) => T | Promise<T>,
  common: Traits = {},
): (call: (recipe: T, limits: WaitOptions) => unknown, traits?: Traits) => Row {
  return (call, traits) => ({
    ...common,
    ...traits,
    prepare: (zk, own) => {
      const toCall =
        (recipe: T): Call =>
        limits =>
          call(recipe, limits)
      const created = create(zk, own)
      return created instanceof Promise ? created.then(toCall) : toCall(created)
    },
  })
}

interface Startable {
  start(limits?: WaitOptions): unknown
  close(): unknown
}

export async function started<T extends Startable>(recipe: T): Promise<T> {
  await recipe.start()
  return recipe
}

/** The rows of `start` and `close`. */
export function lifecycleRows(
  name: string,
  create: (zk: ZooKeeper) => Startable,
  start: Traits = {},
): Record<string, Row> {
  return {
    [`${name}.start`]: rowsOf((zk, own) => own(create(zk)))((it, limits) => it.start(limits), {
      others: 'CLOSED',
      ...start,
    }),
    [`${name}.close`]: rowsOf(zk => started(create(zk)))(it => it.close(), { limits: 'none' }),
  }
}
