/** The exit codes of all commands. */
export const ExitCode = {
  ok: 0,
  /** The command failed, or a part of it did. */
  failure: 1,
  /** The command can never work with these options. */
  usage: 2,
  /** A lock, or the result of a task, did not come in the time allowed. GNU `timeout` uses the same number. */
  notInTime: 124,
  /** The program had to end because its lease could no longer be proven. */
  leaseLost: 125,
  /** The program exists, but it cannot run. This code and the next follow the convention of shells. */
  notExecutable: 126,
  /** There is no such program. */
  notFound: 127,
} as const

/** Ends the command with this exit code and without another message. */
export class Exit extends Error {
  override readonly name = 'Exit'
  readonly exitCode: number
  constructor(exitCode: number) {
    super(`exit ${exitCode}`)
    this.exitCode = exitCode
  }
}
