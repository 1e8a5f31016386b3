import { isTransient, MultiError, type TransactionOp } from '@conclave/client'
import { sleep } from '@conclave/core'
import { ignoring } from '../../base/znodes/ignoring.ts'
import { untilAnswered } from '../../base/znodes/until-answered.ts'
import { inboxNameOf } from '../model/inbox-frame.ts'
import { decodeUsage, encodeUsage, NO_TALLY, NO_USAGE } from '../model/inbox-usage.ts'
import { encodeLines } from '../model/stored-lines.ts'
import { InboxRoom } from './inbox-room.ts'
import type { QueueSource } from './leader-connection.ts'
import type { Batch } from './outbox.ts'
import type { Registration } from './registration.ts'

/** How often `untilRead` looks whether a leader has taken the last frame. */
const POLL_MS = 20

/** The room in the inbox, and the version of the tally that it rests on. */
export interface Measure {
  readonly room: InboxRoom
  readonly version: number
}

/** `forgotten`: the producer's znode is gone. `outdated`: the tally has changed, so nothing was written. */
export type InboxAnswer = 'written' | 'forgotten' | 'outdated'

/** Stores frames on the servers while no leader answers. The next leader takes them from there. */
export class InboxWriter {
  readonly #source: QueueSource
  readonly #signal: AbortSignal
  #lastPath: string | undefined

  constructor(source: QueueSource, signal: AbortSignal) {
    this.#source = source
    this.#signal = signal
  }

  /** Tries until a server answers. */
  async measure(): Promise<Measure> {
    const { zk, layout } = this.#source
    const read = (path: string): Promise<Awaited<ReturnType<typeof zk.getData>> | undefined> =>
      zk.getData(path).catch(ignoring('NO_NODE'))
    // The usage must not be older than the tally, which omits what a usage has covered.
    const [inbox, usage] = await untilAnswered(
      zk,
      () => Promise.all([read(layout.queues.inbox), read(layout.queues.usage)]),
      this.#signal,
    )
    const tally = decodeUsage(inbox?.data, NO_TALLY)
    const room = new InboxRoom(decodeUsage(usage?.data, NO_USAGE), tally, inbox?.stat.numChildren ?? 0)
    return { room, version: inbox?.stat.version ?? 0 }
  }

  /** Resolves when the outcome is certain. Without a `measure`, the tally misses the frame. */
  async write({ frame, lines }: Batch, registration: Registration, measure?: Measure): Promise<InboxAnswer> {
    const { zk, layout } = this.#source
    const { inbox } = layout.queues
    const data = encodeLines(frame, lines)
    const path = `${inbox}/${inboxNameOf(frame, data.length)}`
    const create: TransactionOp[] = [
      // A leader remembers the frames of a producer only while its znode exists.
      { op: 'check', path: layout.queues.producer(frame.producer) },
      { op: 'create', path, data },
    ]
    let count: TransactionOp | undefined = measure && {
      op: 'setData',
      path: inbox,
      data: encodeUsage(measure.room.tally),
      expectedVersion: measure.version,
    }
    const attempt = async (): Promise<InboxAnswer> => {
      if (!registration.hasZnode) return 'forgotten'
      try {
        await zk.multi(count === undefined ? create : [...create, count])
        return 'written'
      } catch (error) {
        // A leader may have taken the frame by the next attempt, so the frame can no longer be given up.
        if (isTransient(error)) count = undefined
        if (!(error instanceof MultiError)) throw error
        if (error.index === 0) return 'forgotten'
        if (error.code === 'NODE_EXISTS') return 'written'
        if (error.code === 'BAD_VERSION') return 'outdated'
        throw error
      }
    }
    const answer = await untilAnswered(zk, attempt, this.#signal)
    if (answer === 'written') this.#lastPath = path
    return answer
  }

  /** Resolves when a leader has removed the last frame of this producer, or when no node runs. */
  async untilRead(signal: AbortSignal | undefined): Promise<void> {
    const { zk, layout, platform } = this.#source
    while (this.#lastPath !== undefined) {
      const [frame, election] = await Promise.all([zk.exists(this.#lastPath), zk.exists(layout.election)])
      if (frame === null || (election?.numChildren ?? 0) === 0) return
      await sleep(platform.clock, POLL_MS, signal)
    }
  }
}
