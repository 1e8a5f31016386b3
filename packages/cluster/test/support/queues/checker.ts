import { isDeepStrictEqual } from 'node:util'
import type { QueueChanges } from '../../../src/queues/model/queue-settings.ts'
import { formatTaskId } from '../../../src/base/tasks/task-id.ts'
import type { Add, History, Run, Script } from './history.ts'

/** Virtual time passes a little while a message is on its way. */
const SLACK_MS = 100

/** What the log says about one task. */
interface Life {
  readonly id: string
  readonly add: Add
  readonly runs: Run[]
  /** The position of its add in the log. */
  readonly place: number
  readonly addedTick: number
  retries: number
  /** A dead letter that runs again goes behind the later tasks of its key, and gets a second end. */
  isRevived: boolean
  /** Its add still waits for a shelf, which may have its dedup key. */
  isErrand: boolean
  readonly ends: { readonly status: string; readonly value: string; readonly tick: number; place: number }[]
}

export interface Rules {
  readonly settings: Readonly<Record<string, QueueChanges>>
  /** No living worker was given up, so no attempt has run without the leader's knowledge. */
  readonly isOrderly: boolean
}

/** Yields one sentence for each broken guarantee. Call it when all tasks are over. */
export function* checkHistory(history: History, rules: Rules): Generator<string> {
  const { lives, duplicates } = livesOf(history)
  yield* checkAdds(history, [...lives.values()], duplicates)
  yield* checkResults(history, lives, duplicates)
  const chains = (['orderKey', 'debounceKey'] as const).flatMap(name => [
    ...groups(lives.values(), ({ add }) => keyIn(add, add.options[name])),
  ])
  for (const chain of chains) {
    yield* checkOrder(
      chain.filter(({ isRevived }) => !isRevived),
      rules,
    )
    if (rules.isOrderly) yield* checkConcurrency(chain, 1, true)
  }
  for (const chain of groups(lives.values(), ({ add }) => keyIn(add, add.options.debounceKey)))
    if (chain.at(-1)!.ends[0]?.status === 'moved') yield `the last change, ${chain.at(-1)!.id}, was replaced`
  for (const chain of groups(lives.values(), ({ add, isErrand }) =>
    isErrand ? undefined : keyIn(add, add.options.dedupKey),
  ))
    for (const [at, life] of chain.slice(1).entries())
      if (!(chain[at]!.ends[0]!.place < life.place)) yield `${life.id} duplicates ${chain[at]!.id}`
  if (!rules.isOrderly) return
  for (const { id, add, runs } of lives.values())
    if (runs.some(run => run.startedAtMs < add.atMs + (add.options.delayMs ?? 0) - SLACK_MS))
      yield `${id} has begun during its delay`
  for (const [queue, settings] of Object.entries(rules.settings)) {
    const all = [...lives.values()].filter(({ add }) => add.queue === queue)
    yield* checkConcurrency(all, settings.concurrency)
    yield* checkRate(all, settings.rateLimit)
    for (const some of groups(all, ({ add }) => add.options.key ?? add.options.orderKey)) {
      yield* checkConcurrency(some, settings.keyConcurrency)
      yield* checkRate(some, settings.keyRateLimit)
    }
  }
}

function livesOf({ log, adds, runs }: History) {
  const lives = new Map<string, Life>()
  const duplicates = new Map<string, string>()
  for (const [place, { record, text, tick }] of log.entries()) {
    const id = formatTaskId(Number(record[1]))
    const life = lives.get(id)
    // A task that is picked from a shelf has been added before.
    if (record[0] === 'add' && record[6]) continue
    if (record[0] === 'add' && record[5]?.state === 'remembered') {
      if (record[5].firstId !== undefined) duplicates.set(id, formatTaskId(record[5].firstId))
    } else if (record[0] === 'add' && record[1] > 0 && text !== 'null') {
      const add = adds[(JSON.parse(text) as Script).serial]!
      const own = runs.filter(({ taskId }) => taskId === id)
      const key = life === undefined ? id : `${id} again`
      const isErrand = record[5]?.errand !== undefined
      lives.set(key, {
        id,
        add,
        runs: own,
        place,
        addedTick: tick,
        retries: 0,
        isRevived: false,
        isErrand,
        ends: [],
      })
    } else if (record[0] === 'duplicate') duplicates.set(id, formatTaskId(record[3]))
    else if (life === undefined) continue
    else if (record[0] === 'end') life.ends.push({ status: record[2], value: text, tick, place })
    else if (record[0] === 'bury') life.ends.push({ status: 'failed', value: text, tick, place })
    else if (record[0] === 'confirm') life.isErrand = false
    else if (record[0] === 'remove' && life.isErrand) lives.delete(id)
    else if (record[0] === 'revive') life.isRevived = true
    else if (record[0] === 'retry') life.retries = Math.max(life.retries, record[2].attempts)
  }
  return { lives, duplicates }
}

function* checkAdds(history: History, lives: Life[], duplicates: Map<string, string>): Generator<string> {
  for (const add of history.adds) {
    const { state, task, script } = add
    const own = lives.filter(life => life.add === add)
    const isDuplicate = task !== undefined && (task.isDuplicate || duplicates.has(task.id))
    if (own.length > 1) yield `add ${script.serial} was applied twice`
    if (own.length > 0 && (state === 'not-applied' || isDuplicate))
      yield `add ${script.serial} was applied, but its caller was told otherwise`
    if (state === 'added' && !isDuplicate && own[0]?.id !== task!.id) yield `add ${script.serial} is lost`
  }
  for (const { id, add, ends, retries, isRevived } of lives) {
    if (ends.length !== 1 && !isRevived) yield `${id} has ${ends.length} outcomes`
    if (retries >= (add.options.attempts ?? 3)) yield `${id} has had too many attempts`
  }
  for (const { taskId, serial, startTick } of history.runs) {
    const life = lives.find(({ id }) => id === taskId)
    if (life?.add.script.serial !== serial || life.addedTick > startTick)
      yield `${taskId} has begun before its add was durable`
  }
}

function* checkResults(
  { adds }: History,
  lives: Map<string, Life>,
  duplicates: Map<string, string>,
): Generator<string> {
  // The retry of a debounced dead letter can move it to a later task, so any end may be a move.
  const resultsOf = (id: string): unknown[] =>
    (lives.get(id)?.ends ?? []).flatMap(({ status, value }): unknown[] => {
      if (status === 'moved') return resultsOf(formatTaskId(Number(value)))
      return [status === 'succeeded' ? JSON.parse(value) : `TASK_${status.toUpperCase()}`]
    })
  for (const { task, result, script } of adds) {
    if (task === undefined) continue
    const recorded = resultsOf(duplicates.get(task.id) ?? task.id)
    if (!recorded.some(each => isDeepStrictEqual(each, result)))
      yield `add ${script.serial} has the result ${short(result)}, but the log has ${short(recorded)}`
  }
}

/** The tasks of one order key, in the order of the log. */
function* checkOrder(chain: Life[], { isOrderly }: Rules): Generator<string> {
  for (const [at, life] of chain.entries()) {
    for (const earlier of chain.slice(0, at)) {
      if (life.runs.some(({ startTick }) => startTick < (earlier.ends[0]?.tick ?? Infinity)))
        yield `${life.id} has begun before the outcome of ${earlier.id} was durable`
      const { producer, calledTick, addedTick = Infinity } = life.add
      const isSameCaller = earlier.add.producer === producer && addedTick < Infinity
      // A leader that is parted from the server learns late of the inbox.
      if (earlier.add.calledTick > (isSameCaller ? calledTick : isOrderly ? addedTick : Infinity))
        yield `the add of ${earlier.id} has overtaken the add of ${life.id}`
    }
  }
}

function* checkConcurrency(lives: Life[], limit?: number | null, countsAborted = false): Generator<string> {
  const runs = lives.flatMap(life => life.runs)
  const endOf = (run: Run): number => (countsAborted ? undefined : run.abortTick) ?? run.endTick ?? Infinity
  for (const { startTick } of runs) {
    const together = runs.filter(run => run.startTick <= startTick && startTick < endOf(run))
    if (together.length > (limit ?? Infinity))
      yield `${together.map(({ taskId }) => taskId).join(', ')} run together at tick ${startTick}`
  }
}

function* checkRate(lives: Life[], limit: QueueChanges['rateLimit']): Generator<string> {
  if (!limit) return
  const times = lives.flatMap(({ runs }) => runs.map(run => run.startedAtMs)).sort((a, b) => a - b)
  for (const [at, atMs] of times.entries())
    if (times[at + limit.max]! - atMs < limit.durationMs - SLACK_MS)
      yield `more than ${limit.max} tasks were handed out within ${limit.durationMs} ms after ${atMs} ms`
}

function keyIn({ queue }: Add, key: string | undefined): string | undefined {
  return key && `${queue}/${key}`
}

function groups(lives: Iterable<Life>, keyOf: (life: Life) => string | undefined): Life[][] {
  const byKey = new Map<string | undefined, Life[]>()
  for (const life of lives) byKey.set(keyOf(life), [...(byKey.get(keyOf(life)) ?? []), life])
  byKey.delete(undefined)
  return [...byKey.values()]
}

function short(value: unknown): string | undefined {
  return JSON.stringify(value)?.slice(0, 100)
}
