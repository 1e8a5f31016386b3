import { readFileSync } from 'node:fs'
import { hostname, uptime } from 'node:os'
import { signalProcess } from './agent/process-groups.ts'
import { nodeClock } from './node-clock.ts'

/**
 * Identifies a process, so that others can check whether it still runs. The process id alone is not enough,
 * because it is reused.
 *
 * @internal
 */
export interface ProcessIdentity {
  readonly pid: number
  /** A time at which the process was running, in ISO 8601. */
  readonly startedAt?: string
  /**
   * The boot id, and the process's start in clock ticks since the boot. Absent on systems without `/proc`.
   */
  readonly incarnation?: string
}

/** Names this process for people on other machines: `<host>:<process id>`. @internal */
export function processName(): string {
  return `${hostname()}:${process.pid}`
}

/** Returns the identity of this process. @internal */
export function ownIdentity(): ProcessIdentity & { readonly startedAt: string } {
  return identityOf(process.pid)
}

/** Returns the identity of a process that runs now. @internal */
export function identityOf(pid: number): ProcessIdentity & { readonly startedAt: string } {
  const incarnation = readProcess(pid)?.incarnation
  return {
    pid,
    startedAt: new Date(nodeClock.wallMs()).toISOString(),
    ...(incarnation === undefined ? {} : { incarnation }),
  }
}

/**
 * Whether the same process still runs on this machine, and in the same container if there is one. After a
 * restart another process may have its id. A zombie does not count as running.
 *
 * @internal
 */
export function isStillRunning({ pid, startedAt, incarnation }: ProcessIdentity): boolean {
  if (!signalProcess(pid, 0)) return false
  const found = readProcess(pid)
  if (found?.isDead === true) return false
  if (incarnation !== undefined && found?.incarnation !== undefined) return found.incarnation === incarnation
  return startedAt === undefined || Date.parse(startedAt) >= earliestStartMs(pid)
}

/**
 * Whether the main thread has ended, and other threads have not. Until they have, the process keeps its locks and ports.
 *
 * @internal
 */
export function isExiting({ pid, incarnation }: ProcessIdentity): boolean {
  const found = readProcess(pid)
  return found?.isDead === true && found.threads > 1 && found.incarnation === incarnation
}

interface ProcessState {
  readonly isDead: boolean
  /** Counts a dead main thread, too. */
  readonly threads: number
  readonly incarnation?: string
}

/** Returns `undefined` if the system does not describe the process. */
function readProcess(pid: number): ProcessState | undefined {
  if (process.platform === 'win32') return undefined
  let stat: string
  try {
    stat = readFileSync(`/proc/${pid}/stat`, 'latin1')
  } catch {
    return undefined
  }
  // See proc(5). The second field is the name. It is in parentheses and may contain anything. The third field
  // is the state.
  const [state = '', ...fields] = stat.slice(stat.lastIndexOf(')') + 2).split(' ')
  const isDead = 'ZXx'.includes(state)
  // The number of threads is the 20th field, and the start time the 22nd.
  const threads = Number(fields[16])
  try {
    const boot = readFileSync('/proc/sys/kernel/random/boot_id', 'latin1').trim()
    return { isDead, threads, incarnation: `${boot}/${fields[18]}` }
  } catch {
    return { isDead, threads }
  }
}

/**
 * The earliest possible start, by the wall clock, of the process with this id: the start of this process, or
 * the boot.
 */
function earliestStartMs(pid: number): number {
  return nodeClock.wallMs() - (pid === process.pid ? process.uptime() : uptime()) * 1_000
}
