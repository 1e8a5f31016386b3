import { spawn, spawnSync } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { exitCodeOf } from '@conclave/core'

/**
 * With job control (`-m`), a shell gives the program a process group of its own in the foreground of the terminal. So
 * Ctrl-C reaches the program, and `ssh` and `sudo` can ask for passwords. Node.js can only start a new session, which has
 * no terminal. Ctrl-Z must do nothing, because a stopped program would keep its lease. File 3 gets the id of the group.
 */
const FOREGROUND_JOB = `trap '' TSTP; sh -c 'echo $$ >&3; exec 3>&-; exec "$@"' sh "$@"; exit $?`

export interface StartedProgram {
  /** The id of the group, which all processes of the program join. Rejects if the program cannot start. */
  readonly groupId: Promise<number>
  /** The exit code, or 128 plus the number of the signal that has ended the program. */
  readonly exitCode: Promise<number>
}

/** Starts a program in a process group of its own. */
export function startProgram(
  command: string,
  args: readonly string[],
  isForeground: boolean,
): StartedProgram {
  const child = isForeground
    ? spawn('sh', ['-mc', FOREGROUND_JOB, 'sh', command, ...args], { stdio: [0, 1, 2, 'pipe'] })
    : spawn(command, args, { stdio: 'inherit', detached: true })
  const groupId = new Promise<number>((resolve, reject) => {
    child.once('error', reject)
    if (isForeground) child.stdio[3]!.once('data', id => resolve(Number(id)))
    else child.once('spawn', () => resolve(child.pid!))
  })
  const exitCode = new Promise<number>(resolve => {
    child.once('exit', (code, signal) => resolve(code ?? exitCodeOf(signal!)))
  })
  return { groupId, exitCode }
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
