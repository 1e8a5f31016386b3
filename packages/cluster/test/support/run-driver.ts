import {
  IDLE,
  type Attempt,
  type AttemptOutcome,
  type AttemptSpec,
  type Crash,
  type RunEffect,
  type RunEvent,
} from '../../src/run/run-events.ts'
import { RunMachine } from '../../src/run/run-machine.ts'

let lastId = 0

export function attemptsOf(count: number, more: Partial<AttemptSpec> = {}): Attempt[] {
  const spec: AttemptSpec = {
    lane: 'assigned',
    ownerId: 'job',
    task: 'work',
    timeoutMs: Infinity,
    priority: 0,
    fencingToken: 1n,
    leaderToken: 1n,
    ...more,
  }
  return Array.from({ length: count }, (_, index) => ({ id: ++lastId, spec, index, number: 1, input: '0' }))
}

export const CRASH = { end: 'failed', json: '{"name":"TaskCrashedError"}' } as const

/** A thread that begins attempts at once, and otherwise does only what the test says. */
export interface ScriptedThread {
  readonly id: number
  readonly isShared: boolean
  readonly unbegun: Attempt[]
  readonly running: Attempt[]
  readonly news: {
    begun: number[]
    outcomes: { id: number; end: 'succeeded'; runMs: number; json: string }[]
  }
  turn: number
  /** Set while a callback does not return. */
  holder?: number | undefined
}

/** A `RunMachine` with a clock and scripted threads, which checks itself after each step. */
export class RunDriver {
  readonly machine: RunMachine
  readonly threads: ScriptedThread[] = []
  readonly effects: RunEffect[] = []
  readonly ended: AttemptOutcome[] = []
  nowMs = 0
  canLoad = true
  hangsInLoad = false
  readonly #events: RunEvent[] = []

  constructor(slots: number, threads?: number) {
    this.machine = new RunMachine({ slots: { assigned: slots, call: 2, lent: 0 }, threads })
    this.step({ type: 'start' })
  }

  step(event: RunEvent): void {
    if (this.#events.push(event) > 1) return
    for (; this.#events.length > 0; this.#events.shift()) {
      for (const effect of this.machine.step({ ...this.#events[0]!, nowMs: this.nowMs }))
        this.#perform(effect)
      this.machine.validate()
    }
  }

  add(count: number, more?: Partial<AttemptSpec>): Attempt[] {
    const attempts = attemptsOf(count, more)
    this.step({ type: 'add', attempts })
    return attempts
  }

  threadOf(attempt: Attempt): ScriptedThread | undefined {
    return this.threads.find(({ running }) => running.includes(attempt))
  }

  /** Returns the name of the attempt's error, or how else it has ended. */
  endOf(attempt: Attempt): string | undefined {
    const outcome = this.ended.find(each => each.attempt === attempt)
    return outcome?.end === 'failed' ? JSON.parse(outcome.json).name : outcome?.end
  }

  finish(attempt: Attempt): void {
    const thread = this.threadOf(attempt)!
    thread.running.splice(thread.running.indexOf(attempt), 1)
    thread.news.outcomes.push({ id: attempt.id, end: 'succeeded', runMs: 0.01, json: '0' })
    this.#begin(thread)
    this.#look(thread, false)
  }

  crash(thread: ScriptedThread, crash: Crash | undefined): void {
    this.threads.splice(this.threads.indexOf(thread), 1)
    this.#look(thread, false)
    this.step({ type: 'threadEnded', thread: thread.id, crash })
  }

  pass(ms: number): void {
    const endMs = this.nowMs + ms
    while ((this.machine.wakeAtMs ?? Infinity) <= endMs) {
      this.nowMs = Math.max(this.nowMs, this.machine.wakeAtMs!)
      this.step({ type: 'woke' })
    }
    this.nowMs = endMs
  }

  #perform(effect: RunEffect): void {
    this.effects.push(effect)
    if (effect.type === 'ended') this.ended.push(...effect.outcomes)
    if (effect.type === 'startThread') {
      const { thread: id, isShared } = effect
      const thread = { id, isShared, unbegun: [], running: [], news: { begun: [], outcomes: [] }, turn: 0 }
      this.threads.push(thread)
      if (this.hangsInLoad) return
      if (this.canLoad) return this.step({ type: 'threadLoaded', thread: id })
      return this.crash(thread, {
        culprit: undefined,
        failure: { end: 'failed', json: '{"name":"TaskModuleError"}' },
      })
    }
    const thread = this.threads.find(({ id }) => 'thread' in effect && id === effect.thread)
    if (thread === undefined) return
    if (effect.type === 'look') this.#look(thread, effect.withdraw)
    else if (effect.type === 'endThread') this.crash(thread, undefined)
    else if (effect.type === 'give') {
      thread.unbegun.push(...effect.attempts)
      this.#begin(thread)
    }
  }

  #begin(thread: ScriptedThread): void {
    if (thread.holder !== undefined) return
    thread.turn++
    for (const attempt of thread.unbegun.splice(0, thread.isShared ? Infinity : 1 - thread.running.length)) {
      thread.running.push(attempt)
      thread.news.begun.push(attempt.id)
    }
  }

  #look({ id, news, unbegun, turn, holder = IDLE, isShared }: ScriptedThread, withdraw: boolean): void {
    const withdrawn = withdraw ? unbegun.splice(0).map(attempt => attempt.id) : []
    const pulse = { turn, holder: isShared ? holder : IDLE }
    this.step({
      type: 'threadSeen',
      thread: id,
      begun: news.begun.splice(0),
      outcomes: news.outcomes.splice(0),
      withdrawn,
      pulse,
    })
  }
}
