// The processes in Linux's `/proc`.

import { readdirSync, readFileSync } from 'node:fs'
import { pidScope } from '../pid-scope.ts'

export interface Stat {
  readonly pid: number
  readonly state: string
  readonly parent: number
  readonly group: number
  readonly session: number
  readonly startTicks: number
  /** The CPU time of the process, and of the children that it has reaped. */
  readonly cpuTicks: number
}

export function canListProcesses(): boolean {
  return process.platform === 'linux' && pidScope() !== undefined
}

/** Returns the live processes of a group, or `undefined` if the system does not list them. @internal */
export function membersOfGroup(
  groupId: number,
): readonly { readonly pid: number; readonly parent: number }[] | undefined {
  return canListProcesses() ? listProcesses()?.filter(({ group }) => group === groupId) : undefined
}

/** Leaves out zombies. Returns `undefined` if this process has run out of file descriptors. */
export function listProcesses(): readonly Stat[] | undefined {
  try {
    return readdirSync('/proc')
      .flatMap(name => (/^\d+$/.test(name) ? (readStat(name) ?? []) : []))
      .filter(({ state }) => !'ZX'.includes(state))
  } catch {
    return undefined
  }
}

export function readStat(pid: string): Stat | undefined {
  const text = readOrEmpty(`/proc/${pid}/stat`)
  if (text === '') return undefined
  // See proc(5). The name is in parentheses and may contain anything.
  const [state = '', ...fields] = text.slice(text.lastIndexOf(')') + 2).split(' ')
  const numbers = fields.map(Number)
  return {
    pid: Number(pid),
    state,
    parent: numbers[0]!,
    group: numbers[1]!,
    session: numbers[2]!,
    startTicks: numbers[18]!,
    cpuTicks: numbers.slice(10, 14).reduce((sum, ticks) => sum + ticks, 0),
  }
}

export function readOrEmpty(path: string): string {
  try {
    return readFileSync(path, 'latin1')
  } catch {
    // The process has ended, or belongs to another user.
    return ''
  }
}
