import { execFile } from 'node:child_process'
import { readOrEmpty, readStat, type Stat } from './process-list.ts'

/** What some processes use together. */
export interface ProcessUsage {
  /** Resident memory. Pages that processes share count once for each process. */
  readonly memoryBytes: number
  /** CPU time since their start. */
  readonly cpuMs: number
}

/** Linux reports times in `USER_HZ`, which is 100 wherever Node.js runs. */
const TICK_MS = 10
const PS_TIMEOUT_MS = 5_000

export function usageOfProcesses(processes: readonly Stat[]): ProcessUsage {
  let [memoryBytes, cpuMs] = [0, 0]
  for (const { pid, cpuTicks } of processes) {
    memoryBytes += 1024 * Number(/^VmRSS:\s*(\d+)/m.exec(readOrEmpty(`/proc/${pid}/status`))?.[1] ?? 0)
    cpuMs += TICK_MS * cpuTicks
  }
  return { memoryBytes, cpuMs }
}

/** The CPU time of a process since its start, or `undefined` if the system does not tell. @internal */
export function cpuMsOf(pid: number): number | undefined {
  const stat = readStat(String(pid))
  return stat && TICK_MS * stat.cpuTicks
}

/** For systems without `/proc`. The result is empty if `ps` fails. */
export async function usageByGroup(): Promise<ReadonlyMap<number, ProcessUsage>> {
  const listing = await new Promise<string>(resolve => {
    const args = ['-A', '-o', 'pgid=', '-o', 'rss=', '-o', 'time=']
    execFile('ps', args, { timeout: PS_TIMEOUT_MS, cwd: '/' }, (_error, output) => resolve(output))
  }).catch(() => '')
  const groups = new Map<number, ProcessUsage>()
  for (const [, group, kilobytes, days = 0, time] of listing.matchAll(
    /(\d+) +(\d+) +(?:(\d+)-)?([\d:.]+)/g,
  )) {
    const seconds = 86_400 * Number(days) + time!.split(':').reduce((sum, part) => 60 * sum + Number(part), 0)
    const { memoryBytes = 0, cpuMs = 0 } = groups.get(Number(group)) ?? {}
    groups.set(Number(group), {
      memoryBytes: memoryBytes + 1024 * Number(kilobytes),
      cpuMs: cpuMs + 1000 * seconds,
    })
  }
  return groups
}
