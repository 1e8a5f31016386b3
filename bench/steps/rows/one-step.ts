import { medianOf } from '../../cluster/turns.ts'
import { CPU_COLUMNS, cpuPerTask, printLine, sumOf } from '../../queues/harness/report.ts'
import { Stage, type Measured, type Settings } from '../../queues/harness/stage.ts'
import type { Conclave } from '../../queues/systems/conclave.ts'
import { LONG_FLOW_STEPS } from '../stages.ts'

const WARM_UP_SECONDS = 5

/** One task runs at a time. The time of a step includes its share of the task around it. */
export async function measureOneStep(system: Conclave, settings: Settings): Promise<void> {
  await using stage = await Stage.start(system, settings)
  const kinds = [
    { name: 'one queued task', task: 'deliver', parts: 1, turns: [] as Measured<number[]>[] },
    { name: `one step of ${LONG_FLOW_STEPS}`, task: 'manySteps', parts: LONG_FLOW_STEPS, turns: [] },
  ]
  for (const { task } of kinds) await stage.producer.call('addAndAwait', task, 1, WARM_UP_SECONDS)
  for (let turn = 0; turn < settings.turns; turn++) {
    for (const { task, turns } of kinds)
      turns.push(await stage.measure(() => stage.producer.call('addAndAwait', task, 1, settings.seconds / 2)))
  }

  console.log(`\nOne recorded step, alone: ${system.name}`)
  printLine(`Median of ${settings.turns} turns, and CPU time, in µs`, ['time', ...CPU_COLUMNS])
  const [taskUs, stepUs] = kinds.map(({ name, parts, turns }) => {
    const timeUs = medianOf(turns.map(({ seconds, value }) => (seconds * 1e6) / (value.length * parts)))
    printLine(name, [timeUs, ...cpuPerTask(turns, parts * sumOf(turns.map(({ value }) => value.length)))])
    return timeUs
  })
  printLine("a step's share of a task's time, %", [(100 * stepUs!) / taskUs!])
}
