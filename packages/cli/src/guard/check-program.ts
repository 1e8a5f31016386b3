import { processGroups, UsageError } from '@conclave/core'
import { cannotStart } from './run-program.ts'

/** Reports a program that cannot start, long before it is needed. Throws an error with the exit code that shells use. */
export function checkProgram(command: string, args: readonly string[] = []): void {
  const problem = processGroups().problemOf(command, args)
  if (problem !== undefined) throw cannotStart(command, problem)
}

/** Like `checkProgram`. Also throws `UsageError` if this system could not end all processes of the program with its lease. */
export function checkGuardedProgram([command = '', ...args]: readonly string[]): void {
  checkProgram(command, args)
  const reason = processGroups().whyIncomplete()
  if (reason !== undefined)
    throw new UsageError(`the processes that '${command}' starts could outlive its lease, because ${reason}`)
}
