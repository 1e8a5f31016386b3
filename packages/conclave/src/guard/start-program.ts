import { spawn, spawnSync, type ChildProcess } from 'node:child_process'
import { existsSync, readFileSync } from 'node:fs'
import type { Duplex } from 'node:stream'
import { exitCodeOf } from '@conclave/core'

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
  /** Lets the program run. If this process dies first, a program behind the gate never runs. */
  openGate(): void
}

/** Starts a program in a process group of its own. */
export function startProgram(
  command: string,
  args: readonly string[],
  isForeground: boolean,
): StartedProgram {
  const child = spawnGroup(command, args, isForeground)
  const gate = child.stdio[3] as Duplex | undefined
  // A signal can end the shell at the gate. The exit code reports that.
  gate?.on('error', () => {})
  const groupId = new Promise<number>((resolve, reject) => {
    child.once('error', reject)
    if (isForeground) gate!.once('data', id => resolve(Number(id)))
    else child.once('spawn', () => resolve(child.pid!))
  })
  const exitCode = new Promise<number>(resolve => {
    child.once('exit', (code, signal) => resolve(code ?? exitCodeOf(signal!)))
  })
  return { groupId, exitCode, openGate: () => void gate?.end('\n') }
}

function spawnGroup(command: string, args: readonly string[], isForeground: boolean): ChildProcess {
  if (!isForeground && !canUseShell()) return spawn(command, args, { stdio: 'inherit', detached: true })
  const script = isForeground ? ['-mc', FOREGROUND_JOB] : ['-c', GATE]
  return spawn(SHELL, [...script, 'sh', command, ...args], {
    stdio: [0, 1, 2, 'pipe'],
    detached: !isForeground,
  })
}

/** Some containers have no shell, and some shells drop variables with names such as `node.name`. */
function canUseShell(): boolean {
  return existsSync(SHELL) && Object.keys(process.env).every(name => /^[a-z_]\w*$/i.test(name))
}

/** Whether this process belongs to the foreground job of a terminal. */
export function isForegroundJob(): boolean {
  const [groupId, foregroundId] = readGroups()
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
