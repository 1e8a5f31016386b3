import { AsyncResource } from 'node:async_hooks'
import { onNextTurn, realClock, UsageError, YoungMap } from '@conclave/core'
import type { JournalEntry } from '../../base/tasks/journal-entry.ts'
import type { Ending } from '../../base/tasks/outcome.ts'
import type { StepFunctions } from '../../base/tasks/step-functions.ts'
import { encodingOf } from '../../base/tasks/value-encoding.ts'
import { resultOwnerOf } from '../../storage/values/queued-owner.ts'
import type { ThreadValues } from '../../storage/values/thread-values.ts'
import { Replay, type JobPorts, type ReplayPorts, type StepTries } from '../steps/replay.ts'
import type { StepMail, ThreadMessage } from '../thread-messages.ts'
import type { RunningAttempt } from './attempt.ts'
import type { ThreadPermit } from '../permit/thread-permit.ts'

export interface StepHostPorts extends Pick<ReplayPorts, 'nameOf' | 'currentStep'> {
  readonly values: ThreadValues
  readonly permit: ThreadPermit
  send(message: ThreadMessage): void
  /** Sends `takeMail` to the node soon. */
  wakeNode(): void
  end(attempt: RunningAttempt, ending: Ending): void
  jobsOf(attempt: RunningAttempt): JobPorts
  runStep(attempt: RunningAttempt, name: string, run: () => unknown, tries?: StepTries): unknown
}

/** Serves the attempts of a thread that use steps. They share each turn of the event loop. */
export class StepHost {
  readonly #ports: StepHostPorts
  /** By the id of the attempt. */
  readonly #replays = new YoungMap<number, Replay>()
  /** A turn belongs to no attempt, although one of them has asked for it. */
  readonly #scope = new AsyncResource('ConclaveSteps')
  /** The names of the tasks that the node has warned about. */
  readonly #strays = new Set<string>()
  #turning: Replay[] = []
  #mail: StepMail | undefined
  #isTurnPlanned = false

  constructor(ports: StepHostPorts) {
    this.#ports = ports
  }

  /** Returns a function that creates the attempt's replay at its first call. So a task without steps pays nothing. */
  functionOf<Name extends keyof StepFunctions>(attempt: RunningAttempt, name: Name): StepFunctions[Name] {
    return ((...parameters: unknown[]): unknown => {
      const { queue } = attempt.spec
      if (queue === undefined)
        throw new UsageError(
          `${name} works only in a task of a queue; add the task with cluster.queue(name).add`,
        )
      this.noticeStray(attempt)
      attempt.onStepCalled(parameters[0])
      const { functions } = (attempt.replay ??= this.#open(attempt, queue))
      return Reflect.apply(functions[name], undefined, parameters)
    }) as StepFunctions[Name]
  }

  /** Code of this attempt runs. If the attempt has parked, the task was also waiting for something that its journal lacks. */
  noticeStray({ hasParked, spec, context }: RunningAttempt): void {
    if (!hasParked || this.#strays.has(spec.task)) return
    this.#strays.add(spec.task)
    this.#ports.send({ type: 'strayed', task: spec.task, taskId: context.jobId })
  }

  /** Removes and returns the requests that wait for the node. */
  takeMail(): StepMail | undefined {
    const mail = this.#mail
    this.#mail = undefined
    return this.#ports.permit.takePing() ? { ids: [], lines: [], ...mail, hasPing: true } : mail
  }

  onJournal(ids: readonly number[], lines: readonly string[]): void {
    for (const [at, id] of ids.entries())
      this.#replays.get(id)?.onRecorded(JSON.parse(lines[at]!) as JournalEntry[])
  }

  onRelinked(): void {
    this.#ports.permit.onRelinked()
    for (const replay of this.#replays.values()) replay.onRelinked()
  }

  #open(attempt: RunningAttempt, queue: string): Replay {
    const { id, spec } = attempt
    const { nameOf, currentStep, values, permit } = this.#ports
    const replay: Replay = new Replay({
      queue,
      encoding: encodingOf(attempt.input),
      jobs: this.#ports.jobsOf(attempt),
      values: {
        store: text => values.store(resultOwnerOf(attempt.context.jobId), text),
        load: reference => values.load(spec.ownerId, reference),
      },
      nameOf,
      currentStep,
      nowMs: () => realClock.nowMs(),
      setTimer: (delayMs, action) => realClock.setTimer(delayMs, action),
      abortReason: () => attempt.signal.reason,
      mayRun: () => permit.checkStep(attempt, replay),
      onCaughtUp: () => attempt.endReplay(),
      runStep: (name, run, tries) => this.#ports.runStep(attempt, name, run, tries),
      requestTurn: () => {
        this.#turning.push(replay)
        this.#planTurn()
      },
      send: requests => {
        attempt.hasProgress ||= requests.requests.some(
          each => each.kind === 'step' && each.status === 'succeeded',
        )
        this.#mail ??= { ids: [], lines: [] }
        this.#mail.ids.push(id)
        this.#mail.lines.push(JSON.stringify(requests))
        this.#ports.wakeNode()
      },
      end: ending => {
        this.#replays.delete(id)
        if (attempt.isRunning) this.#ports.end(attempt, ending)
      },
    })
    if (attempt.isRunning) this.#replays.set(id, replay)
    if (attempt.isAborted || !attempt.isRunning) replay.abort()
    if (attempt.journal !== undefined) replay.onRecorded(attempt.journal)
    return replay
  }

  #planTurn(): void {
    if (this.#isTurnPlanned) return
    this.#isTurnPlanned = true
    this.#scope.runInAsyncScope(() => onNextTurn(() => this.#turn()))
  }

  #turn(): void {
    const turning = this.#turning
    this.#turning = []
    for (const replay of turning) replay.turn()
    this.#isTurnPlanned = false
    if (this.#turning.length > 0) this.#planTurn()
  }
}
