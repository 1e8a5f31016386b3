import { format, medianOf, printRounds } from '../../cluster/turns.ts'
import { residentBytes } from '../../server/process-figures.ts'
import type { Comparison } from './comparison.ts'
import { CPU_COLUMNS, cpuPerTask, printLine, sumOf } from './report.ts'
import { runRounds, throughputOf, type Entry } from './rounds.ts'
import type { StagePool } from './stage-pool.ts'
import type { Settings } from './stage.ts'
import type { System } from './system.ts'

/** Measures the systems in turns, and prints each system's medians, CPU time and memory. */
export async function compare(
  comparison: Comparison,
  systems: readonly System[],
  settings: Settings,
  pool: StagePool,
): Promise<void> {
  const { title, unit, details, processes } = comparison
  const entries = await runRounds(comparison, await pool.take(systems, settings, processes), settings)
  printRounds(
    { title, columns: [`${unit}s per second`, ...details], rounds: settings.turns },
    entries.map(({ stage, turns }) => ({
      name: stage.system.name,
      rounds: turns.map(turn => [throughputOf(turn), ...turn.value.details]),
    })),
  )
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
  const rates = entries.map(({ stage, turns }) => ({
    ...stage.system,
    rate: medianOf(turns.map(throughputOf)),
  }))
  const [fastest] = rates.filter(({ kind }) => kind === 'rival').sort((a, b) => b.rate - a.rate)
  if (fastest === undefined || !rates.some(({ kind }) => kind === 'conclave')) return
  console.log(`\nThe fastest peer that syncs each write: ${fastest.name}`)
  for (const { name, kind, rate } of rates)
    if (kind === 'conclave') console.log(`${name}: ${format(rate / fastest.rate)} times its rate`)
}
