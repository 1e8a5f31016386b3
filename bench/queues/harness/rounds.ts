import { randomInt } from 'node:crypto'
import { setTimeout as delay } from 'node:timers/promises'
import { format } from '../../cluster/turns.ts'
import type { Comparison, Turn } from './comparison.ts'
import type { Measured, Settings, Stage } from './stage.ts'

const WARM_UP_TURN_SECONDS = 0.7
/** A system's warm-up ends after this time, even if the system is too slow for the task count. */
const MAX_WARM_UP_SECONDS = 60

export interface Entry {
  readonly stage: Stage
  /** One turn for each round. */
  readonly turns: Measured<Turn>[]
}

/** Warms all systems up, and gives each system one turn per round, in shuffled order. The others are idle meanwhile. */
export async function runRounds(
  comparison: Comparison,
  stages: readonly Stage[],
  { seconds, turns: rounds }: Settings,
): Promise<Entry[]> {
  await warmUp(comparison, stages)
  const entries = stages.map((stage): Entry => ({ stage, turns: [] }))
  for (let round = 0; round < rounds; round++) {
    if (comparison.pauseSeconds !== undefined) await delay(comparison.pauseSeconds * 1_000)
    for (const { stage, turns } of shuffled(entries))
      turns.push(await stage.measure(() => comparison.run(stage, seconds)))
  }
  return entries
}

export function throughputOf({ value, seconds }: Measured<Turn>): number {
  return value.tasks / (value.seconds ?? seconds)
}

/** The system with the least progress gets the next turn, so all systems finish together and none idles for long. */
async function warmUp(comparison: Comparison, stages: readonly Stage[]): Promise<void> {
  const { tasks, name = comparison.title, run = comparison.run } = comparison.warmUp
  const cold = stages.filter(stage => !stage.warmUps.has(name))
  const totals = cold.map(stage => ({ stage, tasks: 0, seconds: 0, progress: 0 }))
  for (;;) {
    const [next] = totals.toSorted((a, b) => a.progress - b.progress)
    if (next === undefined || next.progress >= 1) break
    const startMs = performance.now()
    const turn = await run(next.stage, WARM_UP_TURN_SECONDS)
    next.tasks += turn.tasks
    next.seconds += turn.seconds ?? (performance.now() - startMs) / 1_000
    next.progress = Math.max(next.tasks / tasks, next.seconds / MAX_WARM_UP_SECONDS)
  }
  for (const { stage, ...total } of totals) {
    stage.warmUps.add(name)
    const throughput = format(total.tasks / total.seconds)
    console.log(`${stage.system.name}: warmed up with ${format(total.tasks)} at ${throughput} per second`)
  }
  for (const stage of stages) await comparison.run(stage, WARM_UP_TURN_SECONDS)
}

export function shuffled<T>(items: readonly T[]): T[] {
  const left = [...items]
  return items.map(() => left.splice(randomInt(left.length), 1)[0]!)
}
