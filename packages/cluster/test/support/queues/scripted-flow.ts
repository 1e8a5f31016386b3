import { sleep, type Clock } from '@conclave/core'
import { Replay, type JobPorts } from '../../../src/run/steps/replay.ts'
import type { Ending } from '../../../src/tasks/outcome.ts'
import type { QueuedInput } from '../../../src/tasks/queued-input.ts'
import type { StepRequests } from '../../../src/tasks/step-request.ts'
import { describeThrown } from '../../../src/tasks/task-error.ts'
import { FINAL, runPlan, type FlowPorts, type Plan } from './flow-plan.ts'
import type { History } from './history.ts'
import type { ScriptedWork } from './scripted-work.ts'

export interface FlowHost {
  readonly clock: Clock
  readonly history: History
  readonly jobs: JobPorts
  readonly work: ScriptedWork
  isAlive(): boolean
  send(requests: StepRequests): void
  end(ending: Ending): void
}

/** Begins an attempt at a flow, with the real `Replay`. */
export function beginFlow(plan: Plan, { taskId, extras }: QueuedInput, host: FlowHost): Replay {
  const { clock, history, jobs, work } = host
  const replay: Replay = new Replay({
    queue: 'q',
    jobs,
    nowMs: () => clock.nowMs(),
    requestTurn: () => setImmediate(() => host.isAlive() && replay.turn()),
    send: requests => host.send(requests),
    end: ending => host.end(ending),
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
  runPlan(plan, replay.functions, ports).then(
    result => replay.finish({ end: 'succeeded', json: JSON.stringify(result) }),
    (error: Error) => {
      const end = error.message === FINAL ? 'unrecoverable' : 'failed'
      replay.finish({ end, json: JSON.stringify(describeThrown(error)) }, error)
    },
  )
  return replay
}
