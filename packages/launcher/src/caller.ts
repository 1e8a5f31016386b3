/** The command that waits for a slow step, such as the start of a server. */
export interface Caller {
  /** Aborts when the user gives up. */
  readonly signal: AbortSignal
  /** Tells the user what takes time. */
  readonly tell: (message: string) => void
}
