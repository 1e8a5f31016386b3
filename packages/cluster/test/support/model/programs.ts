import { deferred, orAborted } from '@conclave/core'
import { FINAL } from '../queues/flow-plan.ts'
import type { TaskCode } from '../queues/scripted-flow.ts'
import { nameOf, nextRoundOf, REPORT, REPORT_PROGRAM, type Call, type Input } from './actions.ts'
import { HeldBatch } from './held-batch.ts'

/** An attempt that has begun on a worker. */
export interface HeldAttempt {
  readonly taskId: string
  readonly input: unknown
  readonly labels: ReadonlySet<string>
  readonly signal: AbortSignal
  readonly ended: Promise<void>
  /** The attempts of a batch run together. */
  readonly batch: HeldBatch | undefined
  /** Lets the attempt run. */
  release(): void
  /** See `FlowHost`. */
  timeOut(): number
  /** The stage that the attempt awaits. */
  stage: number | undefined
}

/** The code of all tasks. It runs the `Program` in the input with the real functions of the context. */
export class Programs {
  /** The attempts that have begun since their reader emptied this list. */
  readonly begun: HeldAttempt[] = []
  /** By the id of the task. See `Task.runs` in the model. */
  readonly runs = new Map<string, Record<string, number>>()

  /** With `takesBatches`, the worker runs its tasks without steps in batches. */
  codeOf(labels: readonly string[], takesBatches: boolean): TaskCode {
    const shared = takesBatches ? new HeldBatch() : undefined
    return async (input, { step, spawn, sleep, waitFor, restart, taskId, signal, ended, timeOut }) => {
      const { label = REPORT, program = REPORT_PROGRAM } = JSON.parse(input) as Partial<Input>
      const gate = deferred<void>()
      const next = nextRoundOf(program)
      const batch = program.stages.length === 0 && next === undefined ? shared : undefined
      const attempt: HeldAttempt = {
        taskId,
        input: JSON.parse(input),
        labels: new Set(labels),
        signal,
        ended,
        batch,
        release: batch === undefined ? gate.resolve : () => batch.release(),
        timeOut,
        stage: undefined,
      }
      const values: unknown[] = []
      const end = (): unknown => {
        if (this.#count(taskId, 'end') > program.failures)
          return next === undefined ? [label, ...values] : restart({ label, program: next } satisfies Input)
        return program.isFatal ? raise('UnrecoverableError', FINAL) : raise('Error')
      }
      this.begun.push(attempt)
      if (batch !== undefined) return batch.join(end, signal)
      await orAborted(gate.promise, signal)

      const begin = (name: string, call: Call): Promise<unknown> => {
        if (call.kind === 'sleep') return sleep(name, call.ms)
        if (call.kind === 'waitFor') return waitFor(name, { event: call.event, timeoutMs: call.timeoutMs })
        if (call.kind === 'step') {
          const run = (): number => {
            const count = this.#count(taskId, name)
            return count > call.failures ? count : raise('StepError')
          }
          return step(name, run, { attempts: call.attempts })
        }
        const { queue, task } = call
        const child: Input = { label: `${label}/${name}`, program: task.program }
        return spawn(name, task.name, child, { ...task.options, queue })
      }

      for (const [at, { join, calls, isCaught }] of program.stages.entries()) {
        attempt.stage = at
        const promises: Promise<unknown>[] = []
        for (const [index, call] of calls.entries()) {
          const start = (): Promise<unknown> => begin(nameOf(at, index), call)
          promises.push(join === 'pool' && index > 0 ? promises.at(-1)!.then(start, start) : start())
        }
        try {
          values.push(await (join === 'race' ? Promise.race(promises) : Promise.all(promises)))
          attempt.stage = undefined
        } catch (error) {
          attempt.stage = undefined
          if (!isCaught) throw error
          await begin(nameOf(at, 'undo'), { kind: 'step', failures: 0 })
          values.push((error as Error).name)
        }
      }
      return end()
    }
  }

  #count(taskId: string, name: string): number {
    const runs = this.runs.get(taskId) ?? {}
    this.runs.set(taskId, runs)
    return (runs[name] = (runs[name] ?? 0) + 1)
  }
}

function raise(name: string, message = 'as planned'): never {
  throw Object.assign(new Error(message), { name })
}
