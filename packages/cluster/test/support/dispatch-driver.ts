import type { Random } from '@conclave/core'
import type { JobOptions } from '../../src/jobs/job-options.ts'
import type { BacklogState } from '../../src/dispatch/backlog.ts'
import type { DispatchEffect, DispatchEvent } from '../../src/dispatch/dispatch-events.ts'
import { DispatchMachine } from '../../src/dispatch/dispatch-machine.ts'
import type { JobBacklog, LoadedJob } from '../../src/jobs/job-backlog.ts'
import type { JobWrite } from '../../src/jobs/job-write.ts'
import { backlogOf } from '../../src/jobs/static-backlog.ts'
import type { AttemptResult } from '../../src/base/tasks/outcome.ts'

export type Event = DispatchEvent<JobWrite>
export type Effect = DispatchEffect<JobWrite>
export type Assign = Effect & { type: 'assign' }
type Record = Effect & { type: 'record' }

/** All delays are as long as possible. */
const fixedRandom: Random = { bytes: length => new Uint8Array(length), float: () => 1 }

export function job(
  jobId: string,
  taskCount: number,
  { options, ...more }: Partial<Omit<LoadedJob, 'options'>> & { options?: Partial<JobOptions> } = {},
): LoadedJob {
  return {
    jobId,
    order: 1n,
    task: 'work',
    options: { attempts: 3, retentionMs: 0, ...options },
    submittedAtMs: 0,
    isInherited: false,
    ends: new Uint8Array(taskCount),
    pages: [],
    begun: [],
    nextSegment: 0,
    resultBytes: 0,
    ...more,
  }
}

/** A machine with a clock, which checks itself after each step. */
export class Driver {
  readonly machine: DispatchMachine<JobWrite>
  readonly #backlogs = new Map<string, JobBacklog>()
  nowMs = 0
  isChecking = true

  constructor(ports = {}) {
    this.machine = new DispatchMachine(ports)
  }

  step(event: Event): readonly Effect[] {
    const effects = this.machine.step({ ...event, nowMs: this.nowMs })
    if (this.isChecking) this.machine.validate()
    return effects
  }

  load(loaded: LoadedJob): readonly Effect[] {
    const backlog = backlogOf(loaded, this.nowMs, fixedRandom)
    this.#backlogs.set(loaded.jobId, backlog)
    return this.step({ type: 'backlogAdded', backlog, writer: backlog, begun: loaded.begun })
  }

  change(backlogId: string, state: BacklogState): readonly Effect[] {
    this.#backlogs.get(backlogId)!.change(state)
    return this.step({ type: 'backlogChanged', backlogId })
  }

  /** Confirms the write among these effects, and all writes that follow. Returns all effects. */
  commit(effects: readonly Effect[], zxid = 100n): readonly Effect[] {
    if (writes(effects).length === 0) return effects
    return [...effects, ...this.commit(this.step({ type: 'recorded', zxid }), zxid + 1n)]
  }

  link(workerId: string, more: Partial<Event & { type: 'workerLinked' }> = {}): readonly Effect[] {
    const tasks = ['tasks#work']
    const incarnation = `${workerId}'s first life`
    return this.step({
      type: 'workerLinked',
      workerId,
      incarnation,
      slots: 1,
      tasks,
      labels: [],
      isSelf: false,
      isReserve: more.isSelf,
      held: [],
      ...more,
    })
  }

  tick(afterMs: number): readonly Effect[] {
    this.nowMs += afterMs
    return this.step({ type: 'woke' })
  }
}

export const assignments = (effects: readonly Effect[]): Assign[] => effects.filter(e => e.type === 'assign')
export const writes = (effects: readonly Effect[]): Record[] => effects.filter(e => e.type === 'record')

export function results(tasks: Assign, json: string, end: AttemptResult['end'] = 'succeeded'): Event {
  const done = tasks.items.map(([index, attempt]) => ({ index, attempt, end, runMs: 0.001, json }))
  return { type: 'results', workerId: tasks.workerId, backlogId: tasks.spec.id, results: done }
}
