import { spawn, type ChildProcess, type SpawnOptions } from 'node:child_process'
import { accessSync, constants, statSync } from 'node:fs'
import { delimiter, join } from 'node:path'
import { codeOf } from '../../errors.ts'

/** How a system finds, starts and ends programs. A group is a process with all that it starts, and has that process's pid as its id. @internal */
export interface ProcessGroups {
  /** Whether SIGTERM asks a program to end. On Windows it kills. */
  readonly hasSignals: boolean
  /** Says why `signal` would miss the descendants of a program, if it would. */
  whyIncomplete(): string | undefined
  /** Says why this program would fail to start: with the code of the system, or else with a sentence. */
  problemOf(command: string, args: readonly string[]): string | undefined
  /** Like `spawn` of Node.js. The arguments reach the program as they are. */
  spawn(command: string, args: readonly string[], options: SpawnOptions): ChildProcess
  /** Makes the child that `start` returns the first process of a new group. */
  open(start: (options: { readonly detached: boolean }) => ChildProcess): ChildProcess
  /** Returns whether the group has a process. The signal 0 only asks. */
  signal(groupId: number, signal: NodeJS.Signals | 0): boolean
}

/** Without `PATH`, the system searches these folders. */
const DEFAULT_PATH = '/usr/bin:/bin'
const IS_POSIX = process.platform !== 'win32'

/** What Node.js offers by itself. On Windows, a group is then only its first process. @internal */
export const nodeProcessGroups: ProcessGroups = {
  hasSignals: IS_POSIX,
  whyIncomplete: () => (IS_POSIX ? undefined : 'Windows has no process groups'),
  problemOf(command) {
    const folders = command.includes('/') ? [''] : (process.env['PATH'] ?? DEFAULT_PATH).split(delimiter)
    const problems = folders.map(folder => problemOfFile(join(folder, command)))
    return problems.includes(undefined) ? undefined : problems.includes('EACCES') ? 'EACCES' : 'ENOENT'
  },
  spawn: (command, args, options) => spawn(command, args, options),
  open: start => start({ detached: IS_POSIX }),
  signal: (groupId, signal) => signalProcess(IS_POSIX ? -groupId : groupId, signal),
}

let current = nodeProcessGroups

/** @internal */
export function processGroups(): ProcessGroups {
  return current
}

/** The groups of Windows need a native library, which this package cannot depend on. So the package `conclave` provides them. @internal */
export function useProcessGroups(groups: ProcessGroups): void {
  current = groups
}

/** Returns whether the process exists. A process of another user, for example after `sudo`, exists but gets no signal. @internal */
export function signalProcess(pid: number, signal: NodeJS.Signals | 0): boolean {
  try {
    return process.kill(pid, signal)
  } catch (error) {
    return codeOf(error) === 'EPERM'
  }
}

function problemOfFile(path: string): string | undefined {
  try {
    accessSync(path, constants.X_OK)
    return statSync(path).isFile() ? undefined : 'EACCES'
  } catch (error) {
    return codeOf(error)
  }
}
