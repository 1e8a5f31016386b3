import {
  BadVersionError,
  ConnectionLossError,
  CREATOR_ALL_ACL,
  isTransient,
  ZooKeeperError,
  type Acl,
  type Stat,
  type TransactionOp,
  type ZooKeeper,
} from '@conclave/client'
import { Backoff, codeOf, currentActor, sleep, uuid } from '@conclave/core'
import { parentPath } from '@conclave/protocol'
import { encodeRecord } from '../record-format.ts'
import { historyPathOf, type ConfigHistory } from './config-history.ts'
import { readState, type ConfigState, type LastWrite } from './config-state.ts'
import type { StoredVersion } from './config-version.ts'
import { readAgain } from './read-again.ts'

/** The value that replaces the present one. `null` deletes it. */
export type NextValue = { readonly value: unknown; readonly text: string } | null

interface Write {
  readonly writeId: string
  readonly next: NextValue
  /** The write that it would directly follow. */
  readonly after: LastWrite | null
}

interface UnansweredWrite extends Write {
  /** The history has shown that another write took its place. */
  isOvertaken: boolean
}

/** Somebody else has changed the znodes since they were read. */
const RACE_CODES = new Set(['BAD_VERSION', 'NO_NODE', 'NODE_EXISTS', 'NOT_EMPTY'])

/** Replaces the value of one configuration, and keeps the old one in the history. */
export class ConfigWriter {
  readonly #zk: ZooKeeper
  readonly #path: string
  readonly #history: ConfigHistory
  readonly #author: string | undefined

  constructor(zk: ZooKeeper, path: string, history: ConfigHistory, author: string | undefined) {
    this.#zk = zk
    this.#path = path
    this.#history = history
    this.#author = author
  }

  /**
   * Replaces the present version by what `decide` returns, or changes nothing if that is `undefined`. Resolves to the version
   * after that. Calls `decide` again after a race with another writer. If a reply is lost, it looks for the write,
   * and rejects with the outcome `unknown` if the history no longer reaches back to it.
   */
  async change(
    decide: (current: StoredVersion | null) => Promise<NextValue | undefined>,
    signal: AbortSignal,
  ): Promise<StoredVersion | null> {
    const { random } = this.#zk.platform
    const backoff = new Backoff(random)
    const unanswered: UnansweredWrite[] = []
    for (let delayMs = 0; ; delayMs = backoff.nextDelayMs()) {
      const { state, written } = await this.#readState(unanswered, { delayMs, signal })
      if (written !== undefined) return written
      for (const write of unanswered) write.isOvertaken ||= writesBetween(write.after, state.lastWrite) !== 0
      const next = await decide(state.current)
      if (next === undefined) return state.current
      const writeId = uuid(random)
      let sent: Write | undefined
      try {
        const { acl, after } = await this.#prepare(state, signal)
        sent = { writeId, next, after }
        return await this.#write(sent, { stat: state.stat, acl, signal })
      } catch (error) {
        if (!RACE_CODES.has(codeOf(error) ?? '') && !isTransient(error)) throw error
        if (sent !== undefined && error instanceof ZooKeeperError && error.outcome === 'unknown')
          unanswered.push({ ...sent, isOvertaken: false })
      }
    }
  }

  /** Reads the state. `written` is the version of an unanswered write that has succeeded. */
  async #readState(
    unanswered: readonly UnansweredWrite[],
    { delayMs, signal }: { readonly delayMs: number; readonly signal: AbortSignal },
  ): Promise<{ readonly state: ConfigState; readonly written?: StoredVersion | null | undefined }> {
    try {
      if (delayMs > 0) await sleep(this.#zk.platform.clock, delayMs, signal)
      return await readAgain(this.#zk, signal, async () => {
        const state = await readState(this.#zk, this.#path, { level: 'fresh', signal })
        return unanswered.length === 0
          ? { state }
          : { state, written: await this.#find(unanswered, state, signal) }
      })
    } catch (cause) {
      if (unanswered.length === 0 || (cause instanceof ConnectionLossError && cause.operation === 'set'))
        throw cause
      throw new ConnectionLossError({ operation: 'set', path: this.#path, outcome: 'unknown', cause })
    }
  }

  /** Finds an unanswered write. If a later writer has replaced it, it is in the history. */
  async #find(
    unanswered: readonly UnansweredWrite[],
    { lastWrite }: ConfigState,
    signal: AbortSignal,
  ): Promise<StoredVersion | null | undefined> {
    const last = unanswered.find(({ writeId }) => writeId === lastWrite?.writeId)
    if (last !== undefined) return last.next && { ...lastWrite!, ...last.next }
    const kept = await this.#history.list({ signal })
    const found = kept.find(version => unanswered.some(({ writeId }) => writeId === version.writeId))
    if (found !== undefined) return found.value === undefined ? null : found
    if (unanswered.every(({ after, isOvertaken }) => isOvertaken || showsAllWrites(kept, after, lastWrite)))
      return undefined
    throw new ConnectionLossError(
      { operation: 'set', path: this.#path, outcome: 'unknown' },
      'the reply was lost, and the history no longer shows whether the write has succeeded',
    )
  }

  /** Creates what a write needs, and keeps the present value in the history. */
  async #prepare(
    { current, stat, lastWrite }: ConfigState,
    signal: AbortSignal,
  ): Promise<{ readonly acl: readonly Acl[]; readonly after: LastWrite | null }> {
    const found = await this.#accessList(stat, signal)
    const whole = found.filter(({ scheme, id }) => scheme !== 'digest' || !id.endsWith(':x'))
    // Servers hide password digests from clients without the permission `admin`. If there are only such entries, this client
    // has one of these passwords.
    const acl = whole.length === 0 ? CREATOR_ALL_ACL : whole
    if (lastWrite === null) await this.#history.create(acl, { signal })
    else if (whole.length === found.length) await this.#history.protect(acl, { signal })
    // Usually the writer of this value has done so. But it may have died before, or be a program that does not use `Config`.
    if (current?.value !== undefined) await this.#history.append(current, acl, { signal })
    if (stat === null) await this.#zk.ensurePath(parentPath(this.#path), { signal })
    if (lastWrite !== null) return { acl, after: lastWrite }
    // Even the first write expects a count, so that it cannot succeed after another write.
    const again = await readState(this.#zk, this.#path, { signal })
    // A znode that was deleted and created again can have the expected version.
    if (again.stat?.mzxid !== stat?.mzxid) throw new BadVersionError({ operation: 'set', path: this.#path })
    return { acl, after: again.lastWrite }
  }

  async #write(
    { writeId, next, after }: Write,
    {
      stat,
      acl,
      signal,
    }: { readonly stat: Stat | null; readonly acl: readonly Acl[]; readonly signal: AbortSignal },
  ): Promise<StoredVersion | null> {
    const author = this.#author ?? currentActor()
    const results = await this.#zk.multi(
      [
        this.#toOp(stat, next, acl),
        {
          op: 'setData',
          path: historyPathOf(this.#path),
          data: encodeRecord({ author, writeId }),
          expectedVersion: after?.count,
        },
      ],
      { signal },
    )
    const { mzxid: version, mtime: timeMs } = (results[1] as { readonly stat: Stat }).stat
    const written = { value: next?.value, text: next?.text, version, timeMs, author, writeId }
    // The value is stored. If this fails, the next writer repeats it.
    await this.#history.append(written, acl, { signal }).catch(() => {})
    return next && written
  }

  /** A configuration that is recreated after a deletion gets its previous access list. */
  async #accessList(stat: Stat | null, signal: AbortSignal): Promise<readonly Acl[]> {
    if (stat !== null) return (await this.#zk.getAcl(this.#path, { signal })).acl
    return (await this.#history.newestAcl({ signal })) ?? this.#zk.acl
  }

  #toOp(stat: Stat | null, next: NextValue, acl: readonly Acl[]): TransactionOp {
    const path = this.#path
    const expectedVersion = stat?.version
    if (next === null && stat?.numChildren === 0) return { op: 'delete', path, expectedVersion }
    const data = next && next.text
    return stat === null ? { op: 'create', path, data, acl } : { op: 'setData', path, data, expectedVersion }
  }
}

/** `undefined` if the history is unreadable, or has been purged. */
function writesBetween(earlier: LastWrite | null, later: LastWrite | null): number | undefined {
  return earlier !== null && earlier.historyId === later?.historyId ? later.count - earlier.count : undefined
}

/** Whether `kept` and `later` together are all writes after `earlier`. Only then has a write that is not among them failed. */
function showsAllWrites(
  kept: readonly StoredVersion[],
  earlier: LastWrite | null,
  later: LastWrite | null,
): boolean {
  const count = writesBetween(earlier, later)
  if (count === undefined || count === 0) return count === 0
  const between = kept.filter(
    ({ version, writeId }) => writeId !== undefined && version > earlier!.version && version < later!.version,
  )
  return between.length + 1 === count
}
