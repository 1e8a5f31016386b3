// The rows without load.

import { setTimeout as delay } from 'node:timers/promises'
import { takeTurns } from '../../cluster/turns.ts'
import { Producer } from '../harness/producer.ts'
import { printLine, sumOf } from '../harness/report.ts'
import type { StagePool } from '../harness/stage-pool.ts'
import type { Settings } from '../harness/stage.ts'
import type { System } from '../harness/system.ts'

/** V8 shrinks the heap of each process some time after its start. */
const SETTLE_SECONDS = 40
/** The kernel counts CPU time in steps of 10 ms. */
const IDLE_SECONDS = 60

/** As in a serverless function. The time includes the start of Node.js. */
export async function measureFirstAdd(
  systems: readonly System[],
  settings: Settings,
  pool: StagePool,
): Promise<void> {
  const contenders = (await pool.take(systems, settings, 0)).map(({ system, deployment, folder }) => ({
    name: system.name,
    async measure() {
      const startMs = performance.now()
      await using producer = await Producer.start(deployment, [])
      await producer.call('addInLoops', folder, 1, 0)
      return [performance.now() - startMs]
    },
  }))
  const title = 'From the start of a process to its first durable add'
  await takeTurns({ title, columns: ['ms'], rounds: settings.turns }, contenders)
}

/** Idle systems do not disturb each other, so they need no turns. */
export async function measureIdle(
  systems: readonly System[],
  settings: Settings,
  pool: StagePool,
): Promise<void> {
  const stages = await pool.take(systems, settings, 0)
  await delay(SETTLE_SECONDS * 1_000)
  const measured = await Promise.all(stages.map(stage => stage.measure(() => delay(IDLE_SECONDS * 1_000))))
  console.log()
  printLine('CPU time of the servers and workers without tasks', ['ms per second'])
  for (const [at, { cpuSeconds, seconds }] of measured.entries())
    printLine(stages[at]!.system.name, [(sumOf(cpuSeconds) * 1_000) / seconds])
}
