import type { Stat } from '@conclave/client'
import { MAX_TIMER_MS, type Timer } from '@conclave/core'
import { applyFenced } from '../base/znodes/apply-fenced.ts'
import { deleteTree, withTree, type Apply, type Examined, type IsMeant } from '../base/znodes/deletion.ts'
import type { Term } from '../base/znodes/duty.ts'
import { awaitBackups } from '../base/znodes/restoring.ts'
import { untilAnswered } from '../base/znodes/until-answered.ts'
import { decodeJobRecord, isAboutJob } from './job-record.ts'
import { condemnJob } from './remove-job.ts'

type Remover = Pick<Term, 'zk' | 'layout' | 'lease'>

/** Begins to remove the job of a task that has ended. The job may still run, and a backup may still need it for its task. */
export async function beginRemoval(term: Remover, jobId: string): Promise<void> {
  const { zk, layout, lease } = term
  const isChild: IsMeant = ({ data }) => decodeJobRecord(data, layout.job(jobId)).parentId !== undefined
  try {
    await awaitBackups(zk, layout, lease.signal)
    await actOnJob(term, jobId, isChild, condemnJob)
  } catch (error) {
    if (!isAboutJob(error) && !lease.signal.aborted) throw error
  }
}

/**
 * Removes the jobs whose retention has ended, and those whose submitter has died before they were complete. Each method takes the
 * `stat` of the record on which its decision rests, and does nothing once that record has changed.
 */
export class JobRemoval {
  readonly #term: Term
  readonly #release: (path: string) => Promise<void>
  /** By job id. */
  readonly #timers = new Map<string, Timer>()
  #isClosed = false

  /** `release` must resolve before a job is deleted. */
  constructor(term: Term, release: (path: string) => Promise<void>) {
    this.#release = release
    this.#term = term
  }

  /** Deletes a job whose state is `removing`. */
  finish(jobId: string, stat: Stat): void {
    void this.#release(this.#term.layout.job(jobId)).then(() => this.#act(jobId, stat, deleteTree))
  }

  /** Replaces an earlier time. */
  removeAt(jobId: string, stat: Stat, atMs: number): void {
    const { clock } = this.#term.platform
    const leftMs = atMs - clock.nowMs()
    const wait = (): void =>
      leftMs > MAX_TIMER_MS ? this.removeAt(jobId, stat, atMs) : this.#act(jobId, stat, condemnJob)
    this.keep(jobId)
    this.#timers.set(
      jobId,
      clock.setTimer(Math.min(Math.max(0, leftMs), MAX_TIMER_MS), wait, { unref: true }),
    )
  }

  /** Cancels `removeAt`. */
  keep(jobId: string): void {
    this.#timers.get(jobId)?.cancel()
    this.#timers.delete(jobId)
  }

  /** Takes a job whose state is `uploading`. Its submitter's znode also goes when the job is complete, but that changes the record. */
  async removeIfAbandoned(jobId: string, stat: Stat): Promise<void> {
    const { zk, layout, onFailure } = this.#term
    if (this.#isClosed) return
    const condemn = (): void => this.#act(jobId, stat, condemnJob)
    try {
      const submitter = await zk.exists(layout.submitter(jobId), {
        watch: ({ type }) => {
          if (type === 'nodeDeleted') condemn()
          else if (type === 'nodeDataChanged') void this.removeIfAbandoned(jobId, stat)
        },
      })
      if (submitter === null) condemn()
    } catch (error) {
      if (!isAboutJob(error)) onFailure(error)
    }
  }

  close(): void {
    this.#isClosed = true
    for (const timer of this.#timers.values()) timer.cancel()
  }

  #act(jobId: string, { mzxid }: Stat, act: Act): void {
    if (this.#isClosed) return
    actOnJob(this.#term, jobId, ({ stat }) => stat.mzxid === mzxid, act).catch((error: unknown) => {
      if (!isAboutJob(error)) return this.#term.onFailure(error)
      this.#term.logger.log('error', 'a job cannot be removed', { jobId, reason: error.message })
    })
  }
}

type Act = (zk: Term['zk'], job: Examined, apply: Apply) => Promise<void>

function actOnJob({ zk, layout, lease }: Remover, jobId: string, isMeant: IsMeant, act: Act): Promise<void> {
  const apply: Apply = ops => applyFenced(zk, lease.check, ops)
  const attempt = (): Promise<void> => withTree(zk, layout.job(jobId), isMeant, job => act(zk, job, apply))
  return untilAnswered(zk, attempt)
}
