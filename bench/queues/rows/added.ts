import { readdirSync, readFileSync, rmSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { eventually } from '@conclave/testing'
import type { Comparison, Turn } from '../harness/comparison.ts'
import type { KeyedWork } from '../harness/loads.ts'
import { sumOf } from '../harness/report.ts'
import type { Stage } from '../harness/stage.ts'

/** Two doubles. See `timed`. */
const BYTES_PER_TASK = 16
/** A system that adds much faster than it works has a backlog after its warm-up. */
const DRAIN_MS = 300_000
/** Java's optimizing compiler needs about 60,000 lone commits, and takes up to half a core until then. */
const WARM_UP_TASKS = { busy: 200_000, light: 60_000 }
/** A lower rate would take too long to warm up, and uses the same code. */
const MIN_WARM_UP_RATE = 1_000

/** Either a closed loop of `producers`, which each await their add, or an open loop with a fixed rate. */
export type AddedLoad = { readonly processes: number } & (
  { readonly producers: number } | { readonly perSecond: number; readonly work?: KeyedWork }
)

/** Nobody awaits a result. The time runs from the first add to the last start. */
export function added(title: string, load: AddedLoad): Comparison {
  return {
    title,
    unit: 'task',
    details: ['from add to start: p50, µs', 'p99, µs'],
    processes: load.processes,
    warmUp: warmUpOf(load),
    run: (stage, seconds) => runTurn(stage, load, seconds),
  }
}

function warmUpOf(load: AddedLoad): Comparison['warmUp'] {
  const tasks = WARM_UP_TASKS.light
  if ('producers' in load && load.producers > 1) return { tasks: WARM_UP_TASKS.busy }
  if ('perSecond' in load && load.perSecond >= MIN_WARM_UP_RATE) return { tasks }
  const faster = { processes: load.processes, perSecond: MIN_WARM_UP_RATE }
  return { tasks, name: 'lone adds', run: (stage, seconds) => runTurn(stage, faster, seconds) }
}

async function runTurn({ producers, folder }: Stage, load: AddedLoad, seconds: number): Promise<Turn> {
  const { processes } = load
  const counts = producers.map(each =>
    'producers' in load
      ? each.call('addInLoops', folder, load.producers / processes, seconds)
      : each.call('addAtRate', folder, load.perSecond / processes, seconds, load.work),
  )
  const tasks = sumOf(await Promise.all(counts))
  const times = await takeTimes(folder, tasks)
  const waits = new Float64Array(times.length / 2)
  let [firstMs, lastMs] = [Infinity, -Infinity]
  for (let i = 0; i < waits.length; i++) {
    const [addedAtMs, startedAtMs] = [times[2 * i]!, times[2 * i + 1]!]
    waits[i] = startedAtMs - addedAtMs
    firstMs = Math.min(firstMs, addedAtMs)
    lastMs = Math.max(lastMs, startedAtMs)
  }
  waits.sort()
  const details = [0.5, 0.99].map(share => waits[Math.floor(waits.length * share)]! * 1_000)
  return { tasks, seconds: (lastMs - firstMs) / 1_000, details }
}

/** Waits until the workers have noted all tasks, and empties the folder. */
async function takeTimes(folder: string, tasks: number): Promise<Float64Array> {
  const files = (): string[] => readdirSync(folder).map(name => join(folder, name))
  const isComplete = (): boolean => sumOf(files().map(file => statSync(file).size)) >= tasks * BYTES_PER_TASK
  await eventually(isComplete, { what: 'the start of all tasks', timeoutMs: DRAIN_MS, everyMs: 25 })
  const bytes = Uint8Array.from(Buffer.concat(files().map(file => readFileSync(file))))
  for (const file of files()) rmSync(file)
  return new Float64Array(bytes.buffer)
}
