import type { Run, RunHistory } from './run-history.ts'

/** After a thaw, a process gets this long to abort the runs that it has lost. */
export const THAW_MS = 2_000

export interface Wait {
  /** The run that has ended the wait. */
  readonly run: Run
  readonly forMs: number
  readonly boundMs: number
}

/** Finds broken guarantees of exclusive and at-most-once tasks. Returns one sentence for each case. */
export function checkRuns(history: RunHistory): readonly string[] {
  const long = waitsOf(history).filter(({ forMs, boundMs }) => forMs > boundMs)
  return [
    ...groupsOf(history.all, ({ task }) => task).flatMap(runs => [...repetitions(runs)]),
    ...exclusiveLanesOf(history).flatMap(runs => [...overlaps(runs, history), ...fallingTokens(runs)]),
    ...long.map(
      ({ run, forMs, boundMs }) => `long wait: ${forMs} ms instead of ${boundMs} before ${nameOf(run)}`,
    ),
  ]
}

/** The times in which an exclusive lane had a task and no run, although a hub served and a healthy worker existed. */
export function waitsOf(history: RunHistory): readonly Wait[] {
  return exclusiveLanesOf(history).flatMap(runs => {
    let idleSinceMs = 0
    return runs.flatMap(run => {
      const sinceMs = Math.max(idleSinceMs, history.queuedAtMs.get(run.task) ?? Infinity)
      idleSinceMs = Math.max(idleSinceMs, stillSinceMs(run, history))
      return history.calms.flatMap(({ from, until, boundMs }) => {
        const forMs = Math.min(run.start.atMs, until?.atMs ?? Infinity) - Math.max(sinceMs, from.atMs)
        return forMs > 0 ? [{ run, forMs, boundMs }] : []
      })
    })
  })
}

/** A run that does not reach its end makes no progress from its last freeze on. */
function stillSinceMs({ worker, start, stop }: Run, { freezes, now }: RunHistory): number {
  const { line, atMs } = stop ?? now
  const freeze = freezes.findLast(
    each => each.worker === worker && each.from.line > start.line && each.from.line < line,
  )
  const isCutShort =
    freeze !== undefined && stop?.how !== 'end' && atMs <= (freeze.until?.atMs ?? Infinity) + THAW_MS
  return isCutShort ? freeze.from.atMs : atMs
}

function* repetitions(ofOneTask: readonly Run[]): Generator<string> {
  for (const [index, next] of ofOneTask.slice(1).entries()) {
    const earlier = ofOneTask[index]!
    if (next.isAtMostOnce === true) yield `begun twice: ${nameOf(next)} follows ${nameOf(earlier)}`
    if (BigInt(next.token) <= BigInt(earlier.token))
      yield `stale token: ${nameOf(next)} follows ${nameOf(earlier)}`
  }
}

function* fallingTokens(ofOneLane: readonly Run[]): Generator<string> {
  for (const [index, next] of ofOneLane.slice(1).entries()) {
    const earlier = ofOneLane[index]!
    if (next.exclusion === 'key' && BigInt(next.token) < BigInt(earlier.token))
      yield `falling token: ${nameOf(next)} follows ${nameOf(earlier)}`
  }
}

function* overlaps(ofOneLane: readonly Run[], history: RunHistory): Generator<string> {
  let present: Run[] = []
  for (const next of ofOneLane) {
    present = present.filter(({ stop }) => stop === undefined || stop.line > next.start.line)
    for (const earlier of present) {
      const fault = faultOf(earlier, next, history)
      if (fault !== undefined) yield `${fault}: ${nameOf(next)} began beside ${nameOf(earlier)}`
    }
    present.push(next)
  }
}

/** A frozen process cannot abort. So another process may take its lane, if the frozen run stops right after the thaw. */
function faultOf(earlier: Run, next: Run, { freezes, now }: RunHistory): string | undefined {
  const freeze = freezes.findLast(
    ({ worker, from }) => worker === earlier.worker && from.line < next.start.line,
  )
  if (freeze === undefined || next.worker === earlier.worker) return 'overlap'
  const { until: thaw } = freeze
  if (thaw === undefined) return undefined
  if (thaw.line < earlier.start.line || next.start.atMs > thaw.atMs + THAW_MS) return 'overlap'
  return (earlier.stop ?? now).atMs > thaw.atMs + THAW_MS ? 'no abort after the thaw' : undefined
}

function exclusiveLanesOf({ all }: RunHistory): readonly (readonly Run[])[] {
  return groupsOf(
    all.filter(({ exclusion }) => exclusion !== undefined),
    ({ lane }) => lane,
  )
}

function groupsOf(runs: readonly Run[], keyOf: (run: Run) => string): readonly (readonly Run[])[] {
  const groups = new Map<string, Run[]>()
  for (const run of runs) {
    if (!groups.has(keyOf(run))) groups.set(keyOf(run), [])
    groups.get(keyOf(run))!.push(run)
  }
  return [...groups.values()]
}

function nameOf({ task, lane, worker, token, start, stop }: Run): string {
  const end = stop === undefined ? 'still running' : `${stop.how} at ${stop.atMs}`
  return `task ${task} of ${lane} on ${worker} (token ${token}, start at ${start.atMs}, ${end})`
}
