import type { Watcher } from '@conclave/client'
import { messageOf, NewerFormatError, sleep } from '@conclave/core'
import { CHANGED } from '../../base/znodes/damage.ts'
import type { Term } from '../../base/znodes/duty.ts'
import { ignoring } from '../../base/znodes/ignoring.ts'
import { coalesced } from '../../base/znodes/in-parallel.ts'
import { untilAnswered } from '../../base/znodes/until-answered.ts'
import { CorruptQueueError } from '../model/errors.ts'
import { decodeFrame, parseInboxName, type InboxFrame } from '../model/inbox-frame.ts'
import { decodeUsage, NO_TALLY } from '../model/inbox-usage.ts'
import type { Frame } from '../model/messages.ts'
import { LOST } from '../model/lost.ts'
import type { LedgerWriter } from './records/ledger-writer.ts'
import type { ServiceContext } from './records/service-context.ts'
import type { UsagePublisher } from './usage-publisher.ts'

/** How often the leader looks whether the servers have caught up, or the queues have room again. */
const POLL_MS = 100
/** A producer is forgotten when two sweeps miss its znode. Until then, it can repeat its last frame. */
const SWEEP_MS = 30_000

export interface InboxReaderOptions extends ServiceContext {
  readonly term: Term
  readonly store: LedgerWriter
  readonly usage: UsagePublisher
  /** Converts a time of the servers into a time of the queues. */
  readonly toQueueTime: (serverMs: number) => number
  /** Resolves when the changes so far are durable, and the workers have applied them. */
  readonly applied: () => Promise<void>
}

/**
 * Moves frames from the inbox into the ledger, and forgets the producers that are gone. Those frames are
 * already acknowledged. So the first task of a term, timers and other producers must wait for `read`.
 */
export class InboxReader {
  readonly #options: InboxReaderOptions
  readonly #onChange: Watcher = () => void this.catchUp()
  /** The names of the znodes that are no frames. */
  readonly #foreign = new Set<string>()
  /** The producer of each frame that is in the ledger and still in the inbox, by its name. */
  readonly #taken = new Map<string, number>()
  /** The frames that are deleted, but that a listing in flight may still show. */
  #deleted: string[] = []
  #hasNewerFrames = false
  #catchingUp: Promise<void> | undefined
  #removing: Promise<void> = Promise.resolve()

  constructor(options: InboxReaderOptions) {
    this.#options = options
    const { zk, layout } = options.term
    options.signal.addEventListener('abort', () => zk.forgetWatcher(layout.queues.inbox, this.#onChange))
  }

  /** Present while the inbox may have frames that are not in the ledger. */
  get catchingUp(): Promise<void> | undefined {
    return this.#catchingUp
  }

  /** Reads the inbox, and again after each change. */
  catchUp(): Promise<void> {
    const reading = this.read()
    this.#catchingUp = reading
    reading.then(() => {
      if (this.#catchingUp === reading) this.#catchingUp = undefined
    }, this.#options.term.onFailure)
    return reading
  }

  /** Resolves when each frame that was in the inbox at this call is in the ledger. */
  readonly read: () => Promise<void> = coalesced(() => this.#read())

  /** Whether frames stay in the inbox that only a newer leader can read. */
  get hasNewerFrames(): boolean {
    return this.#hasNewerFrames
  }

  /** Whether the producer's session is alive. */
  async isRegistered(producer: number): Promise<boolean> {
    const { zk, layout } = this.#options.term
    return (await this.#fresh(() => zk.exists(layout.queues.producer(producer)))) !== null
  }

  /** Whether this session has registered the producer of the frame, with a block that contains its ids. */
  async isOwnedBy(sessionId: string, { producer, firstId, items }: Frame): Promise<boolean> {
    const { zk, layout } = this.#options.term
    const znode = await this.#fresh(() =>
      zk.getData(layout.queues.producer(producer)).catch(ignoring('NO_NODE')),
    )
    if (znode === undefined || String(znode.stat.ephemeralOwner) !== sessionId) return false
    return firstId >= producer && firstId + items.length <= producer + Number(znode.data?.toString())
  }

  /** Returns the names of the znodes of all producers, and of their uploads. */
  async registered(): Promise<readonly string[]> {
    const { zk, layout } = this.#options.term
    return (await this.#fresh(() => zk.getChildren(layout.queues.producers))).children
  }

  /** Rejects when the term ends. */
  async sweepProducers(): Promise<never> {
    const { term, machine, signal } = this.#options
    const { platform } = term
    let missing: number[] = []
    for (;;) {
      await sleep(platform.clock, SWEEP_MS, signal)
      const known = [...machine.producers.keys()]
      if (known.length === 0) continue
      const alive = new Set(await this.registered())
      // Read the inbox first. Once a producer is forgotten, its repeated frames would be applied again.
      await this.read()
      const inInbox = new Set(this.#taken.values())
      for (const producer of missing) if (!inInbox.has(producer)) machine.producers.delete(producer)
      missing = known.filter(producer => !alive.has(String(producer)))
    }
  }

  async #read(): Promise<void> {
    const { term, store, machine, usage, toQueueTime, flush, signal } = this.#options
    const { zk, layout, platform } = term
    const { inbox } = layout.queues
    for (const name of this.#deleted.splice(0)) this.#taken.delete(name)
    // The listing comes second, so it has every frame of this tally.
    const [tally, { children }] = await this.#fresh(() =>
      Promise.all([zk.getData(inbox), zk.getChildren(inbox, { watch: this.#onChange })]),
    )
    const names = children.filter(
      name => !this.#taken.has(name) && !this.#foreign.has(name) && parseInboxName(name) !== undefined,
    )
    const znodes = await Promise.all(
      names.map(async name => ({ name, ...(await store.read(`${inbox}/${name}`)) })),
    )
    const taken: string[] = []
    for (const { name, data, stat } of znodes.sort((a, b) =>
      Number((a.stat?.czxid ?? 0n) - (b.stat?.czxid ?? 0n)),
    )) {
      // The usage must cover a frame before the frame is deleted, and this tally is older.
      if (stat !== undefined && stat.czxid > tally.stat.pzxid) {
        void this.catchUp()
        break
      }
      const frame = stat && this.#decode(name, data ?? null)
      if (frame === undefined) continue
      while (machine.isBehind) {
        flush()
        await sleep(platform.clock, POLL_MS, signal)
      }
      this.#apply(frame.header, frame.lines, toQueueTime(frame.header.atMs ?? stat!.ctime))
      this.#taken.set(name, frame.header.producer)
      taken.push(name)
    }
    const { serial } = decodeUsage(tally.data, NO_TALLY)
    if (taken.length === 0 && serial <= usage.serial) return
    usage.serial = Math.max(usage.serial, serial)
    flush()
    this.#removing = this.#removing.then(() => this.#remove(taken)).catch(term.onFailure)
  }

  #apply(frame: Frame, lines: readonly string[], atMs: number): void {
    const { term, machine } = this.#options
    for (const status of machine.addFromInbox(frame, lines, atMs))
      if (status[1] === 'refused')
        term.logger.log('warn', 'a command from the inbox is refused', { reason: status[2] })
  }

  /** Deleting a frame tells its producer that a pause is in effect, so the workers must apply it first. */
  async #remove(names: readonly string[]): Promise<void> {
    const { term, store, machine, applied, signal } = this.#options
    await applied()
    // Producers of earlier releases do not read the usage. Only a full inbox stops them.
    while (!machine.hasReserve) await sleep(term.platform.clock, POLL_MS, signal)
    await store.remove(names.map(name => `${term.layout.queues.inbox}/${name}`))
    this.#deleted.push(...names)
  }

  #decode(name: string, data: Buffer | null): { header: InboxFrame; lines: string[] } | undefined {
    const { layout, logger } = this.#options.term
    const path = `${layout.queues.inbox}/${name}`
    try {
      return decodeFrame(data, path)
    } catch (error) {
      if (!(error instanceof CorruptQueueError || error instanceof NewerFormatError)) throw error
      this.#foreign.add(name)
      this.#hasNewerFrames ||= error instanceof NewerFormatError
      logger.log('error', 'tasks stay in the inbox', { reason: messageOf(error) })
      if (error instanceof CorruptQueueError)
        this.#options.onDamage?.({ path, problem: CHANGED, ...LOST.inbox })
      return undefined
    }
  }

  /** The producer may have written through another server, which can be ahead of this one. */
  #fresh<T>(read: () => Promise<T>): Promise<T> {
    const { term, signal } = this.#options
    signal.throwIfAborted()
    return untilAnswered(
      term.zk,
      async () => (await Promise.all([term.zk.sync(term.layout.queues.root), read()]))[1],
      signal,
    )
  }
}
