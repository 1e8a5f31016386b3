import { format, medianOf, takeTurns } from '../../cluster/turns.ts'
import { residentBytes } from '../../server/process-figures.ts'
import { CPU_COLUMNS, cpuPerTask, printLine, sumOf } from './report.ts'
import type { StagePool } from './stage-pool.ts'
import type { Measured, Settings, Stage } from './stage.ts'
import type { System } from './system.ts'

/** V8 and Java compile the code during this time. Rates still rise after half of it. */
export const WARM_UP_SECONDS = 10

export interface Turn {
  readonly tasks: number
  /** Default: the time of the whole turn. */
  readonly seconds?: number
  readonly details: readonly number[]
}

export interface Comparison {
  readonly title: string
  readonly unit: 'task' | 'flow'
  /** The headings of the columns behind the rate. */
  readonly details: readonly string[]
  /** The number of processes with producers. */
  readonly processes: number
  /** Warms the system up. Resolves to the function that runs one turn. */
  prepare(stage: Stage): Promise<() => Promise<Turn>>
}

interface Entry {
  readonly stage: Stage
  readonly turns: Measured<Turn>[]
}

/** Every system runs during the whole row, and idles during the turns of the others. So each warms up only once. */
export async function compare(
  comparison: Comparison,
  systems: readonly System[],
  settings: Settings,
  pool: StagePool,
): Promise<void> {
  const { title, unit, details, processes } = comparison
  const entries: Entry[] = []
  const contenders = []
  for (const stage of await pool.take(systems, settings, processes)) {
    const entry: Entry = { stage, turns: [] }
    entries.push(entry)
    const runTurn = await comparison.prepare(entry.stage)
    const measure = async (): Promise<number[]> => {
      const turn = await entry.stage.measure(runTurn)
      entry.turns.push(turn)
      return [rateOf(turn), ...turn.value.details]
    }
    contenders.push({ name: stage.system.name, measure, warmUp: runTurn })
  }
  // V8 shrinks the heaps of idle processes. Without this round, the system that has warmed up last would have an advantage.
  for (const { warmUp } of contenders) await warmUp()
  await takeTurns({ title, columns: [`${unit}s per second`, ...details], rounds: settings.turns }, contenders)
  console.log()
  printLine(`CPU time per ${unit}, µs`, CPU_COLUMNS)
  for (const { stage, turns } of entries)
    printLine(stage.system.name, cpuPerTask(turns, sumOf(turns.map(({ value }) => value.tasks))))
  console.log()
  printLine('Memory of a worker that does not lead', ['MB'])
  for (const { stage } of entries) {
    const { workers } = await stage.deployment.pids()
    if (workers.length > 0) printLine(stage.system.name, [Math.max(...workers.map(residentBytes)) / 2 ** 20])
  }
  printLeads(entries)
}

function printLeads(entries: readonly Entry[]): void {
  const rates = entries.map(({ stage, turns }) => ({ ...stage.system, rate: medianOf(turns.map(rateOf)) }))
  const [fastest] = rates.filter(({ kind }) => kind === 'rival').sort((a, b) => b.rate - a.rate)
  if (fastest === undefined || !rates.some(({ kind }) => kind === 'conclave')) return
  console.log(`\nThe fastest peer that syncs each write: ${fastest.name}`)
  for (const { name, kind, rate } of rates)
    if (kind === 'conclave') console.log(`${name}: ${format(rate / fastest.rate)} times its rate`)
}

function rateOf({ value, seconds }: Measured<Turn>): number {
  return value.tasks / (value.seconds ?? seconds)
}
