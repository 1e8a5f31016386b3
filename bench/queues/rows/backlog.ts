import { setTimeout as delay } from 'node:timers/promises'
import { eventually, fourLetterWord } from '@conclave/testing'
import { peakMegabytesOf } from '../../cluster/peak-memory.ts'
import { format } from '../../cluster/turns.ts'
import { CPU_COLUMNS, cpuPerTask, printLine, sumOf } from '../harness/report.ts'
import { Stage, type Measured, type Settings } from '../harness/stage.ts'
import type { Conclave, ConclaveDeployment } from '../systems/conclave.ts'

type ConclaveStage = Stage<ConclaveDeployment>
type Phases = Record<'smallAdds' | 'smallDrains' | 'adds' | 'drains', Measured<number>[]>

/** Just below the size at which tasks move to the store. */
const SMALL_BACKLOG = 25_000
/** The machine's speed changes, so small backlogs come before and after the large one. */
const SMALL_ROUNDS = 4
const MAX_DRAINED = 400_000
const TIMEOUT_MS = 600_000

export interface Backlog {
  readonly count: number
  /** The number of order keys. Default: the tasks have none. */
  readonly keys?: number
}

/**
 * Adds a large backlog of inputs that do not compress, drains its head, and kills the leader. Compares the rates with those of small
 * backlogs in a second cluster, which has the same kind of store.
 */
export async function measureBacklog(system: Conclave, settings: Settings, backlog: Backlog): Promise<void> {
  const { count, keys } = backlog
  await using small = await Stage.start(system, { ...settings, profile: '' })
  await using stage = await Stage.start(system, settings)
  const { deployment, producer } = stage
  console.log(
    `\n${format(count)} waiting tasks${keys ? ` with ${format(keys)} order keys` : ''}: ${system.name}`,
  )
  printLine('Rate, and CPU time per task in µs', ['per second', ...CPU_COLUMNS])
  const phases: Phases = { smallAdds: [], smallDrains: [], adds: [], drains: [] }
  const short = { ...backlog, count: Math.min(SMALL_BACKLOG, count) }
  const measureSmall = async (): Promise<void> => {
    phases.smallAdds.push(await fill(small, short))
    phases.smallDrains.push(await drain(small, short.count))
  }
  // These warm up.
  for (const each of [small, stage]) await fill(each, short).then(() => drain(each, short.count))

  await using serverBytes = watchServer(deployment)
  for (let round = 0; round < SMALL_ROUNDS; round++) {
    await measureSmall()
    phases.adds.push(await fill(stage, { ...backlog, count: Math.ceil(count / SMALL_ROUNDS) }))
  }
  const firstLeader = (await deployment.pids()).leader
  const drained = Math.min(MAX_DRAINED, count / 3)
  // This compiles the code that brings tasks back.
  await drain(stage, drained / 2)
  for (let round = 0; round < SMALL_ROUNDS; round++) {
    await producer.call('pause')
    await measureSmall()
    phases.drains.push(await drain(stage, drained / SMALL_ROUNDS))
  }
  const newKeyMs = keys === undefined ? undefined : await producer.call('runWithNewKey', 'deliver')
  const firstLeaderMb = peakMegabytesOf(firstLeader)
  const takeover = await measureTakeover(stage)
  await drain(stage, drained / 2)
  const { dead } = await producer.call('stats')
  if (dead > 0) throw new Error(`${dead} tasks of the backlog have failed`)

  const smallAdds = printPhase(`adding ${format(short.count)}`, phases.smallAdds)
  const adds = printPhase('adding the backlog', phases.adds)
  const smallDrains = printPhase(`draining ${format(short.count)}`, phases.smallDrains)
  const drains = printPhase('draining its head', phases.drains)
  printLine("adding, % of the small backlog's rate", [(100 * adds) / smallAdds])
  printLine("draining, % of the small backlog's rate", [(100 * drains) / smallDrains])
  printLine('peak of the data in the servers, MB', [serverBytes.peak() / 1e6])
  printLine('peak memory of the first leader, MB', [firstLeaderMb])
  printLine('peak memory of the next leader, MB', [peakMegabytesOf((await deployment.pids()).leader)])
  printLine('from the kill to the next outcome, ms', [takeover.outcomeMs])
  printLine('from the kill to the result of a new task, ms', [takeover.newTaskMs])
  if (newKeyMs !== undefined) printLine('a task of a new key, from add to result, ms', [newKeyMs])
}

/** An outcome counts only if it follows the next leader's first answer. The key of the new task takes turns with the backlog. */
async function measureTakeover(stage: ConclaveStage): Promise<Record<'outcomeMs' | 'newTaskMs', number>> {
  const killedAtMs = performance.now()
  await stage.deployment.killLeader()
  const inherited = await liveTasks(stage)
  await eventually(async () => (await liveTasks(stage)) < inherited, { everyMs: 20, what: 'an outcome' })
  const outcomeMs = performance.now() - killedAtMs
  await stage.producer.call('runWithNewKey', 'deliver')
  return { outcomeMs, newTaskMs: performance.now() - killedAtMs }
}

async function fill(stage: ConclaveStage, backlog: Backlog): Promise<Measured<number>> {
  await stage.producer.call('pause')
  return stage.measure(async () => {
    await stage.producer.call('addInBulk', { task: 'deliver', ...backlog, isPadded: true })
    return backlog.count
  })
}

/** Measures until at least this many tasks have ended, or all. The value is their number. */
function drain(stage: ConclaveStage, count: number): Promise<Measured<number>> {
  return stage.measure(async () => {
    const before = await liveTasks(stage)
    let left = before
    await stage.producer.call('resume')
    await eventually(async () => (left = await liveTasks(stage)) <= Math.max(0, before - count), {
      everyMs: 20,
      timeoutMs: TIMEOUT_MS,
      what: 'a shorter backlog',
    })
    return before - left
  })
}

async function liveTasks({ producer }: ConclaveStage): Promise<number> {
  const { waiting, running, delayed } = await producer.call('stats')
  return waiting + running + delayed
}

/** Asks the server five times per second for the size of all its znodes. */
function watchServer({ server }: ConclaveDeployment): AsyncDisposable & { peak(): number } {
  const end = new AbortController()
  let peak = 0
  const watch = async (): Promise<void> => {
    for (; !end.signal.aborted; await delay(200)) {
      const figures = await fourLetterWord(server.endpoint, 'mntr')
      peak = Math.max(peak, Number(/^zk_approximate_data_size\s+(\d+)/m.exec(figures)![1]))
    }
  }
  const watching = watch()
  return { peak: () => peak, [Symbol.asyncDispose]: () => (end.abort(), watching) }
}

/** Returns the rate. */
function printPhase(name: string, runs: readonly Measured<number>[]): number {
  const tasks = sumOf(runs.map(({ value }) => value))
  const rate = tasks / sumOf(runs.map(({ seconds }) => seconds))
  printLine(name, [rate, ...cpuPerTask(runs, tasks)])
  return rate
}
