import type { ZooKeeper } from '@conclave/client'
import { codeOf, processName } from '@conclave/core'
import { childPath } from '@conclave/protocol'
import { untilAnswered, type Lease } from '@conclave/recipes'
import { identityOfError } from '../problems/problem-record.ts'
import { encodeFailure, type ShardPaths } from './shard-records.ts'

/**
 * The persistent znode which says that a shard's last load has failed. The views show it as a problem. It outlives its writer, so that
 * the next owner can tell a corrupt shard from a broken release. Each write checks the lease, and no method rejects.
 */
export class FailureMark {
  /** Whether the mark was there when the lease began. */
  readonly existed: Promise<boolean>
  readonly #zk: ZooKeeper
  readonly #folder: string
  readonly #path: string
  readonly #lease: Lease
  /** Whether the mark exists after the writes so far. */
  #exists: Promise<boolean>

  constructor(zk: ZooKeeper, { failures }: ShardPaths, shard: number, lease: Lease) {
    this.#zk = zk
    this.#folder = failures
    this.#path = childPath(failures, String(shard))
    this.#lease = lease
    this.existed = untilAnswered(zk, () => zk.exists(this.#path), lease.signal).then(Boolean, () => false)
    this.#exists = this.existed
  }

  set(error: unknown): Promise<unknown> {
    const [zk, path] = [this.#zk, this.#path]
    const data = encodeFailure({ process: processName(), error: identityOfError(error) })
    return this.#change(true, async exists => {
      if (exists && String((await zk.getData(path)).data) === data) return
      if (!exists) await zk.ensurePath(this.#folder)
      await zk.multi([this.#lease.check, { op: exists ? 'setData' : 'create', path, data }])
    })
  }

  clear(): Promise<unknown> {
    return this.#change(false, async exists => {
      if (exists) await this.#zk.multi([this.#lease.check, { op: 'delete', path: this.#path }])
    })
  }

  #change(willExist: boolean, write: (exists: boolean) => Promise<void>): Promise<unknown> {
    this.#exists = this.#exists.then(exists =>
      untilAnswered(this.#zk, () => write(exists), this.#lease.signal).then(
        () => willExist,
        // `NODE_EXISTS` follows a creation whose reply was lost.
        (error: unknown) => exists || codeOf(error) === 'NODE_EXISTS',
      ),
    )
    return this.#exists
  }
}
