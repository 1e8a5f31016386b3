// Measures work in steps beside BullMQ's flows, DBOS and Temporal's development server, which it installs into `.cache`. Needs
// Linux, Debian's packages for Redis and PostgreSQL, and micromamba for Temporal.
//
//     npm run bench -- steps --only steps,children --systems embedded,bullmq

import { Choice, readArguments } from '../arguments.ts'
import { compare } from '../queues/harness/compare.ts'
import { installed } from '../queues/harness/installed.ts'
import { StagePool } from '../queues/harness/stage-pool.ts'
import { TURN_OPTIONS, type Settings } from '../queues/harness/stage.ts'
import type { System } from '../queues/harness/system.ts'
import { awaited } from '../queues/rows/awaited.ts'
import { bullMq } from '../queues/systems/bullmq.ts'
import { conclaveWith, isConclave } from '../queues/systems/conclave.ts'
import { dbos } from './dbos.ts'
import { measureOneStep } from './rows/one-step.ts'
import { measureSleeping } from './rows/sleeping.ts'
import { temporal } from './temporal.ts'

const FLOWS = new URL('./flows.js', import.meta.url)
const SYSTEMS: Readonly<Record<string, System>> = {
  ...conclaveWith(FLOWS),
  bullmq: bullMq('steps/peers/bullmq-flows.mjs', 'always'),
  dbos,
  temporal,
}

const ROWS = ['steps', 'children', 'alone', 'one', 'sleeping'] as const

const { only, systems, seconds, turns, sleeping, profile } = readArguments('npm run bench -- steps', {
  only: new Choice(ROWS),
  systems: new Choice(Object.keys(SYSTEMS)),
  ...TURN_OPTIONS,
  /** The tasks of the row `sleeping`. */
  sleeping: 100_000,
})

await using pool = new StagePool()
const chosen = installed(SYSTEMS, systems)
const engines = chosen.filter(isConclave)

const flows =
  (title: string, task: string, producers = 100) =>
  (settings: Settings) =>
    compare({ ...awaited(title, { task, producers, processes: 1 }), unit: 'flow' }, chosen, settings, pool)

const rows: Record<(typeof ROWS)[number], (settings: Settings) => Promise<void>> = {
  steps: flows('Flows of three stages as steps, 100 at a time', 'threeSteps'),
  children: flows('Flows of three stages as children, 100 at a time', 'threeChildren'),
  alone: flows('Flows of three stages as steps, one at a time', 'threeSteps', 1),
  async one(settings) {
    await pool.clear()
    for (const engine of engines) await measureOneStep(engine, settings)
  },
  async sleeping(settings) {
    await pool.clear()
    for (const engine of engines) await measureSleeping(engine, settings, sleeping)
  },
}
for (const row of only) await rows[row]({ row, seconds, turns, profile })
