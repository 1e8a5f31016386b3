import { NoNodeError } from '@conclave/client'
import { isRecord } from '@conclave/core'
import { guardSweep, type SweepGuard } from '../../base/znodes/deletion.ts'
import { inParallel } from '../../base/znodes/in-parallel.ts'
import type { ClusterZnodes } from '../../base/znodes/layout.ts'
import { decodeRecord } from '../../base/znodes/record-format.ts'
import { hasOtherStamp } from '../../base/tasks/job-stamp.ts'
import { isQueuedOwner } from '../../base/tasks/value-owner.ts'

const READS_IN_FLIGHT = 500

/** A large value in a listing of the store, of a host, or of the servers. */
export interface ListedValue {
  readonly owner: string
  readonly hash: string
}

/** A value is in neither list if the request about its owner has failed. */
export interface Verdict<Value> extends SweepGuard {
  readonly used: readonly Value[]
  readonly unused: readonly Value[]
}

export interface UnusedValuesOptions<Value> extends ClusterZnodes {
  /** Asks the leader which of these owners the queues no longer know. */
  readonly unusedOwners: (owners: readonly string[]) => Promise<readonly string[]>
  /** Reads a value, or at least its stamp. */
  readonly readTail: (value: Value) => Promise<Uint8Array | undefined>
}

/** A number is the time at which the present job of that id was submitted. */
type OwnerState = 'used' | 'unused' | number

/** Whether a value belongs to the job that was submitted at this time, and not to an earlier job with the same id. */
interface Finding {
  readonly submittedAtMs: number
  readonly isUsed: boolean
}

/** Decides for every sweep which large values nobody needs, under rules 3 and 4 of `deletion.ts`. */
export class UnusedValues<Value extends ListedValue> {
  readonly #options: UnusedValuesOptions<Value>
  /**
   * The findings of the last call. They spare a sweep from reading a value, until another job takes the id of its
   * owner.
   */
  #findings = new Map<string, Finding>()

  constructor(options: UnusedValuesOptions<Value>) {
    this.#options = options
  }

  /** Takes a listing that was complete before this call. Each owner exists before its values, so a missing owner is gone for good. */
  async among(values: readonly Value[]): Promise<Verdict<Value>> {
    const guard = await guardSweep(this.#options.zk, this.#options.layout)
    const owners = [...new Set(values.map(({ owner }) => owner))]
    const states = await this.#askQueues(owners.filter(isQueuedOwner))
    const jobIds = owners.filter(owner => !isQueuedOwner(owner))
    await inParallel(jobIds, async id => states.set(id, await this.#readJob(id)), READS_IN_FLIGHT)
    const [used, unused]: [Value[], Value[]] = [[], []]
    const findings = new Map<string, Finding>()
    for (const value of values) {
      const state = states.get(value.owner)
      if (state === undefined) continue
      const finding = typeof state === 'number' ? await this.#compareStamp(value, state) : undefined
      if (finding !== undefined) findings.set(keyOf(value), finding)
      if (finding?.isUsed ?? state === 'used') used.push(value)
      else unused.push(value)
    }
    this.#findings = findings
    return { ...guard, used, unused }
  }

  /** A failed request leaves all owners undecided. The cluster may have no leader, or its queues may still be loading. */
  async #askQueues(owners: readonly string[]): Promise<Map<string, OwnerState | undefined>> {
    const answer = owners.length === 0 ? [] : await this.#options.unusedOwners(owners).catch(() => undefined)
    if (answer === undefined) return new Map()
    const unused = new Set(answer)
    return new Map(owners.map(owner => [owner, unused.has(owner) ? 'unused' : 'used']))
  }

  async #readJob(jobId: string): Promise<OwnerState | undefined> {
    const { zk, layout } = this.#options
    try {
      const record = decodeRecord((await zk.getData(layout.job(jobId))).data, jobId)
      const submittedAtMs = isRecord(record) ? record['submittedAtMs'] : undefined
      return typeof submittedAtMs === 'number' ? submittedAtMs : 'used'
    } catch (error) {
      return error instanceof NoNodeError ? 'unused' : undefined
    }
  }

  async #compareStamp(value: Value, submittedAtMs: number): Promise<Finding> {
    const known = this.#findings.get(keyOf(value)) ?? { submittedAtMs, isUsed: true }
    if (known.submittedAtMs === submittedAtMs) return known
    const tail = await this.#options.readTail(value).catch(() => undefined)
    return { submittedAtMs, isUsed: tail === undefined || !hasOtherStamp(tail, submittedAtMs) }
  }
}

export function keyOf({ owner, hash }: ListedValue): string {
  return `${owner}.${hash}`
}
