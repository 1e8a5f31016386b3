import { ConclaveError, deferred, type Deferred } from '@conclave/core'
import { NoNodeError, type ZooKeeper } from '@conclave/client'
import { ignoring } from '../base/znodes/ignoring.ts'
import type { ClusterLayout } from '../base/znodes/layout.ts'
import { untilAnswered, untilWoken } from '../base/znodes/until-answered.ts'
import { decodeJobRecord, isOver, type JobRecord } from './job-record.ts'
import { ReadProgress } from './read-progress.ts'
import { MISSING } from '../base/znodes/damage.ts'
import { CorruptSegmentError, parseResult, splitLines, type ParsedResult } from '../base/znodes/segment.ts'

/** The job does not exist. Its submitter removed it, or its retention has ended. */
export class JobNotFoundError extends ConclaveError {
  override readonly name = 'JobNotFoundError'
  constructor(jobId: string) {
    super(`there is no job ${jobId}: it was removed, or its retention has ended`, { code: 'JOB_NOT_FOUND' })
  }
}

/**
 * Yields the result segments of a job as they are written, and ends with the last one. Segments are numbered without a
 * gap, so the reader waits for one znode at a time and never lists them.
 */
export async function* followResults(
  zk: ZooKeeper,
  layout: ClusterLayout,
  jobId: string,
  signal?: AbortSignal,
): AsyncGenerator<ParsedResult[], JobRecord> {
  const job = new WatchedJob(zk, layout.job(jobId), jobId)
  // If the reader had to wait for a segment, the next one probably does not exist yet. So it skips the first attempt to
  // read it.
  let hasWaited = false
  let isExpected = true
  let succeeded = 0
  using progress = new ReadProgress({ zk, layout }, jobId)
  for (;;) {
    signal?.throwIfAborted()
    const number = progress.segments
    if (number === 0) succeeded = 0
    const path = layout.resultSegment(jobId, number)
    const change = deferred()
    // Read the record first: a job that is over has all of its segments.
    const record = await untilAnswered(zk, () => job.read(change), signal)
    const watched = isOver(record.state) ? undefined : change
    const segment = await untilAnswered(zk, () => readSegment(zk, path, isExpected, watched), signal)
    if (await untilAnswered(zk, () => progress.rewindIfRestored(record), signal)) continue
    if (segment !== undefined) {
      const isRetried = number < (record.retriedFrom ?? 0)
      isExpected = !hasWaited
      hasWaited = false
      const results = splitLines(segment.data, path).map(line => parseResult(line, path))
      for (const { end } of results) if (end === 'succeeded') succeeded++
      yield progress.advance(
        segment.stat,
        isRetried ? results.filter(({ end }) => end === 'succeeded') : results,
      )
    } else if (isOver(record.state)) {
      if (succeeded < (record.end?.succeeded ?? 0)) throw new CorruptSegmentError(path, MISSING)
      return record
    } else {
      await untilWoken(zk, change, signal)
      hasWaited = true
      isExpected = true
    }
  }
}

/**
 * Returns the segment, or `undefined` if the segment does not exist. Then sets a watch for it if `change` is
 * given.
 */
async function readSegment(
  zk: ZooKeeper,
  path: string,
  isExpected: boolean,
  change: Deferred<void> | undefined,
): Promise<Awaited<ReturnType<ZooKeeper['getData']>> | undefined> {
  if (isExpected || change === undefined) {
    const segment = await zk.getData(path).catch(ignoring('NO_NODE'))
    if (segment !== undefined) return segment
    if (change === undefined) return undefined
  }
  const stat = await zk.exists(path, { watch: () => change.resolve() })
  return stat === null ? undefined : zk.getData(path)
}

/** The job's record. It is read again only after a change. */
class WatchedJob {
  readonly #zk: ZooKeeper
  readonly #path: string
  readonly #jobId: string
  #record: JobRecord | undefined
  /** Another time means another job with the same id. */
  #submittedAtMs: number | undefined
  #change: Deferred<void> | undefined

  constructor(zk: ZooKeeper, path: string, jobId: string) {
    this.#zk = zk
    this.#path = path
    this.#jobId = jobId
  }

  /** Returns the present record. `change` resolves when the record changes. */
  async read(change: Deferred<void>): Promise<JobRecord> {
    this.#change = change
    if (this.#record !== undefined) return this.#record
    let isStale = false
    const watch = (): void => {
      // The watch can fire before the caller has received the answer.
      isStale = true
      this.#record = undefined
      this.#change?.resolve()
    }
    try {
      const { data } = await this.#zk.getData(this.#path, { watch })
      const record = decodeJobRecord(data, this.#path)
      if (record.state !== 'uploading') this.#submittedAtMs ??= record.submittedAtMs
      if (
        record.state === 'removing' ||
        record.submittedAtMs !== (this.#submittedAtMs ?? record.submittedAtMs)
      )
        throw new JobNotFoundError(this.#jobId)
      if (!isStale) this.#record = record
      return record
    } catch (error) {
      throw error instanceof NoNodeError ? new JobNotFoundError(this.#jobId) : error
    }
  }
}
