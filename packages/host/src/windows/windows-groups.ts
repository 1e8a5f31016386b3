import { spawn, type ChildProcess, type SpawnOptions } from 'node:child_process'
import { statSync } from 'node:fs'
import { messageOf, useProcessGroups, type ProcessGroups } from '@conclave/core'
import { findProgram, launchOf, problemOfLaunch } from './command-line.ts'
import { loadJobObjects, type CreateJob, type JobObject } from './job-objects.ts'

/** Each program of Conclave that starts other programs calls this first. It does nothing on other systems. */
export function prepareWindows(): void {
  if (process.platform === 'win32') useProcessGroups((windowsGroups ??= new WindowsGroups(loadJobObjects)))
}

let windowsGroups: WindowsGroups | undefined
let hidesWindows = false

/** A detached process has no console, so Windows would open a window for each of its children. */
export function hideWindows(): void {
  hidesWindows = true
}

/** Each group is a job object. Its processes end with this process, and share its console, so Ctrl-C reaches them. */
export class WindowsGroups implements ProcessGroups {
  readonly hasSignals = false
  readonly #load: () => CreateJob
  readonly #jobs = new Map<number, JobObject>()
  #loaded: CreateJob | Error | undefined

  constructor(load: () => CreateJob) {
    this.#load = load
  }

  whyIncomplete(): string | undefined {
    const loaded = this.#loadOnce()
    return loaded instanceof Error ? loaded.message : undefined
  }

  problemOf(command: string, args: readonly string[]): string | undefined {
    return problemOfLaunch(find(command, {}), args)
  }

  spawn(command: string, args: readonly string[], options: SpawnOptions): ChildProcess {
    const launch = launchOf(find(command, options) ?? command, args, process.env)
    return spawn(launch.file, launch.args, {
      windowsHide: hidesWindows,
      ...options,
      windowsVerbatimArguments: launch.isVerbatim,
    })
  }

  open(start: (options: { readonly detached: boolean }) => ChildProcess): ChildProcess {
    // The child runs before it is in its job, so nothing slow may come between the two steps.
    const createJob = this.#loadOnce()
    const child = start({ detached: false })
    const { pid } = child
    if (pid === undefined) return child
    try {
      const job = createJob instanceof Error ? aloneInJob(child) : createJob(pid)
      if (job !== undefined) this.#jobs.set(pid, job)
    } catch (error) {
      child.kill()
      throw error
    }
    return child.once('exit', () => this.signal(pid, 0))
  }

  signal(groupId: number, signal: NodeJS.Signals | 0): boolean {
    const job = this.#jobs.get(groupId)
    if (job?.hasProcesses !== true) {
      job?.close()
      this.#jobs.delete(groupId)
      return false
    }
    // The console itself delivers SIGINT and SIGHUP, and Windows has no other signals.
    if (signal === 'SIGTERM' || signal === 'SIGKILL') job.kill()
    return true
  }

  #loadOnce(): CreateJob | Error {
    try {
      return (this.#loaded ??= this.#load())
    } catch (error) {
      const cause = messageOf(error).split('\n')[0]
      return (this.#loaded = new Error(
        `the addon for Windows does not load (${cause}); install Conclave with its optional dependencies`,
      ))
    }
  }
}

function find(command: string, { cwd, env = process.env }: SpawnOptions): string | undefined {
  return findProgram(command, { cwd: typeof cwd === 'string' ? cwd : process.cwd(), env, isFile })
}

function isFile(path: string): boolean {
  try {
    return statSync(path).isFile()
  } catch {
    return false
  }
}

/** Stands in for a job if the addon is missing. */
function aloneInJob(child: ChildProcess): JobObject {
  return {
    get hasProcesses() {
      return child.exitCode === null && child.signalCode === null
    },
    kill: () => void child.kill('SIGKILL'),
    close() {},
  }
}
