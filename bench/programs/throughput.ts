import { readFileSync } from 'node:fs'
import { setTimeout as sleep } from 'node:timers/promises'
import { cpuSecondsOf } from '../cpu-time.ts'
import type { Front } from './fronts.ts'
import { runWrk } from './loads.ts'

/** V8 needs several thousand requests to optimize a proxy. */
const WARM_UP_SECONDS = 4
/** An idle V8 frees the garbage of its start after about half a minute. That would hide what the traffic adds. */
const SETTLE_SECONDS = 60

/** The memory of each front before its first load. */
const idleMegabytes = new WeakMap<Front, number>()
let settled: Promise<void> | undefined

/** Returns the anonymous memory. A process's share of mapped files would change with the number of other processes. */
function megabytesOf(pid: number): number {
  return Number(/^Anonymous:\s+(\d+)/m.exec(readFileSync(`/proc/${pid}/smaps_rollup`, 'latin1'))![1]) / 1_024
}

/** Run it before any other load, or the added memory is too low. */
export async function measureThroughput(front: Front, seconds: number): Promise<Record<string, number>> {
  const { port, pid } = front
  if (!idleMegabytes.has(front)) {
    settled ??= sleep(1_000 * SETTLE_SECONDS)
    await settled
    idleMegabytes.set(front, megabytesOf(pid))
    await runWrk(port, '/', WARM_UP_SECONDS)
  }
  const measure = async (name: string, path: string): Promise<Record<string, number>> => {
    const before = cpuSecondsOf(pid)
    const { requests, perSecond } = await runWrk(port, path, seconds)
    return { [`${name}/s`]: perSecond, [`${name} CPU µs`]: (1e6 * (cpuSecondsOf(pid) - before)) / requests }
  }
  return {
    ...(await measure('hello', '/')),
    ...(await measure('page', '/page')),
    'added MB': megabytesOf(pid) - idleMegabytes.get(front)!,
  }
}

/** Prints Conclave's figures as ratios to those of each other front. */
export function printRatios(figures: Readonly<Record<string, Readonly<Record<string, number>>>>): void {
  const { Conclave: own, ...others } = figures
  const ratiosTo = (other: Readonly<Record<string, number>>): object =>
    Object.fromEntries(
      Object.entries(own!)
        .filter(([name]) => name !== 'added MB' && other[name] !== 0)
        .map(([name, value]) => [name, Number((value / other[name]!).toFixed(2))]),
    )
  console.table(
    Object.fromEntries(
      Object.entries(others).map(([name, other]) => [`Conclave / ${name}`, ratiosTo(other)]),
    ),
  )
}
