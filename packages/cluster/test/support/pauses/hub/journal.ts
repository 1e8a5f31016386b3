import { sleep } from '@conclave/core'
import type { TaskContext } from '../../../../src/base/tasks/task.ts'
import type { Host } from './host.ts'
import type { Hosts } from './hosts.ts'

/** A thawed process needs a moment to notice that its tasks have moved. */
const WAKE_MS = 1_000

/** Tasks that exclude each other: those of an order key, or those of a queue with `concurrency`. */
export interface Lane {
  readonly name: string
  readonly limit: number
  readonly isOrdered: boolean
  /** The queue's own lease. */
  readonly leaseMs?: number | undefined
}

export interface JournalTask {
  readonly name: string
  readonly lane: Lane
  /** Its position in the lane. */
  readonly place: number
  readonly isAtMostOnce: boolean
  /** The handler waits for this, and then for `runMs`. */
  readonly gate?: Promise<unknown> | undefined
  readonly runMs: number
  /** The first attempt throws, and the second is the last. */
  readonly failsOnce?: boolean | undefined
  /** The handler goes on after an abort, so its result comes late. */
  readonly ignoresSignal?: boolean | undefined
}

export interface Run {
  readonly task: JournalTask
  readonly host: Host
  readonly fencingToken: bigint
  readonly startMs: number
  /** When it was aborted, ended or killed. */
  overMs?: number
  /** The code of the abort, `ended` or `killed`. */
  end?: string
  /** Another run has taken its place while its process was frozen. */
  isOvertaken?: true
}

/** A time in which a lane had no live run. It ends with the start of `next`. */
export interface Gap {
  readonly sinceMs: number
  readonly next: Run
}

export type Rule =
  'once' | 'overlap' | 'token' | 'order' | 'wait' | 'late' | 'expiry' | 'silent' | 'end' | 'failure'

export interface Violation {
  readonly rule: Rule
  readonly text: string
}

/** The handlers log each start, abort and end here. It checks each start against all earlier runs. */
export class Journal {
  readonly runs: Run[] = []
  readonly gaps: Gap[] = []
  readonly tasks = new Map<string, JournalTask>()
  readonly #world: Hosts
  readonly #violations: (() => Violation)[] = []
  /** When each lane has last lost a live run. */
  readonly #idleSinceMs = new Map<Lane, number>()

  constructor(world: Hosts) {
    this.#world = world
    world.events.on('state', ({ host, state }) => {
      for (const run of this.runs.filter(each => each.host === host && each.end === undefined))
        if (state === 'dead') this.#end(run, 'killed')
        else if (state === 'frozen') this.#leave(run)
        else if (run.isOvertaken) this.#expectEnd(run)
    })
  }

  runsOf(name: string): Run[] {
    return this.runs.filter(({ task }) => task.name === name)
  }

  get violations(): Violation[] {
    return this.#violations.map(violation => violation())
  }

  /** The text names the ends of the runs too, which come later. */
  report(rule: Rule, ...parts: readonly (string | Run)[]): void {
    const text = (): string => parts.map(part => (typeof part === 'string' ? part : textOf(part))).join(' ')
    this.#violations.push(() => ({ rule, text: text() }))
    this.#world.loggerOf({ name: 'checker', state: 'running' }).log('error', `${rule}: ${text()}`)
  }

  /** Returns the handler for one process. The input of a task is its name. */
  handlerOn(host: Host) {
    return async (name: string, { signal, fencingToken, attempt }: TaskContext): Promise<string> => {
      // The code of a killed process runs on until its next wait.
      if (host.state === 'dead') return name
      const task = this.tasks.get(name)!
      if (task.failsOnce && attempt === 1) throw new Error('the first attempt fails')
      const run: Run = { task, host, fencingToken, startMs: this.#world.clock.nowMs() }
      const onAbort = (): void => this.#end(run, signal.reason.abortCode)
      this.#start(run)
      if (signal.aborted) onAbort()
      signal.addEventListener('abort', onAbort)
      const limit = task.ignoresSignal === true ? undefined : signal
      await new Promise((resolve, reject) => {
        limit?.throwIfAborted()
        limit?.addEventListener('abort', () => reject(limit.reason))
        void Promise.resolve(task.gate).then(resolve)
      })
      await sleep(host.platform.clock, task.runMs, limit)
      this.#end(run, 'ended')
      return name
    }
  }

  #start(run: Run): void {
    const { task, host, fencingToken } = run
    const { lane } = task
    this.#world.loggerOf(host).log('info', `${task.name} starts`, { fencingToken })
    const earlier = this.runs.filter(each => each.task.lane === lane)
    const own = earlier.filter(each => each.task === task)
    const [notLower, later] = [
      own.find(each => each.fencingToken >= fencingToken),
      lane.isOrdered ? earlier.find(each => each.task.place > task.place) : undefined,
    ]
    const open = earlier.filter(each => each.end === undefined && !each.isOvertaken)
    const live = open.filter(each => each.host.state === 'running')
    if (task.isAtMostOnce && own.length > 0) this.report('once', run, 'follows', own[0]!)
    if (notLower !== undefined) this.report('token', run, 'has no higher token than', notLower)
    if (later !== undefined) this.report('order', run, 'follows', later)
    const twin = live.find(each => each.task === task)
    if (twin !== undefined && (task.failsOnce || lane.leaseMs !== undefined))
      this.report('overlap', run, 'overlaps', twin)
    if (live.length >= lane.limit) this.report('overlap', run, 'overlaps', ...live)
    else if (open.length >= lane.limit)
      for (const each of open) if (!live.includes(each)) each.isOvertaken = true
    if (live.length === 0) this.gaps.push({ sinceMs: this.#idleSinceMs.get(lane) ?? 0, next: run })
    this.runs.push(run)
  }

  #end(run: Run, end: string): void {
    if (run.end !== undefined || run.host.state === 'dead') return
    this.#world.loggerOf(run.host).log('info', `${run.task.name}: ${end}`)
    this.#leave(run)
    run.end = end
    run.overMs = this.#world.clock.nowMs()
  }

  #leave(run: Run): void {
    if (run.host.state === 'running' && !run.isOvertaken)
      this.#idleSinceMs.set(run.task.lane, this.#world.clock.nowMs())
  }

  #expectEnd(run: Run): void {
    run.host.platform.clock.setTimer(WAKE_MS, () => {
      if (run.end === undefined) this.report('overlap', run, 'goes on after the thaw, although it has moved')
    })
  }
}

function textOf({ task, host, startMs, end, overMs }: Run): string {
  return `${task.name} (on ${host.name} at ${Math.round(startMs)}${end === undefined ? '' : `, ${end} at ${Math.round(overMs!)}`})`
}
