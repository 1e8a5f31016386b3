import { deferred, orAborted } from '@conclave/core'
import type { ZooKeeper } from '@conclave/client'
import type { ClusterLayout } from '../base/znodes/layout.ts'
import { waitLending } from '../base/tasks/task-wait.ts'
import { decodeJobRecord, isAboutJob, isOver } from './job-record.ts'
import { bytesOf, readUsage, USAGE_STEP_BYTES } from './usage.ts'
import { untilWoken } from '../base/znodes/until-answered.ts'

/** ZooKeeper keeps all data in memory, so the jobs of a cluster have a size limit. */
export const DEFAULT_BUDGET_BYTES = 256 * 1024 * 1024

/** How far the leader's figure can be too low: by one step, and by the jobs that the leader has not read yet. */
const MARGIN_BYTES = 8 * USAGE_STEP_BYTES

/**
 * The bytes that all jobs of a cluster use on the servers. Submitters wait until there is room. Results have no limit.
 * A submitter reads all jobs only near the limit, and while no leader publishes the usage.
 */
export class Budget {
  readonly #zk: ZooKeeper
  readonly #layout: ClusterLayout
  /** The sizes of finished jobs by job id. They never change, so each is read only once. */
  #known = new Map<string, number>()
  #lastJobBytes = 0

  constructor(zk: ZooKeeper, layout: ClusterLayout) {
    this.#zk = zk
    this.#layout = layout
  }

  /** Resolves when the existing jobs leave room: at once, or after enough of them were removed. */
  async awaitRoom(budgetBytes: number, signal?: AbortSignal): Promise<void> {
    const published = await orAborted(readUsage(this.#zk, this.#layout), signal)
    if (published !== undefined && published + this.#lastJobBytes + MARGIN_BYTES < budgetBytes) return
    for (;;) {
      signal?.throwIfAborted()
      const change = deferred()
      const watch = (): void => change.resolve()
      if ((await this.#usedBytes({})) < budgetBytes) return
      // Read again with a watch: jobs may have been removed since the first read.
      if ((await this.#usedBytes({ watch })) < budgetBytes) return
      await waitLending({}, signal, limit => untilWoken(this.#zk, change, limit))
    }
  }

  /** The next submission of this process can be faster than the leader's count of this job. */
  onSubmitted(inputBytes: number): void {
    this.#lastJobBytes = inputBytes
  }

  async #usedBytes(options: { readonly watch?: () => void }): Promise<number> {
    const { children } = await this.#zk.getChildren(this.#layout.jobs, options)
    const before = this.#known
    this.#known = new Map()
    const sizes = await Promise.all(children.map(jobId => this.#sizeOf(jobId, before.get(jobId))))
    return sizes.reduce((sum, size) => sum + size, 0)
  }

  async #sizeOf(jobId: string, known: number | undefined): Promise<number> {
    if (known !== undefined) {
      this.#known.set(jobId, known)
      return known
    }
    const path = this.#layout.job(jobId)
    try {
      const { data } = await this.#zk.getData(path)
      const record = decodeJobRecord(data, path)
      const size = bytesOf(record)
      if (isOver(record.state)) this.#known.set(jobId, size)
      return size
    } catch (error) {
      // Skip an unreadable job. The leader logs the error.
      if (isAboutJob(error)) return 0
      throw error
    }
  }
}
