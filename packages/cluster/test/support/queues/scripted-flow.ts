import { deferred, sleep, type Clock } from '@conclave/core'
import { Replay, type JobPorts } from '../../../src/run/steps/replay.ts'
import type { Ending } from '../../../src/base/tasks/outcome.ts'
import type { QueuedInput } from '../../../src/base/tasks/queued-input.ts'
import type { StepFunctions } from '../../../src/base/tasks/step-functions.ts'
import type { StepRequests } from '../../../src/base/tasks/step-request.ts'
import { describeThrown } from '../../../src/base/tasks/task-error.ts'
import { FINAL, runPlan, type FlowPorts, type Plan } from './flow-plan.ts'
import type { History } from './history.ts'
import type { ScriptedWork } from './scripted-work.ts'

/** The function of a task. `input` is its JSON text. `ended` also resolves if the task parks. */
export type TaskCode = (
  input: string,
  context: StepFunctions & {
    readonly taskId: string
    readonly signal: AbortSignal
    readonly ended: Promise<void>
    readonly timeOut: FlowHost['timeOut']
  },
) => Promise<unknown>

export interface FlowHost {
  readonly queue: string
  readonly signal: AbortSignal
  readonly clock: Clock
  readonly history: History
  readonly jobs: JobPorts
  readonly work: ScriptedWork
  isAlive(): boolean
  send(requests: StepRequests): void
  end(ending: Ending): void
  /** Ends the attempt as its timeout would, and returns that timeout. */
  readonly timeOut: () => number
}

/** Begins an attempt at a flow, with the real `Replay`. */
export function beginFlow(
  plan: Plan | TaskCode,
  { taskId, input, extras }: QueuedInput,
  host: FlowHost,
): Replay {
  const { queue, signal, clock, history, jobs, work } = host
  const ended = deferred<void>()
  const replay: Replay = new Replay({
    queue,
    jobs,
    nowMs: () => clock.nowMs(),
    abortReason: () => signal.reason,
    setTimer: (delayMs, action) => clock.setTimer(delayMs, action),
    requestTurn: () => setImmediate(() => host.isAlive() && replay.turn()),
    send: requests => host.send(requests),
    end: ending => (host.end(ending), ended.resolve()),
    nameOf: () => undefined,
    runStep: (_name, run) => run(),
    currentStep: () => undefined,
  })
  const ports: FlowPorts = {
    work: async (name, ms) => {
      const value = history.tick()
      const runs = [...(history.stepRuns.get(`${taskId} ${name}`) ?? []), value]
      history.stepRuns.set(`${taskId} ${name}`, runs)
      await sleep(clock, ms)
      return { value, isFirst: runs.length === 1 }
    },
    inputsOf: job => work.inputsOf(job),
    awaitJob: job => work.awaitJob(job),
    awaitTask: flow => work.awaitTask(flow),
    see: (name, value) =>
      history.seen.set(`${taskId} ${name}`, new Set(history.seen.get(`${taskId} ${name}`)).add(value)),
  }
  replay.onRecorded(extras?.journal ?? [])
  const { functions } = replay
  const running =
    typeof plan === 'function'
      ? plan(input, { ...functions, taskId, signal, ended: ended.promise, timeOut: host.timeOut })
      : runPlan(plan, functions, ports)
  running.then(
    result => replay.finish({ end: 'succeeded', json: JSON.stringify(result) }),
    (error: Error) => {
      const end = error.message === FINAL ? 'unrecoverable' : 'failed'
      replay.finish({ end, json: JSON.stringify(describeThrown(error)) }, error)
    },
  )
  return replay
}
