import type { StepFunctions } from '../../../src/base/tasks/step-functions.ts'
import { between, choose } from '../seeds.ts'

/** A flow as data. The names are unique in a whole tree of tasks. */
export type Plan = { readonly name: string } & (
  | { readonly kind: 'step' | 'sleep'; readonly ms: number }
  /** `flaky`: a step that throws at its first run. `broken`: a step that always throws, and the flow catches it. */
  | { readonly kind: 'flaky' | 'broken'; readonly ms: number }
  /** `timeout`: the wait for an event that nobody sends. `doomed`: a child that fails. The flow catches both. */
  | { readonly kind: 'event' | 'timeout' | 'doomed' | 'throw' }
  /** `map`: a job that the flow maps. `job`: a job that a step awaits, while its slot is lent. */
  | ({ readonly kind: 'map' | 'job' } & JobPlan)
  /** A queued task that a step awaits, while its slot is lent. */
  | { readonly kind: 'task'; readonly ms: number }
  | { readonly kind: 'child'; readonly plan: Plan; readonly orderKey?: string | undefined }
  | { readonly kind: 'sequence' | 'all' | 'race'; readonly parts: readonly Plan[] }
)

export interface JobPlan {
  readonly count: number
  /** The time for each task, and for reading each input. */
  readonly ms: number
  /** Each task awaits a job of its own. */
  readonly isNested?: boolean
  /** The inputs need several writes. */
  readonly isPadded?: boolean
}

/** What a running plan needs besides the step functions. */
export interface FlowPorts {
  /** The body of a step. Resolves to a value that no other run of the step has. */
  work(name: string, ms: number): Promise<{ readonly value: number; readonly isFirst: boolean }>
  inputsOf(plan: JobPlan): AsyncIterable<unknown>
  /** Submits a job, and resolves to the values of its tasks. */
  awaitJob(plan: JobPlan): Promise<unknown[]>
  /** Adds a flow to the queue, and resolves to its result. */
  awaitTask(plan: Plan): Promise<unknown>
  /** Every run of the task must see the same value under this name. */
  see(name: string, value: unknown): void
}

/** The message of an error that no further attempt could avoid. */
export const FINAL = 'final'
/** Lost attempts count too, and faults can lose many. */
export const FLOW_ATTEMPTS = 100

export function randomPlan(random: () => number, name: string, depth = 3, isRoot = true): Plan {
  const ms = choose(random, [0, 10, 100, 700])
  const some = (make: (name: string) => Plan): Plan[] =>
    Array.from({ length: between(random, 2, 3) }, (_, index) => make(`${name}.${index}`))
  const simple = (name: string): Plan => ({
    kind: choose(random, ['step', 'sleep'] as const),
    name,
    ms: choose(random, [0, 10, 100]),
  })
  // A child with an order key has no children, so the keys form no cycle.
  const simpleChild = (name: string): Plan => ({
    kind: 'child',
    name,
    plan: simple(`${name}/`),
    orderKey: 'k',
  })
  const leaves = [
    'step',
    'step',
    'sleep',
    'flaky',
    'broken',
    'timeout',
    'doomed',
    'keyed',
    'race',
    'map',
    'map',
    'job',
    'task',
    'event',
  ] as const
  const kind =
    depth > 0 && random() < 0.3 * depth
      ? choose(random, ['sequence', 'all', 'child'] as const)
      : choose(random, isRoot ? leaves : leaves.slice(0, -1))
  switch (kind) {
    case 'sequence':
    case 'all':
      return { kind, name, parts: some(each => randomPlan(random, each, depth - 1, isRoot)) }
    case 'race':
      return { kind, name, parts: some(each => choose(random, [simple, simpleChild])(each)) }
    case 'child':
      return { kind, name, plan: randomPlan(random, `${name}/`, depth - 1, false) }
    case 'map':
    case 'job':
      return {
        kind,
        name,
        ms,
        count: between(random, 0, 4),
        isNested: random() < 0.3,
        isPadded: random() < 0.1,
      }
    case 'keyed':
      return simpleChild(name)
    default:
      return { kind, name, ms }
  }
}

/** The result of an undisturbed run. */
export function resultOf(plan: Plan): unknown {
  if (plan.kind === 'child') return { child: resultOf(plan.plan) }
  if (plan.kind === 'map' || plan.kind === 'job') return Array.from({ length: plan.count }, (_, n) => n * n)
  if (plan.kind === 'task') return `step ${plan.name}/`
  return plan.kind === 'sequence' || plan.kind === 'all'
    ? plan.parts.map(resultOf)
    : `${plan.kind} ${plan.name}`
}

/** The events that the flow waits for. */
export function eventsOf(plan: Plan): string[] {
  if ('parts' in plan) return plan.parts.flatMap(eventsOf)
  return plan.kind === 'event' ? [plan.name] : []
}

/** Does what a user's task would do. */
export async function runPlan(plan: Plan, functions: StepFunctions, ports: FlowPorts): Promise<unknown> {
  const { step, spawn, map, sleep, waitFor } = functions
  const { kind, name } = plan
  const run = (part: Plan): Promise<unknown> => runPlan(part, functions, ports)
  const caught = (promise: Promise<unknown>, expected: RegExp): Promise<unknown> =>
    promise.then(
      () => 'no error',
      (error: Error) => (expected.test(`${error.name} ${error.message}`) ? `${kind} ${name}` : error.message),
    )
  switch (kind) {
    case 'step':
    case 'flaky':
    case 'broken': {
      const recorded = step(name, async () => {
        const { value, isFirst } = await ports.work(name, plan.ms)
        if (kind === 'broken' || (kind === 'flaky' && isFirst)) throw new Error(kind)
        return value
      })
      if (kind === 'broken') return caught(recorded, /broken/)
      ports.see(name, await recorded)
      break
    }
    case 'map': {
      const job = await map(name, 'work', () => ports.inputsOf(plan), { attempts: FLOW_ATTEMPTS })
      return step(`${name} reduce`, () => valuesOf(job.results({ ordered: true })))
    }
    case 'job':
      return step(name, () => ports.awaitJob(plan))
    case 'task':
      return step(name, () => ports.awaitTask({ kind: 'step', name: `${name}/`, ms: plan.ms }))
    case 'sleep':
      await sleep(name, plan.ms)
      break
    case 'event':
      return waitFor(name)
    case 'timeout':
      return caught(waitFor(name, { timeoutMs: 300 }), /EventTimeoutError/)
    case 'throw':
      throw new Error(FINAL)
    case 'doomed':
      return caught(
        spawn(name, 'flow', { plan: { kind: 'throw', name: `${name}/` } }, { attempts: FLOW_ATTEMPTS }),
        /final/,
      )
    case 'child':
      return {
        child: await spawn(
          name,
          'flow',
          { plan: plan.plan },
          { attempts: FLOW_ATTEMPTS, orderKey: plan.orderKey },
        ),
      }
    case 'all':
      return Promise.all(plan.parts.map(run))
    case 'sequence': {
      const results = []
      for (const part of plan.parts) results.push(await run(part))
      return results
    }
    case 'race': {
      const winner = await Promise.race(plan.parts.map(part => run(part).then(() => part.name)))
      ports.see(name, winner)
      await step(`after ${winner}`, () => null)
    }
  }
  return `${kind} ${name}`
}

export async function valuesOf(results: AsyncIterable<{ readonly value: unknown }>): Promise<unknown[]> {
  const values = []
  for await (const { value } of results) values.push(value)
  return values
}
