import { MultiError, NoNodeError, type TransactionOp, type ZooKeeper } from '@conclave/client'
import { orAborted, parseJson, UsageError } from '@conclave/core'
import { baseName, parentPath } from '@conclave/protocol'
import { ensureContainer } from '@conclave/recipes'
import { encodeRecord, renewalsOf, toDurableRecord, type DurableRecord } from './durable-record.ts'

const MAX_RECORD_BYTES = 128 << 10

/** What to do with an instance. */
export interface Change {
  /** `undefined` removes the instance. */
  readonly record: DurableRecord | undefined
  /** The renewals that begin anew. */
  readonly renew?: readonly (string | undefined)[]
  /** Gives up if this renewal has another version, because somebody has renewed it. */
  readonly unless?: { readonly renewal: string; readonly version: number } | undefined
}

/** Gets the stored record, or `undefined` if there is no znode. Returns `undefined` to leave everything as it is. */
export type Decide = (record: DurableRecord | undefined) => Change | undefined

interface Stored {
  readonly record: DurableRecord
  readonly json: string
  readonly version: number
}

/**
 * Changes a durable instance and its renewals in one transaction. Renewals have znodes of their own, so that they wake no
 * cache of the instances. Their names are random, so a transaction cannot mistake a later registration for the one it has read.
 */
export class RecordStore {
  readonly #zk: ZooKeeper
  readonly #basePath: string

  constructor(zk: ZooKeeper, basePath: string) {
    this.#zk = zk
    this.#basePath = basePath
  }

  renewalPath(instancePath: string, renewal: string): string {
    // Java programs treat every child of the base path as a service.
    return `${this.#basePath}.renewals/${baseName(parentPath(instancePath))}/${renewal}`
  }

  /** Returns operations that fail once another registration has the place of this one. Only durable instances have any. */
  async identityOf(path: string, data: Buffer | null): Promise<TransactionOp[]> {
    const paths = renewalsOf(toDurableRecord(parseJson(data))).map(name => this.renewalPath(path, name))
    // Somebody may have deleted a renewal by hand.
    const stats = await Promise.all(paths.map(each => this.#zk.exists(each)))
    return paths.filter((_, at) => stats[at] !== null).map(each => ({ op: 'check', path: each }))
  }

  /** Calls `decide` again if somebody else was faster. Returns whether the change was made. */
  async change(path: string, decide: Decide, signal: AbortSignal): Promise<boolean> {
    /** Renewals whose znodes somebody has deleted by hand. */
    const missing = new Set<string>()
    for (let isFresh = false; ; isFresh = true) {
      if (isFresh) await this.#zk.sync(path, { signal })
      const stored = await this.#read(path, signal)
      const change = decide(stored?.record)
      if (change === undefined) {
        if (isFresh) return false
        continue
      }
      const ops = [instanceOp(path, stored, change), ...this.#renewalOps(path, stored, change, missing)]
      try {
        await this.#zk.multi(ops, { signal })
        return true
      } catch (error) {
        if (!(error instanceof MultiError) || !['NO_NODE', 'NODE_EXISTS', 'BAD_VERSION'].includes(error.code))
          throw error
        const failed = ops[error.index]!
        if (failed.op === 'create' && error.code === 'NO_NODE')
          await orAborted(ensureContainer(this.#zk, parentPath(failed.path)), signal)
        else if (error.index === 0) continue
        else if (error.code === 'BAD_VERSION') return false
        else missing[error.code === 'NO_NODE' ? 'add' : 'delete'](baseName(failed.path))
      }
    }
  }

  async #read(path: string, signal: AbortSignal): Promise<Stored | undefined> {
    try {
      const { data, stat } = await this.#zk.getData(path, { signal })
      const record = stat.ephemeralOwner === 0n ? toDurableRecord(parseJson(data)) : undefined
      if (record !== undefined) return { record, json: String(data), version: stat.version }
    } catch (error) {
      if (error instanceof NoNodeError) return undefined
      throw error
    }
    throw new UsageError(
      `${path} belongs to a ZooKeeper client or to a newer Conclave, so only its maintenance can change here`,
    )
  }

  #renewalOps(
    instancePath: string,
    stored: Stored | undefined,
    change: Change,
    missing: ReadonlySet<string>,
  ): TransactionOp[] {
    const before = renewalsOf(stored?.record).filter(name => !missing.has(name))
    const after = renewalsOf(change.record)
    return [...new Set([...before, ...after])].map(name => {
      const path = this.renewalPath(instancePath, name)
      const expectedVersion = change.unless?.renewal === name ? change.unless.version : undefined
      if (!before.includes(name)) return { op: 'create', path }
      if (!after.includes(name)) return { op: 'delete', path, expectedVersion }
      return change.renew?.includes(name)
        ? { op: 'setData', path, data: null }
        : { op: 'check', path, expectedVersion }
    })
  }
}

function instanceOp(path: string, stored: Stored | undefined, { record }: Change): TransactionOp {
  const expectedVersion = stored?.version
  if (record === undefined) return { op: 'delete', path, expectedVersion }
  const data = encodeRecord(record)
  // Spring's format repeats the metadata, which must not make an accepted instance too large.
  const bytes = Buffer.byteLength(
    record.format === 'spring' ? encodeRecord({ ...record, format: 'curator' }) : data,
  )
  if (bytes > MAX_RECORD_BYTES)
    throw new UsageError(`the instance ${record.id} has ${bytes} bytes, and the limit is ${MAX_RECORD_BYTES}`)
  if (stored === undefined) return { op: 'create', path, data }
  return data === stored.json
    ? { op: 'check', path, expectedVersion }
    : { op: 'setData', path, data, expectedVersion }
}
