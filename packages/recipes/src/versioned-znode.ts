import {
  isTransient,
  MultiError,
  NoNodeError,
  type CreateMode,
  type Data,
  type TransactionOp,
  type ZooKeeper,
} from '@conclave/client'
import { Backoff, sleep, uuid } from '@conclave/core'
import { childPath, parentPath } from '@conclave/protocol'
import { until } from './until.ts'

/** `undefined` if the znode does not exist. */
type Version = number | undefined

/** The data of a znode, and the version to expect when it is replaced. */
export interface VersionedData {
  readonly data: Buffer | null
  /** `undefined` if the znode does not exist. */
  readonly version: number | undefined
}

/** One attempt to write. */
interface Attempt {
  readonly sessionId: bigint
  /** A random id, which proves that the transaction was applied. */
  readonly id: string
  readonly expectedVersion: Version
  /** The version of the proof before this attempt. Another write of the same object can change `#proofVersion` meanwhile. */
  readonly proofVersion: Version
}

/**
 * Reads a znode, and replaces its data if nobody else has done so. Finds out what has happened when a reply is lost.
 *
 * Each transaction also writes a random id to an ephemeral znode of the session, the proof. After a lost reply, the proof shows
 * whether the transaction was applied. All objects of a session and a path share it, so nobody has to remove it.
 */
export class VersionedZnode {
  readonly #zk: ZooKeeper
  readonly #path: string
  /** The session that `#proofVersion` is about. */
  #sessionId: bigint | undefined
  #proofVersion: Version

  constructor(zk: ZooKeeper, path: string) {
    this.#zk = zk
    this.#path = path
  }

  /** Reads the znode after all writes that were confirmed before. Waits until a server answers. */
  read(signal?: AbortSignal): Promise<VersionedData> {
    return this.#readAt(this.#path, signal)
  }

  #readAt(path: string, signal?: AbortSignal): Promise<VersionedData> {
    return until(this.#zk, signal, async () => {
      try {
        const { data, stat } = await this.#zk.getData(path, { level: 'fresh', signal })
        return { data, version: stat.version }
      } catch (error) {
        if (error instanceof NoNodeError) return { data: null, version: undefined }
        throw error
      }
    })
  }

  /**
   * Returns `false` if the znode has another version. Without an expected version, it must not exist. Rejects with the outcome
   * `unknown` if the session ended together with the reply, and another client has written since. The signal only prevents
   * further attempts.
   */
  async write(data: Data, expectedVersion: Version, signal?: AbortSignal): Promise<boolean> {
    const zk = this.#zk
    const backoff = new Backoff(zk.platform.random)
    // The proof needs a session, and a read waits for the first one.
    if (zk.sessionId === undefined) await this.read(signal)
    for (;;) {
      signal?.throwIfAborted()
      const { sessionId } = zk.session
      if (this.#sessionId !== sessionId) this.#proofVersion = undefined
      this.#sessionId = sessionId
      const id = uuid(zk.platform.random)
      const attempt = { sessionId, id, expectedVersion, proofVersion: this.#proofVersion }
      try {
        await this.#send(data, attempt)
        return true
      } catch (error) {
        if (error instanceof MultiError) {
          if (await this.#isConflict(error, attempt)) return false
          continue
        }
        if (!isTransient(error) || zk.state === 'closed') throw error
        const wasApplied = error.outcome === 'unknown' ? await this.#wasApplied(attempt) : false
        if (wasApplied === undefined) throw error
        if (wasApplied) return true
      }
      await sleep(zk.platform.clock, backoff.nextDelayMs(), signal)
    }
  }

  async #send(data: Data, { sessionId, id, expectedVersion, proofVersion }: Attempt): Promise<void> {
    const [, proof] = await this.#zk.multi([
      writeIf(this.#path, data, expectedVersion, 'persistent'),
      writeIf(this.#proofPath(sessionId), id, proofVersion, 'ephemeral'),
    ])
    this.#proofVersion = proof?.op === 'setData' ? proof.stat.version : 0
  }

  #proofPath(sessionId: bigint): string {
    return childPath(this.#path, `writer-${BigInt.asUintN(64, sessionId).toString(16)}`)
  }

  /** Returns `false` if the transaction can be repeated. Throws if the server refuses it. */
  async #isConflict(error: MultiError, { sessionId, expectedVersion }: Attempt): Promise<boolean> {
    if (!['BAD_VERSION', 'NO_NODE', 'NODE_EXISTS'].includes(error.code)) throw error
    if (error.index === 1) {
      // Another write of this session won the race.
      this.#proofVersion = (await this.#readAt(this.#proofPath(sessionId))).version
      // If the proof znode is missing, somebody has deleted the znode, and perhaps created it again with the expected
      // version.
      return error.code === 'NO_NODE' && this.#zk.session.sessionId === sessionId
    }
    if (error.code !== 'NO_NODE' || expectedVersion !== undefined) return true
    await this.#zk.ensurePath(parentPath(this.#path))
    return false
  }

  /** Returns `undefined` if the outcome is unknown. */
  async #wasApplied({
    sessionId,
    id,
    expectedVersion,
    proofVersion: before,
  }: Attempt): Promise<boolean | undefined> {
    const proof = await this.#readAt(this.#proofPath(sessionId))
    if (this.#zk.session.sessionId !== sessionId) {
      // The proof is gone with the session. Nobody else has written if the version is still the same.
      return (await this.read()).version === expectedVersion ? false : undefined
    }
    this.#proofVersion = proof.version
    if (String(proof.data) === id) return true
    // Another object of this session may have replaced the id. Then the version is higher than this attempt would make
    // it.
    const isOwnVersion = proof.version === (before ?? -1) + 1
    return proof.version === before || isOwnVersion ? false : undefined
  }
}

function writeIf(path: string, data: Data, expectedVersion: Version, mode: CreateMode): TransactionOp {
  if (expectedVersion === undefined) return { op: 'create', path, data, mode }
  return { op: 'setData', path, data, expectedVersion }
}
