import { isDeepStrictEqual } from 'node:util'
import { codeOf, messageOf } from '@conclave/core'
import { seededRandom } from '@conclave/testing'
import { TaskHandle, type QueuedTask } from '../../../src/queues/client/queued-task.ts'
import { formatTaskId } from '../../../src/base/tasks/task-id.ts'
import { between, choose } from '../seeds.ts'
import { replaceNode } from './faults.ts'
import { eventsOf, randomPlan, resultOf, type Plan } from './flow-plan.ts'
import type { Add, History } from './history.ts'
import { QueueWorld } from './queue-world.ts'
import { addSleeper, finish, FOLD_AGE_MS, underFaults, unfinished } from './scenarios.ts'

/** Runs random flows under random faults. Throws if a guarantee breaks. */
export async function simulateFlows(seed: number): Promise<History> {
  const source = seededRandom(seed)
  const random = (): number => source.float()
  await using world = await start(seed, choose(random, [2, 5, 20]))
  const isOrderly = random() < 0.5
  const flows: Add[] = []
  const cancelled = new Set<Add>()
  try {
    for (let count = between(random, 1, 3); count > 0; count--) world.addNode(between(random, 1, 3))
    await underFaults(world, random, isOrderly, () => {
      if (random() < 0.25) flows.push(addFlow(world, randomPlan(random, `flow${flows.length}`), random))
      const victim = random() < 0.03 ? flows.at(-1) : undefined
      victim?.task?.cancel().catch(() => {})
      if (victim !== undefined) cancelled.add(victim)
    })
    await finishFlows(world, isOrderly, cancelled)
  } catch (cause) {
    throw new Error(`seed ${seed}: ${messageOf(cause)}`, { cause })
  }
  return world.history
}

/**
 * Runs one flow. The leader, or each worker, dies at this step: before a write, or between the write and its reply.
 * Resolves to `false` if the flow has fewer steps, and so has run undisturbed.
 */
export async function killFlowAtStep(
  plan: Plan,
  step: number,
  victim: 'leader' | 'workers',
): Promise<boolean> {
  const source = seededRandom(1)
  await using world = await start(1, 6)
  for (let count = 0; count < 3; count++) world.addNode(1)
  await world.advance(1_000)
  let steps = 0
  world.onWrite = world.onWorkerWrite = writer => {
    if (++steps !== step) return 'pass'
    for (const node of [...world.nodes])
      if ((node.leader !== undefined) === (victim === 'leader')) replaceNode(world, node)
    return writer.isAlive ? 'pass' : 'cut'
  }
  try {
    addFlow(world, plan, () => source.float())
    await world.until(() => unfinished(world))
    world.onWrite = world.onWorkerWrite = () => 'pass'
    await finishFlows(world, true, new Set())
  } catch (cause) {
    throw new Error(`step ${step}: ${messageOf(cause)}`, { cause })
  }
  return steps >= step
}

async function start(seed: number, commits: number): Promise<QueueWorld> {
  const world = await QueueWorld.start({ seed, foldLimits: { commits, bytes: 1e6, ageMs: FOLD_AGE_MS } })
  await world.addProducer()
  await addSleeper(world)
  return world
}

/** Its events come before it waits for them, or after. */
function addFlow(world: QueueWorld, plan: Plan, random: () => number): Add {
  const add = world.addFlow(plan)
  for (const event of eventsOf(plan)) {
    const send = (): void => {
      if (add.state === 'pending') return world.later(100, send)
      const task = add.task ?? findInLog(world, add)
      if (task === undefined) return void (add.state === 'unknown' && world.later(1_000, send))
      task
        .send(event, `event ${event}`)
        .catch((error: unknown) => codeOf(error) !== 'TASK_NOT_FOUND' && send())
    }
    world.later(choose(random, [0, 200, 2_000]), send)
  }
  return add
}

/** A flow whose add is in doubt may exist, and must not wait for ever. */
function findInLog({ history, producers }: QueueWorld, { script }: Add): QueuedTask | undefined {
  const found = history.log.find(({ record, text }) => record[0] === 'add' && text === JSON.stringify(script))
  return found && new TaskHandle(producers[0]!.connection, found.record[1] as number)
}

async function finishFlows(world: QueueWorld, isOrderly: boolean, cancelled: Set<Add>): Promise<void> {
  await finish(world, { settings: {}, isOrderly })
  world.history.problems.push(...checkFlows(world.history, isOrderly, cancelled))
  const { children } = await world.zk.getChildren(world.layout.jobs)
  for (const jobId of children)
    if (jobId.startsWith('task-')) world.history.fail(`the job ${jobId} has outlived its task`)
  world.history.assertNoProblems()
}

function* checkFlows(history: History, isOrderly: boolean, cancelled: Set<Add>): Generator<string> {
  for (const add of history.adds) {
    const { state, result, script } = add
    if (state !== 'added' || (cancelled.has(add) && result === 'TASK_CANCELLED')) continue
    if (!isDeepStrictEqual(result, resultOf(script.plan!)))
      yield `${script.plan!.name} has the result ${JSON.stringify(result)} instead of ${JSON.stringify(resultOf(script.plan!))}`
  }
  const children = new Set<string>()
  const recorded = new Set<string>()
  for (const { record, text, tick } of history.log) {
    if (record[0] === 'add' && record[1] < 0) {
      const { name } = (JSON.parse(text) as { plan: Plan }).plan
      if (children.size === children.add(name).size) yield `the child ${name} was created twice`
    } else if (record[0] === 'settle' && record[3] === 'succeeded') {
      const name = `${formatTaskId(record[1])} ${record[2]}`
      if (recorded.size === recorded.add(name).size) yield `${name} was recorded twice`
      // An attempt that the leader has given up cannot know what its successor records.
      if (isOrderly && history.stepRuns.get(name)?.some(startTick => startTick > tick))
        yield `the recorded step ${name} has run again`
    }
  }
  for (const [jobId, { parentId, ticks }] of history.childJobs) {
    // An attempt that the leader has given up may submit the job again after its removal. The leader then removes that too.
    const end = history.log.find(({ record }) => record[0] === 'end' && formatTaskId(record[1]) === parentId)
    if ([...ticks.values()].filter(tick => tick < (end?.tick ?? Infinity)).length > 1)
      yield `the job ${jobId} was created twice`
  }
  for (const [name, values] of history.seen)
    if (values.size > 1) yield `${name} has had the values ${[...values].join(' and ')}`
}
