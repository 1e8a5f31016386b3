import type { QueuedTaskDetails, StepDetails } from '@conclave/gateway'
import { stepWith } from './failures.ts'

export type HistoryEntry = QueuedTaskDetails['history'][number]
export type Attempt = Extract<HistoryEntry, { type: 'attempt' }>

/** Milliseconds since 1970. */
export interface Interval {
  readonly fromMs: number
  readonly toMs: number
}

export type Row = Interval & {
  readonly entry: HistoryEntry | { readonly type: 'step'; readonly step: StepDetails }
}

type Task = Pick<QueuedTaskDetails, 'addedAtMs' | 'endedAtMs' | 'steps' | 'history'>

/** The history and the steps of a task, in the order of their start. What is pending reaches to the present. */
export function rowsOf({ addedAtMs, endedAtMs, steps, history }: Task, nowMs: number): readonly Row[] {
  // `nowMs` comes from another clock, and may lag behind.
  const until = (fromMs: number, toMs = endedAtMs ?? nowMs): Interval => ({
    fromMs,
    toMs: Math.max(fromMs, toMs),
  })
  let lastMs = addedAtMs
  const entries = history.map(entry => {
    if (entry.type === 'omitted') return { entry, ...until(lastMs, lastMs) }
    const interval =
      entry.type === 'action'
        ? until(entry.atMs, entry.atMs)
        : until(entry.startedAtMs ?? entry.endedAtMs ?? lastMs, entry.endedAtMs)
    lastMs = interval.toMs
    return { entry, ...interval }
  })
  const stepRows = steps.map(step => ({
    entry: { type: 'step', step } as const,
    ...until(Math.min(step.startedAtMs, step.failedAttempts?.[0]?.startedAtMs ?? Infinity), step.endedAtMs),
  }))
  return [...entries, ...stepRows].toSorted((a, b) => a.fromMs - b.fromMs)
}

/** Whether a row of a flow only tells how its steps were run. The running attempt is no detail, nor is a failure outside of the steps. */
export function isDetail({ entry }: Row, steps: readonly StepDetails[]): boolean {
  if (steps.length === 0 || entry.type === 'step' || entry.type === 'action') return false
  if (entry.type === 'omitted') return true
  if (entry.state === 'lost' || entry.state === 'running') return false
  return entry.error === undefined || stepWith(entry.error, steps) !== undefined
}

/** The times in which the task, a child or a job has run. A sleep or an event counts as two moments, which separate the waits. */
export function workOf(rows: readonly Row[]): readonly Interval[] {
  return rows.flatMap(({ entry, fromMs, toMs }) => {
    const moments = [fromMs, toMs].map(atMs => ({ fromMs: atMs, toMs: atMs }))
    if (entry.type !== 'step') return { fromMs, toMs }
    const { kind, attempts, startedAtMs } = entry.step
    // A step with attempts of its own includes its backoffs.
    const isWait = kind === 'sleep' || kind === 'event' || attempts !== undefined
    return isWait ? moments : { fromMs: startedAtMs, toMs }
  })
}
