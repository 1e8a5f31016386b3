import { readdirSync, readFileSync } from 'node:fs'

/** Clock ticks per second in /proc/<pid>/stat: `sysconf(_SC_CLK_TCK)`, which is 100 on Linux. */
const TICKS_PER_SECOND = 100

/** Returns the CPU time in seconds of these processes and all their descendants. Linux only. */
export function cpuSecondsOfTree(roots: readonly number[] = [process.pid]): number {
  const parents = new Map<number, { parent: number; seconds: number }>()
  for (const name of readdirSync('/proc')) {
    if (!/^\d+$/.test(name)) continue
    try {
      parents.set(Number(name), statOf(Number(name)))
    } catch {
      // The process has ended meanwhile.
    }
  }
  let total = 0
  for (const [pid, { seconds }] of parents) if (isBelow(pid, roots, parents)) total += seconds
  return total
}

/** Returns the CPU time in seconds of one process with its threads. Linux only. */
export function cpuSecondsOf(pid: number): number {
  return statOf(pid).seconds
}

function statOf(pid: number): { parent: number; seconds: number } {
  // The name of the command is in parentheses and may contain spaces. Count the fields after it.
  const fields = readFileSync(`/proc/${pid}/stat`, 'latin1').split(') ')[1]!.split(' ')
  return { parent: Number(fields[1]), seconds: (Number(fields[11]) + Number(fields[12])) / TICKS_PER_SECOND }
}

function isBelow(
  pid: number,
  roots: readonly number[],
  parents: ReadonlyMap<number, { parent: number }>,
): boolean {
  for (let at: number | undefined = pid; at !== undefined && at !== 0; at = parents.get(at)?.parent) {
    if (roots.includes(at)) return true
  }
  return false
}
