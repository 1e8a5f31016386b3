import { loadavg } from 'node:os'
import { format, medianOf } from '../../cluster/turns.ts'
import type { Comparison, Turn } from './comparison.ts'
import { ratioInterval } from './ratio-interval.ts'
import { printLine, sumOf } from './report.ts'
import { runRounds, throughputOf } from './rounds.ts'
import type { StagePool } from './stage-pool.ts'
import type { Measured, Settings } from './stage.ts'
import type { System } from './system.ts'

/** The machine's speed drifts within seconds, so turns are short. Each turn ends before `timed` flushes its notes. */
export const PAIRED_TURNS = { seconds: 0.2, turns: 150 }

interface Metric {
  readonly name: string
  readonly isCost: boolean
  readonly of: (turn: Measured<Turn>) => number
}

/** Compares the first system with each other system, round by round. Prints the ratios with their intervals. */
export async function comparePaired(
  comparison: Comparison,
  systems: readonly System[],
  settings: Settings,
  pool: StagePool,
): Promise<void> {
  const stages = await pool.take(systems, settings, comparison.processes)
  const [own, ...others] = await runRounds(comparison, stages, settings)
  console.log(`\n${comparison.title}: ${settings.turns} paired rounds, load average ${format(loadavg()[0]!)}`)
  for (const other of others) {
    printLine(`Against ${other.stage.system.name}`, ['this build', 'other', 'ratio', '95 % interval'])
    for (const { name, isCost, of } of metricsOf(comparison)) {
      const [ours, theirs] = [own!.turns.map(of), other.turns.map(of)]
      const ratios = ours.map((figure, i) => (isCost ? theirs[i]! / figure : figure / theirs[i]!))
      const { ratio, low, high } = ratioInterval(ratios)
      const interval = `${low.toFixed(2)} to ${high.toFixed(2)}`
      printLine(`  ${name}`, [medianOf(ours), medianOf(theirs), ratio.toFixed(3), interval])
    }
  }
  console.log('A ratio above 1 means that this build is better.\n')
}

function metricsOf({ unit, details }: Comparison): Metric[] {
  return [
    { name: `${unit}s per second`, isCost: false, of: throughputOf },
    ...details.map((name, i): Metric => ({ name, isCost: true, of: ({ value }) => value.details[i]! })),
    {
      name: `CPU time per ${unit}, µs`,
      isCost: true,
      of: ({ cpuSeconds, value }) => (sumOf(cpuSeconds) * 1e6) / value.tasks,
    },
  ]
}
