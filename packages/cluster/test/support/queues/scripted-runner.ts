import type { Clock, Timer } from '@conclave/core'
import type { Attempt, AttemptOutcome, AttemptStart, RunEvent } from '../../../src/run/run-events.ts'
import type { Replay } from '../../../src/run/steps/replay.ts'
import type { AttemptWait, StepLine } from '../../../src/run/thread-messages.ts'
import type { JournalEntry } from '../../../src/base/tasks/journal-entry.ts'
import { RETURNED, type Ending } from '../../../src/base/tasks/outcome.ts'
import { decodeQueuedInput } from '../../../src/base/tasks/queued-input.ts'
import { ABORT_GRACE_MS, endOfAborted } from '../../../src/base/tasks/task-abort.ts'
import { describeThrown, failureOf } from '../../../src/base/tasks/task-error.ts'
import type { Add, History, Run, Script } from './history.ts'
import { beginFlow, type TaskCode } from './scripted-flow.ts'
import type { Plan } from './flow-plan.ts'
import { ScriptedWork, type JobInput, type NodeJobs } from './scripted-work.ts'

export interface ScriptedRunnerOptions {
  readonly nodeId: string
  readonly slots: number
  readonly clock: Clock
  readonly history: History
  readonly code: TaskCode | undefined
  readonly onBegun: (starts: readonly AttemptStart[]) => void
  readonly onEnded: (outcomes: readonly AttemptOutcome[]) => void
  readonly onSteps: (lines: readonly StepLine[]) => void
  readonly onWaits: (waits: readonly AttemptWait[]) => void
  readonly jobs: () => NodeJobs
  readonly addFlow: (plan: Plan) => Add
}

interface Running {
  readonly run: Run
  timer: Timer
}

/** Stands in for the threads of a worker, which cannot run in virtual time. Each task does what its `Script` says. */
export class ScriptedRunner {
  readonly #options: ScriptedRunnerOptions
  readonly #running = new Map<number, Running>()
  readonly #flows = new Map<number, Replay>()
  /** The attempts at flows and at the tasks of jobs. */
  readonly #aborters = new Map<number, AbortController>()
  /** The attempts that run in a slot of their own. The leader limits those in lent slots. */
  readonly #inSlots = new Set<number>()
  #waiting: { readonly attempt: Attempt; readonly assignedAtMs: number }[] = []
  #nextId = 1
  #isDead = false

  constructor(options: ScriptedRunnerOptions) {
    this.#options = options
  }

  async start(): Promise<void> {}

  reserveIds(count: number): number {
    return (this.#nextId += count) - count
  }

  step(event: RunEvent): void {
    const { clock, onEnded } = this.#options
    if (event.type === 'add') {
      this.#waiting.push(...event.attempts.map(attempt => ({ attempt, assignedAtMs: clock.nowMs() })))
      this.#waiting.sort((a, b) => b.attempt.spec.priority - a.attempt.spec.priority)
    } else if (event.type === 'cancel') for (const id of event.ids) this.#abort(id)
    else if (event.type === 'recall') {
      const returned = this.#waiting.filter(({ attempt }) => event.ownerIds.includes(attempt.spec.ownerId))
      this.#waiting = this.#waiting.filter(each => !returned.includes(each))
      onEnded(returned.map(({ attempt }) => ({ attempt, ...RETURNED, runMs: 0 })))
    }
    this.#fill()
  }

  tellAttempts(news: readonly (readonly [id: number, entries: string])[]): void {
    for (const [id, entries] of news) this.#flows.get(id)?.onRecorded(JSON.parse(entries) as JournalEntry[])
  }

  /** Only counts. The results leave at once. */
  readonly lazyResults = {
    allowFrom: (): void => this.#options.history.count('lazy assignments'),
    collect: (): void => this.#options.history.count('hurries'),
  }

  tellRelinked(): void {
    for (const replay of this.#flows.values()) replay.onRelinked()
  }

  tellLimited(): void {}

  tellDeadlock(_id: number, reason: string): void {
    this.#options.history.fail(`the leader sees a deadlock: ${reason}`)
  }

  die(): void {
    this.#isDead = true
    for (const { run } of this.#running.values()) run.endTick = this.#options.history.tick()
  }

  #fill(): void {
    while (!this.#isDead) {
      const hasRoom = this.#inSlots.size < this.#options.slots
      const at = this.#waiting.findIndex(({ attempt }) => hasRoom || attempt.spec.lane === 'lent')
      if (at < 0) return
      const { attempt, assignedAtMs } = this.#waiting.splice(at, 1)[0]!
      if (attempt.spec.lane === 'lent') this.#options.history.count('lent slots')
      else this.#inSlots.add(attempt.id)
      this.#options.onBegun([{ attempt, atMs: this.#options.clock.nowMs() }])
      this.#begin(attempt, assignedAtMs)
    }
  }

  #begin(attempt: Attempt, assignedAtMs: number): void {
    if (attempt.spec.queue === undefined) return this.#beginJobTask(attempt)
    const { nodeId, clock, history, code, onEnded } = this.#options
    if (code !== undefined) return this.#beginFlow(attempt, code)
    const { taskId, input } = decodeQueuedInput(attempt.input)
    const { serial, runMs, failures, padding, plan } = JSON.parse(input) as Script
    if (plan !== undefined) return this.#beginFlow(attempt, plan)
    const times = { assignedAtMs, startedAtMs: clock.nowMs(), startTick: history.tick() }
    const run: Run = { taskId, serial, nodeId, attempt: attempt.number, ...times }
    history.runs.push(run)
    // No two attempts have the same result, so a result that was told and then lost cannot come again.
    const ending: Ending =
      attempt.number <= failures
        ? { end: 'failed', json: JSON.stringify({ name: 'Error', message: `scripted${padding ?? ''}` }) }
        : { end: 'succeeded', json: JSON.stringify({ serial, run: run.startTick, padding }) }
    const timer = clock.setTimer(runMs, () => {
      onEnded([{ attempt, ...ending, runMs }])
      this.#stop(attempt.id)
    })
    this.#running.set(attempt.id, { run, timer })
  }

  #beginFlow(attempt: Attempt, plan: Plan | TaskCode): void {
    const { clock, history, onSteps, jobs } = this.#options
    const { id, index, spec, number } = attempt
    const input = decodeQueuedInput(attempt.input)
    const { work, signal, end } = this.#open(attempt)
    let timeout: Ending | undefined
    const replay = beginFlow(plan, input, {
      clock,
      history,
      work,
      queue: spec.queue!,
      signal,
      jobs: jobs().portsOf(id, { taskId: input.taskId, attempt: number }, signal),
      isAlive: () => !this.#isDead,
      send: requests => onSteps([{ id, backlogId: spec.ownerId, index, line: JSON.stringify(requests) }]),
      end: ending => end(timeout ?? ending),
      timeOut: () => {
        timeout = endOfAborted('timeout', spec.timeoutMs)
        this.#abort(id)
        return spec.timeoutMs
      },
    })
    this.#flows.set(id, replay)
  }

  #beginJobTask(attempt: Attempt): void {
    const { work, end } = this.#open(attempt)
    work.runTask(JSON.parse(attempt.input) as JobInput).then(
      value => end({ end: 'succeeded', json: JSON.stringify(value) }),
      (error: unknown) => end(failureOf(describeThrown(error))),
    )
  }

  #open(attempt: Attempt) {
    const { clock, onEnded, onWaits, addFlow } = this.#options
    const { id, index, spec } = attempt
    const jobs = this.#options.jobs()
    const startedAtMs = clock.nowMs()
    const { signal } = this.#aborters.set(id, new AbortController()).get(id)!
    const work = new ScriptedWork({
      clock,
      signal,
      jobs,
      addFlow,
      onWaits: targets => this.#isDead || onWaits([{ id, backlogId: spec.ownerId, index, targets }]),
    })
    const end = (ending: Ending): void => {
      if (this.#isDead) return
      for (const each of [this.#flows, this.#aborters, this.#inSlots]) each.delete(id)
      const outcomes = [{ attempt, ...ending, runMs: clock.nowMs() - startedAtMs }]
      jobs.responder.onEnded(outcomes)
      onEnded(outcomes)
      this.#fill()
    }
    return { work, signal, end }
  }

  #abort(id: number): void {
    this.#aborters.get(id)?.abort()
    this.#flows.get(id)?.abort()
    this.#waiting = this.#waiting.filter(({ attempt }) => attempt.id !== id)
    const running = this.#running.get(id)
    if (running === undefined) return
    running.run.abortTick = this.#options.history.tick()
    running.timer.cancel()
    running.timer = this.#options.clock.setTimer(ABORT_GRACE_MS, () => this.#stop(id))
  }

  #stop(id: number): void {
    this.#running.get(id)!.run.endTick = this.#options.history.tick()
    this.#running.delete(id)
    this.#inSlots.delete(id)
    this.#fill()
  }
}
