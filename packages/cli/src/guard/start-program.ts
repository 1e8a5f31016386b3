import { spawn, spawnSync, type ChildProcess } from 'node:child_process'
import { existsSync, readFileSync } from 'node:fs'
import type { Duplex } from 'node:stream'
import { codeOf, exitCodeOf, messageOf, processGroups, UsageError } from '@conclave/core'

const SHELL = '/bin/sh'

/** Writes the id of the group to file 3, waits for a line from there, and then becomes the program. */
const GATE = `echo $$ >&3; read _ <&3 || exit; exec 3>&-; exec "$@"`

/**
 * With job control (`-m`), a shell gives the program a process group of its own in the foreground of the terminal. So
 * Ctrl-C reaches the program, and `ssh` and `sudo` can ask for passwords. Node.js can only start a new session, which has
 * no terminal. Ctrl-Z must do nothing, because a stopped program would keep its lease.
 */
const FOREGROUND_JOB = `trap '' TSTP; sh -c '${GATE}' sh "$@"; exit $?`

export interface StartedProgram {
  /** The id of the group, which all processes of the program join. Rejects if the program cannot start. */
  readonly groupId: Promise<number>
  /** The exit code, or 128 plus the number of the signal that has ended the program. */
  readonly exitCode: Promise<number>
}

export interface StartOptions {
  readonly isForeground: boolean
  /** Called with the id of the group. The program waits for this call, if a shell can hold it back. */
  readonly beforeRun?: ((groupId: number) => void) | undefined
}

/** Starts a program in a process group of its own. */
export function startProgram(
  command: string,
  args: readonly string[],
  options: StartOptions,
): StartedProgram {
  const { isForeground, beforeRun } = options
  let child: ChildProcess
  try {
    child = spawnGroup(command, args, options)
  } catch (error) {
    return { groupId: Promise.reject(error as Error), exitCode: new Promise(() => {}) }
  }
  const gate = child.stdio[3] as Duplex | undefined
  // A signal can end the shell at the gate. The exit code reports that.
  gate?.on('error', () => {})
  const groupId = new Promise<number>((resolve, reject) => {
    child.once('error', reject)
    if (isForeground) gate!.once('data', id => resolve(Number(id)))
    else child.once('spawn', () => resolve(child.pid!))
  }).then(id => {
    beforeRun?.(id)
    gate?.end('\n')
    return id
  })
  const exitCode = new Promise<number>(resolve => {
    child.once('exit', (code, signal) => resolve(code ?? exitCodeOf(signal!)))
  })
  return { groupId, exitCode }
}

/** Returns the code of the system, or else a sentence. */
export function startProblemOf(error: unknown): string {
  return (error instanceof UsageError ? undefined : codeOf(error)) ?? messageOf(error)
}

function spawnGroup(
  command: string,
  args: readonly string[],
  { isForeground, beforeRun }: StartOptions,
): ChildProcess {
  const hasGate = isForeground || (beforeRun !== undefined && canUseShell())
  const groups = processGroups()
  if (!hasGate)
    return groups.open(({ detached }) => groups.spawn(command, args, { stdio: 'inherit', detached }))
  const script = isForeground ? ['-mc', FOREGROUND_JOB] : ['-c', GATE]
  return spawn(SHELL, [...script, 'sh', command, ...args], {
    stdio: [0, 1, 2, 'pipe'],
    detached: !isForeground,
  })
}

/** Some containers have no shell, and some shells drop variables with names such as `node.name`. */
function canUseShell(): boolean {
  return (
    processGroups().hasSignals &&
    existsSync(SHELL) &&
    Object.keys(process.env).every(name => /^[a-z_]\w*$/i.test(name))
  )
}

/** Whether this process belongs to the foreground job of a terminal. */
export function isForegroundJob(): boolean {
  const [groupId, foregroundId] = processGroups().hasSignals ? readGroups() : []
  return groupId !== undefined && groupId === foregroundId
}

/** The process group of this process, and the group in the foreground of its terminal. */
function readGroups(): readonly string[] {
  try {
    // See proc(5). The name of the program ends with the last parenthesis.
    const [, , groupId = '', , , foregroundId = ''] = readFileSync('/proc/self/stat', 'latin1')
      .replace(/^.*\) /s, '')
      .split(' ')
    return [groupId, foregroundId]
  } catch {
    const { stdout } = spawnSync('ps', ['-o', 'pgid=,tpgid=', '-p', String(process.pid)], {
      encoding: 'utf8',
    })
    return stdout?.trim().split(/\s+/) ?? []
  }
}
