import type { TaskError } from '../../../base/tasks/task-error.ts'
import { formatTaskId } from '../../../base/tasks/task-id.ts'
import { FIRST_ROW } from '../../ledger/structures/columns.ts'
import { Phase } from '../../ready/ready-tasks.ts'
import type { AdmissionState } from '../../state/queue-state.ts'
import { endJob } from '../journals/child-jobs.ts'
import { failTask } from '../tasks/endings.ts'

/** How long a child waits for a node. Nodes with a rare label may be off for a night. */
const PATIENCE_MS = 24 * 3_600_000
/** A stall counts when two checks in a row have seen it, so a deploy fails nothing. */
const CHECK_MS = 30 * 60_000
/** How many children one check fails, so that the leader stays responsive. */
const MAX_FAILED = 20_000

/** Fails the children and the maps that no node can run, because their parents would wait for ever. */
export class StalledChildren {
  /** When `check` must be called. */
  checkAtMs: number
  readonly #state: AdmissionState
  /** The backlogs that were stalled at the last check. */
  #stalled = new Set<string>()

  constructor(state: AdmissionState) {
    this.#state = state
    this.checkAtMs = state.ports.now() + CHECK_MS
  }

  /** `stalls` tells why no node can run the tasks of each backlog. */
  check(stalls: ReadonlyMap<string, string | undefined>): void {
    const nowMs = this.#state.ports.now()
    const present = [...stalls].filter(([, reason]) => reason !== undefined)
    const lasting = new Map(present.filter(([backlogId]) => this.#stalled.has(backlogId)))
    this.#stalled = new Set(present.map(([backlogId]) => backlogId))
    this.checkAtMs = nowMs + CHECK_MS
    if (lasting.size > 0) this.#failOlder(nowMs - PATIENCE_MS, lasting)
  }

  #failOlder(sinceMs: number, stalls: ReadonlyMap<string, string | undefined>): void {
    const state = this.#state
    const { tasks, ready, log } = state
    for (let row = FIRST_ROW, left = MAX_FAILED; row < tasks.details.length && left > 0; row++) {
      const details = tasks.details[row]
      if (details === undefined || details.state !== undefined) continue
      const id = tasks.ids[row]!
      for (const { jobId = '', startedAtMs } of details.journal?.entries ?? [])
        if (stalls.has(jobId) && startedAtMs <= sinceMs)
          endJob(state, id, jobId, ['failed', stallError(`job ${jobId}`, stalls.get(jobId)!)])
      const reason = stalls.get(tasks.kinds[row]!.id)
      const isWaiting = details.parentId !== undefined && ready.phaseOf(row) === Phase.ready
      if (reason === undefined || !isWaiting) continue
      if (Math.max(tasks.addedAtMs[row]!, state.ready.dueAtMsOf(row)) > sinceMs) continue
      log.beginGroup()
      failTask(state, row, {
        error: stallError(`task ${formatTaskId(id)}`, reason),
        workerId: '',
        cause: 'final',
      })
      left--
    }
  }
}

function stallError(subject: string, reason: string): string {
  const message = `${subject} has waited for a day, because ${reason}`
  return JSON.stringify({ name: 'TaskStalledError', code: 'TASK_STALLED', message } satisfies TaskError)
}
