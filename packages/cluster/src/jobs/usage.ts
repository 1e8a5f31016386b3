import type { ZooKeeper } from '@conclave/client'
import { isCount, isRecord, parseJson } from '@conclave/core'
import type { Term } from '../base/znodes/duty.ts'
import { FencedValue } from '../base/znodes/fenced-value.ts'
import { ignoring } from '../base/znodes/ignoring.ts'
import type { ClusterLayout } from '../base/znodes/layout.ts'
import type { JobRecord } from './job-record.ts'

/** The leader publishes the usage when it has changed by this much, so small jobs rarely cause a write. */
export const USAGE_STEP_BYTES = 1024 * 1024

/** The bytes of a job that count into the cluster's budget. */
export function bytesOf({ inputBytes, end }: JobRecord): number {
  return inputBytes + (end?.resultBytes ?? 0)
}

/** Publishes the bytes of all jobs. The leader reads every record anyway, so submitters need not. */
export class UsagePublisher {
  readonly #value: FencedValue
  readonly #leader: string
  /** By job id. */
  readonly #sizes = new Map<string, number>()
  #bytes = 0
  /** `undefined` until the leader knows all jobs. */
  #publishedBytes: number | undefined

  constructor({ zk, layout, logger, lease }: Term) {
    this.#value = new FencedValue({ zk, logger, path: layout.usage, fence: lease.check })
    this.#leader = lease.path
  }

  /** Call this when every job has been counted. */
  start(): void {
    this.#publish()
  }

  /** `undefined`: the job is gone. */
  count(jobId: string, record: JobRecord | undefined): void {
    const bytes = record === undefined ? 0 : bytesOf(record)
    this.#bytes += bytes - (this.#sizes.get(jobId) ?? 0)
    if (record === undefined) this.#sizes.delete(jobId)
    else this.#sizes.set(jobId, bytes)
    if (Math.abs(this.#bytes - (this.#publishedBytes ?? this.#bytes)) >= USAGE_STEP_BYTES) this.#publish()
  }

  #publish(): void {
    this.#publishedBytes = this.#bytes
    this.#value.publish({ bytes: this.#bytes, leader: this.#leader })
  }
}

/** Returns the bytes that the present leader has published. Returns `undefined` if nobody keeps the figure up to date. */
export async function readUsage(zk: ZooKeeper, layout: ClusterLayout): Promise<number | undefined> {
  const znode = await zk.getData(layout.usage).catch(ignoring('NO_NODE'))
  const usage = znode && parseJson(znode.data)
  if (!isRecord(usage)) return undefined
  const { bytes, leader } = usage
  if (!isCount(bytes) || typeof leader !== 'string' || !leader.startsWith(`${layout.election}/`))
    return undefined
  // A term ends when the znode of its candidate changes or disappears.
  const candidate = await zk.exists(leader)
  return candidate !== null && candidate.mzxid < znode!.stat.mzxid ? bytes : undefined
}
