import type { ZooKeeper } from '@conclave/client'
import { isCount, parseJson } from '@conclave/core'
import { baseName, type Stat } from '@conclave/protocol'
import { readAhead } from '../base/znodes/in-parallel.ts'
import { type ClusterZnodes, attemptsPageOf } from '../base/znodes/layout.ts'
import { isLongLimit, type PastStarts } from '../dispatch/rate-limiter.ts'
import type { TermClock } from '../base/znodes/term-clock.ts'
import { decodeRows } from './failed-attempts.ts'
import type { LoadedJob } from './job-backlog.ts'
import { applyCheckpoint, decodeCheckpoint, TaskEndCode } from './checkpoint.ts'
import { hasLostAttempts } from './lost-attempts.ts'
import { JobInputs } from './job-inputs.ts'
import { CorruptJobError, type JobRecord } from './job-record.ts'
import {
  CorruptSegmentError,
  decodeBegun,
  parseResult,
  linesBytesOf,
  peekResult,
  splitLines,
} from '../base/znodes/segment.ts'

/** How many segments are read at a time: enough to hide the latency, few enough to limit the memory for copies. */
const READS_IN_FLIGHT = 16

interface JobStore extends ClusterZnodes {
  readonly clock: TermClock
}

/**
 * Reads a submitted job: where its inputs are, and what has happened to its tasks. Throws `NoNodeError` if the job does not exist,
 * and `CorruptJobError` or `CorruptSegmentError` if it is incomplete or damaged.
 */
export async function loadJob(
  source: JobStore,
  jobId: string,
  { record, stat }: { readonly record: JobRecord; readonly stat: Stat },
): Promise<LoadedJob & { readonly inputs: JobInputs }> {
  const { zk, layout, clock } = source
  const { task, taskCount } = record
  const [starts, ends, { pages, isIncomplete }, begun, inputs] = await Promise.all([
    startsOf(source, jobId),
    readEnds(source, jobId, record),
    readPages(source, jobId),
    zk.getData(layout.begun(jobId)),
    zk.getData(layout.inputs(jobId)),
  ])
  if (taskCount > 0 && starts.length === 0) throw new CorruptJobError(layout.job(jobId), 'it has no inputs')
  if (isIncomplete) throw new CorruptJobError(layout.job(jobId), 'a list of its failed attempts is missing')
  // A restore has created the znode anew, and has noted its first time.
  const createdAtMs = parseJson(inputs.data)
  const retriedAt = record.retriedFrom === undefined ? undefined : stat.mzxid
  return {
    jobId,
    order: stat.czxid,
    task,
    handlerQueue: record.handlerQueue,
    options: record,
    submittedAtMs: clock.localTimeOf(isCount(createdAtMs) ? createdAtMs : stat.ctime),
    isInherited: clock.isInherited(stat.czxid),
    retriedAt,
    ...ends,
    pages,
    pastStarts: await readPastStarts(source, jobId, { ...record, ...ends, pages }),
    // Attempts from before a retry have ended, so they must not count as lost.
    begun: begun.stat.mzxid < (retriedAt ?? 0n) ? [] : decodeBegun(begun.data, layout.begun(jobId)),
    inputs: new JobInputs(source, { jobId, starts, taskCount }),
  }
}

/** A job records no starts, but each attempt has begun before the record of its end. */
async function readPastStarts(
  { zk, layout, clock }: JobStore,
  jobId: string,
  { rateLimit, nextSegment, pages, ends }: JobRecord & Pick<LoadedJob, 'nextSegment' | 'pages' | 'ends'>,
): Promise<PastStarts[]> {
  if (!isLongLimit(rateLimit)) return []
  const starts = pages.flatMap(({ rows, writtenAtMs }) =>
    rows
      .filter(([index]) => ends[index] === TaskEndCode.none)
      .map(([, attempts]): PastStarts => [writtenAtMs, attempts]),
  )
  const read = async (number: number): Promise<PastStarts> => {
    const path = layout.resultSegment(jobId, number)
    const { data, stat } = await zk.getData(path)
    const attempts = splitLines(data, path).reduce((sum, line) => sum + parseResult(line, path).attempt, 0)
    return [clock.localTimeOf(stat.ctime), attempts]
  }
  for (let [end, count] = [nextSegment, 0]; end > 0 && count < rateLimit.max; end -= READS_IN_FLIGHT) {
    const batch = await Promise.all(
      Array.from({ length: Math.min(end, READS_IN_FLIGHT) }, (_, at) => read(end - 1 - at)),
    )
    starts.push(...batch)
    for (const [, attempts] of batch) count += attempts
  }
  return starts.sort(([a], [b]) => a - b)
}

async function readPages(
  source: JobStore,
  jobId: string,
): Promise<Pick<LoadedJob, 'pages'> & { readonly isIncomplete: boolean }> {
  const { zk, layout, clock } = source
  const { children, stat: jobStat } = await zk.getChildren(layout.job(jobId))
  const numbers = children.flatMap(name => attemptsPageOf(name) ?? [])
  const pages = await Promise.all(
    numbers.map(async number => {
      const path = layout.attempts(jobId, number)
      const { data, stat } = await zk.getData(path)
      return { number, rows: decodeRows(data, path), writtenAtMs: clock.localTimeOf(stat.mtime) }
    }),
  )
  return { pages, isIncomplete: await hasLostAttempts(source, jobId, jobStat) }
}

/** Returns the index of the first task in each input segment. */
async function startsOf({ zk, layout }: JobStore, jobId: string): Promise<readonly number[]> {
  const starts: number[] = []
  for (const path of await segmentsOf(zk, layout.inputs(jobId))) {
    const start = starts.length === 0 ? 0 : Number(baseName(path))
    checkName(path, layout.inputSegment(jobId, start))
    starts.push(start)
  }
  return starts
}

/** Returns how the tasks have ended so far. Reads only the segments after the last checkpoint. */
async function readEnds(
  { zk, layout }: JobStore,
  jobId: string,
  { taskCount, retriedFrom = 0 }: JobRecord,
): Promise<Pick<LoadedJob, 'ends' | 'nextSegment' | 'resultBytes'>> {
  const folder = layout.results(jobId)
  const ends = new Uint8Array(taskCount)
  const checkpoint = decodeCheckpoint((await zk.getData(folder)).data, folder, taskCount)
  let { segments = 0, resultBytes = 0 } = checkpoint ?? {}
  if (checkpoint !== undefined) applyCheckpoint(checkpoint, ends)
  if (segments <= retriedFrom) forgetFailures(ends)
  const paths = await segmentsOf(zk, folder)
  if (paths.length < segments) throw new CorruptSegmentError(folder, 'has lost results')
  for (const [path, read] of readAhead(paths.slice(segments), READS_IN_FLIGHT, each => zk.getData(each))) {
    const { data } = await read
    checkName(path, layout.resultSegment(jobId, segments))
    resultBytes += data === null ? 0 : linesBytesOf(data)
    // Each earlier run can have a failure of the same task.
    const isEarlierRun = segments++ < retriedFrom
    for (const line of splitLines(data, path)) {
      const { index, end } = peekResult(line, path)
      if (index >= taskCount)
        throw new CorruptJobError(
          layout.job(jobId),
          `it has a result for task ${index}, which does not exist`,
        )
      if (isEarlierRun && end === 'failed') continue
      if (ends[index] !== TaskEndCode.none)
        throw new CorruptJobError(layout.job(jobId), `it has two results for task ${index}`)
      ends[index] = TaskEndCode[end]
    }
  }
  return { ends, nextSegment: segments, resultBytes }
}

/** Lets the failed tasks run again. */
function forgetFailures(ends: Uint8Array): void {
  for (let index = 0; index < ends.length; index++) {
    if (ends[index] === TaskEndCode.failed) ends[index] = TaskEndCode.none
  }
}

/** A missing or additional segment shifts the names of the segments after it. */
function checkName(path: string, expected: string): void {
  if (path !== expected) throw new CorruptSegmentError(path, `is not the next segment, ${expected}`)
}

async function segmentsOf(zk: ZooKeeper, folder: string): Promise<readonly string[]> {
  const { children } = await zk.getChildren(folder)
  return [...children].sort().map(name => `${folder}/${name}`)
}
