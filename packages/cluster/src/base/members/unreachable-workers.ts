import { isRecord, parseJson, type Endpoint } from '@conclave/core'

/** A worker from which the leader does not hear. It may be dead, frozen or cut off. Times are in milliseconds since 1970. */
export interface WorkerAbsence {
  /** The id of its node, as in `ClusterStatus.workers`. */
  readonly workerId: string
  /** When the leader last heard from the worker. After a change of leader, it may be the time of that change. */
  readonly sinceMs: number
  /**
   * About when the work goes to other workers, unless this worker returns. Not set if the worker has no
   * work, or if the work moves as soon as another worker can run it.
   */
  readonly movesAtMs?: number | undefined
}

/** A registered worker that the leader cannot connect to, or does not hear. */
export interface UnreachableWorker {
  readonly workerId: string
  readonly endpoint: Endpoint
  readonly reason: string
}

/** What the leader has published about an unreachable worker. */
export interface Unreachability {
  readonly unreachable: string
  readonly absence?: WorkerAbsence
}

export interface PublishedAbsences {
  readonly absences: readonly WorkerAbsence[]
  /** Each job that waits for absent workers, with the worker for which it waits longest. */
  readonly jobs: readonly (readonly [jobId: string, absence: WorkerAbsence])[]
}

/** The published list, by the ids of workers and of jobs. */
export interface Unreachables {
  readonly workers: ReadonlyMap<string, Unreachability>
  readonly jobs: ReadonlyMap<string, WorkerAbsence>
}

const NOBODY: Unreachables = { workers: new Map(), jobs: new Map() }

/** `nowMs` is the time since 1970 at which the durations were taken. */
export function absenceAt(
  nowMs: number,
  { workerId, agoMs, movesInMs }: { workerId: string; agoMs: number; movesInMs: number | undefined },
): WorkerAbsence {
  const sinceMs = Math.round(nowMs - agoMs)
  return movesInMs === undefined
    ? { workerId, sinceMs }
    : { workerId, sinceMs, movesAtMs: Math.round(nowMs + movesInMs) }
}

/**
 * Returns what the leader publishes, so that every process can show the workers that it cannot reach. The list belongs to one
 * term: readers ignore the list of an earlier leader, so nobody has to remove it.
 */
export function unreachableList(
  fencingToken: bigint,
  workers: readonly UnreachableWorker[],
  { absences, jobs }: PublishedAbsences,
): unknown {
  const reasons = Object.fromEntries(workers.map(({ workerId, reason }) => [workerId, reason]))
  return { fencingToken: String(fencingToken), reasons, absences, jobs }
}

/** Returns the workers that the leader of this term cannot reach. `data` is the published list. */
export function unreachableIn(data: Uint8Array | null, fencingToken: bigint | undefined): Unreachables {
  const list = parseJson(data)
  if (!isRecord(list) || !isRecord(list['reasons']) || fencingToken === undefined) return NOBODY
  // A stand-in, and a leader that has taken its office back, have a higher token than the election shows.
  const token = String(list['fencingToken'])
  if (!/^\d+$/.test(token) || BigInt(token) < fencingToken) return NOBODY
  const absences = new Map(
    arrayOf(list['absences'])
      .filter(isAbsence)
      .map(absence => [absence.workerId, absence]),
  )
  const workers = new Map<string, Unreachability>(
    Object.entries(list['reasons']).map(([workerId, reason]) => {
      const absence = absences.get(workerId)
      return [workerId, { unreachable: String(reason), ...(absence && { absence }) }]
    }),
  )
  const jobs = arrayOf(list['jobs'])
    .map(arrayOf)
    .flatMap(([jobId, absence]) => (isAbsence(absence) ? [[String(jobId), absence] as const] : []))
  return { workers, jobs: new Map(jobs) }
}

function arrayOf(value: unknown): readonly unknown[] {
  return Array.isArray(value) ? value : []
}

function isAbsence(value: unknown): value is WorkerAbsence {
  return isRecord(value) && [value['sinceMs'], value['movesAtMs'] ?? 0].every(Number.isSafeInteger)
}
