import { NoNodeError, type Watcher } from '@conclave/client'
import { baseName, type Stat } from '@conclave/protocol'
import type { ClusterSource } from '../base/members/cluster-nodes.ts'
import { JobList } from './job-list.ts'
import { decodeJobRecord, isAboutJob, type JobRecord } from './job-record.ts'

export interface WatchedJobRecord {
  readonly record: JobRecord
  readonly stat: Stat
}

export interface JobWatcherHandler {
  /** A job's record was read for the first time, or it has changed. */
  onRecord(jobId: string, job: WatchedJobRecord): void
  /** A job does not exist any more, or its record cannot be read. */
  onRemoved(jobId: string): void
  /** The watcher has failed: the session has ended, or a server returned an unexpected error. */
  onFailure(error: unknown): void
}

interface KnownJob {
  /** The number of reads so far. */
  reads: number
  /** Distinguishes the job from a later one with the same id. */
  czxid?: bigint
}

/** Reports every job's record, and each change. Uses one watch for the list of jobs, and one for each job. */
export class JobWatcher {
  readonly #source: ClusterSource
  readonly #handler: JobWatcherHandler
  readonly #list: JobList
  readonly #known = new Map<string, KnownJob>()
  #closed = false

  constructor(source: ClusterSource, handler: JobWatcherHandler) {
    this.#source = source
    this.#handler = handler
    this.#list = new JobList(source.zk, source.layout.jobs, {
      onCreated: jobId => this.refresh(jobId),
      onListed: jobIds => this.#onListed(jobIds),
      onFailure: error => handler.onFailure(error),
    })
  }

  /** Resolves when every existing job has been reported. */
  start(): Promise<void> {
    return this.#list.start()
  }

  /** Reports a job's record again, although it may not have changed. */
  refresh(jobId: string): void {
    if (!this.#closed)
      this.#read(jobId).catch((error: unknown) => this.#closed || this.#handler.onFailure(error))
  }

  close(): void {
    this.#closed = true
    this.#list.close()
    for (const jobId of this.#known.keys())
      this.#source.zk.forgetWatcher(this.#source.layout.job(jobId), this.#onChange)
  }

  readonly #onChange: Watcher = ({ type, path }) => {
    if (type === 'nodeDeleted') this.#forget(baseName(path))
    else this.refresh(baseName(path))
  }

  async #onListed(jobIds: readonly string[]): Promise<void> {
    const listed = new Set(jobIds)
    // A known job that is not listed may be newer than the listing, so only a read can tell that it is gone.
    const unlisted = [...this.#known.keys()].filter(jobId => !listed.has(jobId))
    const fresh = jobIds.filter(jobId => !this.#known.has(jobId))
    await Promise.all([...unlisted, ...fresh].map(jobId => this.#read(jobId)))
  }

  async #read(jobId: string): Promise<void> {
    const path = this.#source.layout.job(jobId)
    const known = this.#known.get(jobId) ?? { reads: 0 }
    this.#known.set(jobId, known)
    const read = ++known.reads
    const isCurrent = (): boolean => !this.#closed && this.#known.get(jobId) === known
    try {
      const { data, stat } = await this.#source.zk.getData(path, { watch: this.#onChange })
      if (!isCurrent()) return
      if ((known.czxid ?? stat.czxid) !== stat.czxid) this.#handler.onRemoved(jobId)
      known.czxid = stat.czxid
      this.#handler.onRecord(jobId, { record: decodeJobRecord(data, path), stat })
    } catch (error) {
      if (!isAboutJob(error)) throw error
      if (!isCurrent()) return
      if (error instanceof NoNodeError) {
        // A later read may find a new job with this id.
        if (read === known.reads) this.#forget(jobId)
        return
      }
      this.#source.logger.log('error', 'the record of a job cannot be read', { jobId, reason: error.message })
      this.#handler.onRemoved(jobId)
    }
  }

  #forget(jobId: string): void {
    if (!this.#closed && this.#known.delete(jobId)) this.#handler.onRemoved(jobId)
  }
}
