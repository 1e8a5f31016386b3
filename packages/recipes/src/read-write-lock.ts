import { oncePerList, type Data, type ZooKeeper } from '@conclave/client'
import { checkOptions, processName, type OptionNames } from '@conclave/core'
import { baseName, childPath } from '@conclave/protocol'
import { awaitBriefly } from './clean-up.ts'
import { guaranteedDelete } from './guaranteed-delete.ts'
import type { Lease } from './lease.ts'
import type { LockOptions } from './lock.ts'
import { Contender, type Queue } from './queue/contender.ts'
import { oneAtATime, type EntryRule } from './queue/contenders.ts'
import { QueuedRight } from './queue/queued-right.ts'

const READ = '__READ__'
const WRITE = '__WRIT__'

/** The lease of a writer. */
export interface WriteLease extends Lease {
  /**
   * Ends this lease and returns one for reading. No writer can come in between. The new lease has the same fencing token.
   * Rejects if this lease has ended, or if the connection breaks meanwhile. Then both leases have ended.
   */
  downgrade(): Promise<Lease>
}

/** Whether the contender is a reader of this library, Apache Curator or kazoo. */
export function isReader(name: string): boolean {
  return /(?:__READ__|__rlock__)-?\d+$/.test(name)
}

/** For each place, the last writer up to that place. */
const lastWritersOf = oncePerList(contenders => {
  let writer: string | undefined
  return contenders.map(name => (writer = isReader(name) ? writer : name))
})

/** A reader waits for the last writer before it, and a writer waits for everybody. */
export const readersTogether: EntryRule = (contenders, place) => {
  if (!isReader(contenders[place]!)) return oneAtATime(contenders, place)
  const writer = lastWritersOf(contenders)[place]
  return writer === undefined ? 'enter' : { behind: writer }
}

const OPTIONS: OptionNames<LockOptions> = { owner: true }

/**
 * A lock that many readers or one writer can hold, among all processes.
 *
 * Guarantees: while a writer has a valid lease, nobody else has one. Readers and writers enter in the order in which they
 * came, so neither can starve the other. A writer's fencing token is greater than all tokens before it. The end of a writer
 * wakes the readers directly behind it, or one writer. The end of a reader wakes at most one writer. The locks are not
 * reentrant. A reader cannot become a writer: it would wait for itself.
 *
 * Suspended: a waiter keeps its place, and reads the list again after the reconnect. A lease ends shortly before the session
 * could expire, by the monotonic clock, unless the client has reconnected.
 *
 * Session lost: a waiter queues again in the next session, at the end. A lease ends at once.
 *
 * Znodes: `<path>/_c_<guid>-__READ__<sequence>` and `…-__WRIT__<sequence>`, ephemeral, with the owner as data, as
 * `InterProcessReadWriteLock` of Apache Curator makes them. The `czxid` is the fencing token. Kazoo takes part with
 * `extra_lock_patterns`: `['__READ__', '__WRIT__']` for its `WriteLock`, and `['__WRIT__']` for its `ReadLock`.
 */
export class ReadWriteLock {
  /** The lock for readers. */
  readonly read: QueuedRight
  /** The lock for writers. */
  readonly write: QueuedRight<WriteLease>

  /** Sends no requests. */
  constructor(zk: ZooKeeper, path: string, options: LockOptions = {}) {
    checkOptions('ReadWriteLock', options, OPTIONS)
    const { owner: data = processName() } = options
    const reading = { what: `the read lock ${path}`, path, name: READ, data, rule: readersTogether }
    const writing = { what: `the write lock ${path}`, path, name: WRITE, data, rule: readersTogether }
    this.read = new QueuedRight(zk, reading, lease => lease)
    this.write = new QueuedRight(zk, writing, (lease, contender) =>
      Object.assign(lease, { downgrade: () => downgrade(zk, reading, lease, contender) }),
    )
  }
}

/**
 * Replaces the writer's znode by a reader's with the same sequence number, so that the reader is ahead of all waiters.
 */
async function downgrade(
  zk: ZooKeeper,
  reading: Queue & { readonly data: Data },
  lease: Lease,
  writer: Contender,
): Promise<Lease> {
  if (!lease.isHeld()) throw lease.signal.reason
  const path = childPath(reading.path, baseName(lease.path).replace(WRITE, READ))
  await writer.releaseWith(async own => {
    try {
      await zk.multi([
        { op: 'create', path, data: reading.data, mode: 'ephemeral' },
        { op: 'delete', path: own },
      ])
    } catch (error) {
      await awaitBriefly(zk, Promise.all([own, path].map(each => guaranteedDelete(zk, each))))
      throw error
    }
  })
  return new Contender(zk, reading).adopt(path, lease.fencingToken)
}
