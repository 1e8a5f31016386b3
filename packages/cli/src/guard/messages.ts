/** The first argument of the guard, as JSON. The program and its arguments follow. */
export interface GuardSettings extends LeaseMessage {
  /** The program gets the foreground of the terminal. */
  readonly isForeground: boolean
  readonly graceMs: number
}

/** The holder renews the lease until this time. */
export interface LeaseMessage {
  /** See `systemMs`. */
  readonly untilMs: number
  /** The same time on the wall clock. Only this clock goes on while the machine is suspended. */
  readonly untilWallMs: number
}

/** What the guard tells the holder of the lease. */
export type GuardMessage =
  /** The process group of the program. Its id is the program's pid. */
  | { readonly type: 'started'; readonly groupId: number }
  /** The program could not start. `code` is the Node.js error code, such as `ENOENT`. */
  | { readonly type: 'notStarted'; readonly code: string }
  /** Processes that the program has started may still run. */
  | { readonly type: 'programEnded' }
  /** All processes of the program have exited. `isCutShort`: the program had to end because of its lease. */
  | { readonly type: 'ended'; readonly exitCode: number; readonly isCutShort: boolean }

/** Monotonic time in milliseconds. All processes of this machine share it, unlike `performance.now()`. */
export function systemMs(): number {
  return Number(process.hrtime.bigint()) / 1e6
}
