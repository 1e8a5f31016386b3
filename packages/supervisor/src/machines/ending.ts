/** The exit code of a node that would fail again with the same arguments. @internal */
export const USAGE_EXIT_CODE = 2

/** How a replica's process exited. */
export interface NodeExit {
  /** `null` if a signal ended the process, or if the process could not be started. */
  readonly code: number | null
  readonly signal: NodeJS.Signals | null
  /** Set only if the process could not be started. */
  readonly error?: Error | undefined
}

/** Why and how a replica ends. */
export interface Ending {
  /** What went wrong. Absent in a graceful stop. */
  readonly problem: string | undefined
  /** The agent has stopped the replica without a fault of the replica, so its exit is no failure. */
  readonly isDismissed: boolean
  /** The replica was not up within the start timeout. */
  readonly hasTimedOut?: boolean | undefined
  readonly frozenForMs?: number | undefined
  /** Set if a replica with a restart delay has exited by itself. */
  readonly restartDelayMs?: number | undefined
  /** A replica with a restart delay has exited with code 0, which is no failure. */
  readonly isFinished?: boolean | undefined
  /** Set once all its processes have ended. */
  readonly exit?: NodeExit | undefined
}

/** Completes the `ending` of a replica that was asked to end, or explains an unexpected exit. */
export function endingAfter(
  exit: NodeExit,
  ending: Ending | undefined,
  nodeProblem: string | undefined,
): Ending {
  if (ending === undefined) return { problem: nodeProblem ?? describeExit(exit), isDismissed: false, exit }
  // A shell reports SIGINT as exit code 130, and SIGTERM as 143.
  const isGraceful = [0, 130, 143, 'SIGINT', 'SIGTERM'].includes(exit.signal ?? exit.code ?? '')
  return { ...ending, problem: ending.problem ?? (isGraceful ? undefined : describeExit(exit)), exit }
}

function describeExit({ code, signal, error }: NodeExit): string {
  if (error !== undefined) return `it could not be started: ${error.message}`
  return signal === null ? `it ended with exit code ${code}` : `it was killed (${signal})`
}
