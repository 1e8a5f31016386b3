import fc from 'fast-check'
import {
  HOUR_MS,
  MINUTE_MS,
  REPORT,
  type Action,
  type Call,
  type NewTask,
  type Program,
  type Stage,
} from './actions.ts'

// Few queues, keys and events make them meet often. Each choice shrinks towards its first value.

/** What a kind of history contains. */
interface Mix {
  readonly maxStages: number
  readonly attempts: fc.Arbitrary<object>
  /** The weight of each group of actions. */
  readonly weights: Readonly<Record<'work' | 'add' | 'configure' | 'send' | 'killWorker', number>>
  /** Adds own ids, changes, actions on many tasks, and flows that start afresh. */
  readonly hasControl?: true
  /** Adds removals, the periods of single tasks, and more changes of the queue's periods. */
  readonly hasRemovals?: true
  /** Adds failure tasks, and tasks that expire. */
  readonly hasEndings?: true
}

/** Each period ends in the middle of a `wait`, so the minutes that other actions take never matter. */
const period = fc.constantFrom(30 * MINUTE_MS, 90 * MINUTE_MS)
const queue = rarely('q', fc.constant('r'), 3)
const event = fc.constantFrom('x', 'y')
const target = fc.nat(7)
const failures = rarely(0, fc.integer({ min: 1, max: 3 }))
const isRare = rarely(false, fc.constant(true))

const options = [
  // With any jitter, this backoff ends within one `wait`.
  some('backoff', fc.constant({ delayMs: 50 * MINUTE_MS, maxDelayMs: 50 * MINUTE_MS })),
  some('delayMs', period, 6),
  some('timeoutMs', period),
  some('priority', fc.constantFrom(1, -1)),
  some('needs', fc.constant(['gpu']), 12),
  some('key', fc.constantFrom('a', 'b'), 2),
]
const keys = fc.oneof(
  { withCrossShrink: true },
  fc.constant({}),
  only('orderKey', fc.constantFrom('o', 'p')),
  only('debounceKey', fc.constantFrom('d', 'o')),
  merged(
    only('dedupKey', fc.constantFrom('u', 'v')),
    some('dedupMs', period, 1),
    some('orderKey', fc.constant('o')),
  ),
)

const rateLimit = fc.option(merged(only('max', fc.constantFrom(1, 2)), only('durationMs', period)))
const changes = fc.oneof(
  only('concurrency', fc.constantFrom(1, 2, null)),
  only('isPaused', fc.boolean()),
  only('keyConcurrency', fc.constantFrom(1, 2, null)),
  only('rateLimit', rateLimit),
  only('keyRateLimit', rateLimit),
  fc.oneof(
    only('deadLetterMs', fc.constantFrom(0, 90 * MINUTE_MS, null)),
    only('retentionMs', fc.constantFrom(2.5 * HOUR_MS, null)),
  ),
)

const keeping = fc.oneof(
  only('retentionMs', fc.constantFrom(30 * MINUTE_MS, 2.5 * HOUR_MS)),
  only('deadLetterMs', fc.constantFrom(30 * MINUTE_MS, 2.5 * HOUR_MS, 0)),
  only('maxDeadLetters', fc.constantFrom(1, 2, null)),
)
const ownPeriod = fc.constantFrom(0, 90 * MINUTE_MS)
const ownPeriods = merged(some('retentionMs', ownPeriod, 2), some('deadLetterMs', ownPeriod, 2))

const failureTask = only(
  'failureTask',
  fc.constantFrom({ task: REPORT }, { task: REPORT, queue: 'q' }, { task: REPORT, queue: 'r' }, null),
)

const taskChanges = fc.oneof(
  only('delayMs', fc.constantFrom(0, 30 * MINUTE_MS)),
  only('priority', fc.constantFrom(0, 1, -1)),
  only('input', fc.constant(true)),
)

const fewAttempts = some('attempts', fc.constantFrom(1, 2), 1)

export const HISTORIES: Readonly<Record<string, fc.Arbitrary<Action[]>>> = {
  tasks: history({
    maxStages: 0,
    attempts: fewAttempts,
    weights: { work: 10, add: 6, configure: 3, send: 0, killWorker: 0 },
  }),
  flows: history({
    maxStages: 3,
    attempts: fewAttempts,
    weights: { work: 18, add: 3, configure: 2, send: 4, killWorker: 0 },
  }),
  control: history({
    maxStages: 2,
    attempts: fewAttempts,
    weights: { work: 16, add: 7, configure: 2, send: 2, killWorker: 0 },
    hasControl: true,
  }),
  removals: history({
    maxStages: 1,
    attempts: fewAttempts,
    weights: { work: 20, add: 12, configure: 1, send: 1, killWorker: 0 },
    hasControl: true,
    hasRemovals: true,
  }),
  // A lost task runs its last attempt alone on a worker, which the model does not know. So no task gets that far.
  crashes: history({
    maxStages: 1,
    attempts: merged(only('attempts', fc.constantFrom(50, 1)), some('maxLosses', fc.constantFrom(1, 2), 1)),
    weights: { work: 8, add: 4, configure: 2, send: 1, killWorker: 2 },
  }),
  endings: history({
    maxStages: 1,
    attempts: only('attempts', fc.constantFrom(1, 1, 50)),
    weights: { work: 12, add: 6, configure: 2, send: 1, killWorker: 2 },
    hasEndings: true,
  }),
}

/** Most histories begin with some settings, so that tasks queue up. */
function history(mix: Mix): fc.Arbitrary<Action[]> {
  const { weights } = mix
  const of = (
    types: Action['type'][],
    weight: number,
    fields: Record<string, fc.Arbitrary<unknown>> = {},
  ) => ({
    weight,
    arbitrary: fc.record({ type: fc.constantFrom(...types), ...fields }) as fc.Arbitrary<Action>,
  })
  const tasks = fc.array(task(mix, 0), { minLength: 1, maxLength: mix.maxStages === 0 ? 4 : 2 })
  const configure = of(['configure'], weights.configure, { queue, changes })
  const report = of(['configure'], 2, { queue, changes: failureTask })
  const action = fc.oneof(
    of(['work'], weights.work, { target }),
    of(['add', 'addMany'], weights.add, { queue, tasks }),
    of(['wait'], 3),
    of(['timeOut'], 2, { target }),
    configure,
    of(['retry', 'cancel', 'retry', 'discard'], 4, { target }),
    of(['retryDead', 'discardDead'], 1, { queue }),
    of(['send'], weights.send, { target, event }),
    of(['killWorker'], weights.killWorker),
    of(['addGpuWorker'], 1),
    ...(mix.hasEndings ? [report] : []),
    ...(mix.hasRemovals
      ? [
          of(['removeTask'], 6, { target }),
          of(['removeAll'], 1, { queue, filter: some('task', fc.constant('work'), 1) }),
          of(['configure'], 5, { queue, changes: keeping }),
        ]
      : []),
    ...(mix.hasControl
      ? [
          of(['runNow', 'correct', 'correct'], 5, { target }),
          of(['change'], 4, { target, changes: taskChanges }),
          of(['retryAll', 'cancelAll', 'discardAll', 'runAllNow'], 3, {
            queue,
            filter: some('task', fc.constant('work'), 1),
          }),
          of(['empty', 'remove'], 1, { queue }),
        ]
      : []),
  )
  const first = mix.hasEndings
    ? fc.tuple(report.arbitrary, configure.arbitrary)
    : fc.array(configure.arbitrary, { maxLength: 3 })
  return fc.tuple(first, fc.array(action, { maxLength: 60, size: 'max' })).map(parts => parts.flat())
}

/** `depth` is the number of the task's ancestors. */
function task(mix: Mix, depth: number): fc.Arbitrary<NewTask> {
  // A child with the order key of a task that waits for it would fail.
  const ownKeys = [keys, some('orderKey', fc.constant('c'))][depth] ?? fc.constant({})
  const maxLength = Math.min(mix.maxStages, [Infinity, 1][depth] ?? 0)
  const plain = fc.record({
    name: rarely('work', fc.constant('other')),
    options: merged(...options, mix.attempts, ownKeys),
    program: fc
      .record({
        stages: maxLength === 0 ? fc.constant([]) : fc.array(stage(mix, depth), { maxLength }),
        failures,
        isFatal: isRare,
      })
      .map(withLastStep),
  })
  if (mix.hasEndings && depth === 0) return fc.tuple(plain, fc.constantFrom(0, 10, 70)).map(withExpiry)
  if (!mix.hasControl || depth > 0) return plain
  const controlled = fc.tuple(plain, fc.constantFrom(undefined, 'i', 'j/k'), isRare).map(withControl)
  if (!mix.hasRemovals) return controlled
  // The model does not know when the id of a replaced task expires.
  return fc
    .tuple(controlled, ownPeriods)
    .map(([added, periods]) =>
      added.options.debounceKey === undefined
        ? { ...added, options: { ...added.options, ...periods } }
        : added,
    )
}

/** The task expires this many minutes after its delay, or with 0 never. */
function withExpiry([added, minutes]: [NewTask, number]): NewTask {
  const expiresInMs = (added.options.delayMs ?? 0) + minutes * MINUTE_MS
  return minutes === 0 ? added : { ...added, options: { ...added.options, expiresInMs } }
}

/** The model forgets a replaced task too early for an own id, and learns the ids of children only from a journal. */
function withControl([added, id, restarts]: [NewTask, string | undefined, boolean]): NewTask {
  const { options, program } = added
  const hasChildren = program.stages.some(({ calls }) => calls.some(({ kind }) => kind === 'spawn'))
  return {
    ...added,
    options: options.debounceKey === undefined ? { ...options, id } : options,
    program: restarts && !hasChildren ? { ...program, restarts: 1 } : program,
  }
}

function stage(mix: Mix, depth: number): fc.Arbitrary<Stage> {
  const step = fc.record({ kind: fc.constant('step'), failures })
  const wait = fc.oneof(
    fc.record({ kind: fc.constant('sleep'), ms: period }),
    fc.record({ kind: fc.constant('waitFor'), event, timeoutMs: period }),
    fc.record({ kind: fc.constant('spawn'), queue: rarely(undefined, queue), task: task(mix, depth + 1) }),
  )
  const of = (join: Stage['join'], call: fc.Arbitrary<Call>) =>
    fc.record({
      join: fc.constant(join),
      calls: fc.array(call, { minLength: 1, maxLength: 3 }).map(apart),
      isCaught: isRare,
    })
  const stepWithAttempts = step.map(call => ({ ...call, attempts: 2 }))
  return fc.oneof(
    of('all', step),
    of('all', wait),
    of('race', wait),
    // After a `catch`, the rest of the pool would run beside the next stage.
    fc.oneof(
      of('pool', step).map(each => ({ ...each, isCaught: false })),
      of('all', stepWithAttempts).map(each => ({ ...each, calls: each.calls.slice(0, 1) })),
    ),
  )
}

/** The model does not know which sleeps begin again if a task throws right after a race. */
function withLastStep(program: Program): Program {
  if (program.failures === 0 || program.stages.length === 0) return program
  const last: Stage = { join: 'all', calls: [{ kind: 'step', failures: 0 }], isCaught: false }
  return { ...program, stages: [...program.stages, last] }
}

/** No two periods of a stage end together. */
function apart(calls: readonly Call[]): Call[] {
  return calls.map((call, at) => {
    if (call.kind === 'sleep') return { ...call, ms: call.ms + at * MINUTE_MS }
    return call.kind === 'waitFor' ? { ...call, timeoutMs: call.timeoutMs + at * MINUTE_MS } : call
  })
}

/** `usual` is more likely by these odds. */
function rarely<Usual, Other>(
  usual: Usual,
  other: fc.Arbitrary<Other>,
  odds = 2,
): fc.Arbitrary<Usual | Other> {
  return fc.oneof({ withCrossShrink: true }, { arbitrary: fc.constant(usual), weight: odds }, other)
}

/** An object with this one field. */
function only(name: string, value: fc.Arbitrary<unknown>): fc.Arbitrary<object> {
  return value.map(each => ({ [name]: each }))
}

/** Like `only`, but mostly an empty object. */
function some(name: string, value: fc.Arbitrary<unknown>, odds = 4): fc.Arbitrary<object> {
  return rarely({}, only(name, value), odds)
}

function merged(...parts: fc.Arbitrary<object>[]): fc.Arbitrary<object> {
  return fc.tuple(...parts).map(all => Object.assign({}, ...all) as object)
}
