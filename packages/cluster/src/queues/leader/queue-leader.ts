// The I/O of the queues. `QueueLeader` loads the ledger (`records/`), and starts a `QueueService`, which
// performs the machine's effects. Frames and requests arrive through `ProducerLinks` and the `InboxReader`.
// `cold/` and `outcomes/` use the store, `admin/` answers searches, and `repair/` handles damage.

import { setMaxListeners } from 'node:events'
import type { Watcher } from '@conclave/client'
import { deferred, messageOf, NewerFormatError, type Endpoint } from '@conclave/core'
import { baseName, parentPath } from '@conclave/protocol'
import { objectAt } from '../../storage/store/object-names.ts'
import { TermStore, type TermStoreOptions } from '../../storage/store/term-store.ts'
import { applyFenced } from '../../base/znodes/apply-fenced.ts'
import { isZnodeOf, type Damage } from '../../base/znodes/damage.ts'
import type { Duty } from '../../base/znodes/duty.ts'
import { ignoring } from '../../base/znodes/ignoring.ts'
import type { Begun } from '../../base/znodes/segment.ts'
import { untilAnswered } from '../../base/znodes/until-answered.ts'
import { parseTaskId, type Ticket } from '../../base/tasks/task-id.ts'
import type { FoldLimits } from '../machine/queue-machine.ts'
import { foldLedger } from '../ledger/fold.ts'
import { encodeLeaderAddress } from '../model/leader-address.ts'
import { CAPACITY } from '../model/limits.ts'
import type { StoredQueues } from './records/ledger-loader.ts'
import { checkInbox } from './records/missing-frames.ts'
import { namedObjects } from './repair/named-objects.ts'
import { ObjectCensus } from './repair/object-census.ts'
import { pauseAll } from './pause-all.ts'
import { QueueRepair } from './repair/queue-repair.ts'
import { QueueService, type QueueDispatch } from './queue-service.ts'
import { LedgerWriter } from './records/ledger-writer.ts'
import { RecordReader } from './records/record-reader.ts'

export interface QueueLeaderOptions extends TermStoreOptions {
  readonly dispatch: QueueDispatch
  /** Where producers reach this node. */
  readonly advertised: Endpoint
  /** See `LogPosition`. */
  readonly firstTicket: number
  readonly foldLimits?: FoldLimits | undefined
}

/** Loads the queues once the first producer has created their znodes, and then serves them. */
export class QueueLeader implements Duty {
  readonly #options: QueueLeaderOptions
  readonly #closing = new AbortController()
  readonly #onCreated: Watcher = () => void this.start().catch(this.#options.onFailure)
  readonly #repair: QueueRepair
  readonly #objects: TermStore
  #service: QueueService | undefined
  #isLoading = false
  /** The znode of the log, as this term's first write has left it. Each term writes it once. */
  #log: { readonly czxid: bigint; readonly version: number } | undefined
  /** Resolves when the term serves the queues, or knows that it does not. */
  readonly #started = deferred()
  /** The parents of the jobs that were found before the queues were loaded, by the id of the job. */
  readonly #parents = new Map<string, string>()

  constructor(options: QueueLeaderOptions) {
    this.#options = options
    // Each part of the service listens, and so does each read for a new producer.
    setMaxListeners(0, this.#closing.signal)
    this.#objects = new TermStore(options, () => this.#forgetStore())
    this.#repair = new QueueRepair(options, this.#closing.signal, paths => this.#setAside(paths))
  }

  /** Absent while the cluster has no queues, and while they load. */
  get service(): QueueService | undefined {
    return this.#closing.signal.aborted ? undefined : this.#service
  }

  /** Names this term among those that have served the queues, in any release. With `-1`, it names the term before. */
  termNumber(offset: 0 | -1 = 0): string | undefined {
    return this.#log && `${this.#log.czxid}.${this.#log.version + offset}`
  }

  /** The queues whose settings have a lease. */
  leases(): [queue: string, leaseMs: number][] {
    const leases: [string, number][] = []
    for (const { name, settings } of this.#service?.ledger.catalogue.queues.values() ?? [])
      if (settings.leaseMs !== undefined) leases.push([name, settings.leaseMs])
    return leases
  }

  /** Resolves when the dispatcher knows all stored tasks. */
  async start(): Promise<void> {
    const { zk, layout, logger } = this.#options
    const { signal } = this.#closing
    const { root } = layout.queues
    // Jobs keep their large values in the store, too.
    void this.#objects.start()
    try {
      const stat = await untilAnswered(zk, () => zk.exists(root, { watch: this.#onCreated }), signal)
      if (stat === null || this.#isLoading) return
      this.#isLoading = true
      zk.forgetWatcher(root, this.#onCreated)
      const { damage, listedPages } = await this.#serve()
      void this.#repair.announce(damage, listedPages)
      this.#repair.start()
    } catch (error) {
      if (signal.aborted) return
      // Jobs go on, and the stored tasks stay as they are.
      if (!(error instanceof NewerFormatError)) throw error
      logger.log('error', 'this leader cannot serve the queues', { reason: messageOf(error) })
    } finally {
      this.#started.resolve()
    }
  }

  inputsOf(tickets: readonly Ticket[]): readonly string[] | Promise<readonly string[]> {
    return this.#service!.inputsOf(tickets)
  }

  keepBegun(backlogId: string, begun: Begun): Promise<void> {
    return this.#service!.keepBegun(backlogId, begun)
  }

  /** Removes the job once this task has ended. */
  adoptJob(jobId: string, parentId: string): void {
    if (this.#service === undefined) return void this.#parents.set(jobId, parentId)
    const id = parseTaskId(parentId)
    if (id !== undefined) this.#service.machine.adoptJob(id, jobId)
    this.#service.flushSoon()
  }

  close(): void {
    this.#closing.abort()
    this.#objects.close()
    this.#options.zk.forgetWatcher(this.#options.layout.queues.root, this.#onCreated)
  }

  /** Loads the queues, and serves them unless nobody can tell which queues a lost record has changed. */
  async #serve(): Promise<{ readonly damage: readonly Damage[]; readonly listedPages: readonly number[] }> {
    const { zk, layout, lease, platform, dispatch, foldLimits, nodeId, advertised, logger } = this.#options
    const { signal } = this.#closing
    const { log, keeper } = layout.queues
    // This write syncs the session's server with earlier leaders. Its time sets the clock of the queues.
    // The load reports a missing log.
    await applyFenced(zk, lease.check, [{ op: 'setData', path: log, data: null }]).catch(ignoring('NO_NODE'))
    const writtenAtMs = platform.clock.nowMs()
    const store = new LedgerWriter(this.#options)
    const [written, mustPause, loaded, inbox, hasOldDamage] = await Promise.all([
      store.read(log),
      store.read(layout.queues.pauseAll),
      store.load({ firstTicket: this.#options.firstTicket }),
      checkInbox(new RecordReader(zk, layout.queues, signal)),
      this.#repair.hasDamagedZnode(),
      this.#repair.restoreFolders(false),
      this.#objects.start(),
    ])
    signal.throwIfAborted()
    const damage = [...loaded.damage, ...inbox.damage]
    const cause = loaded.damage.find(({ stops }) => stops === 'all')
    if (cause !== undefined) {
      logger.log('error', 'this leader cannot serve the queues', { reason: `${cause.path} ${cause.problem}` })
      return { ...loaded, damage }
    }
    if (loaded.damage.some(({ needsFold }) => needsFold)) {
      // The report must come first, because the fold removes the damage.
      await this.#repair.announce(damage, loaded.listedPages)
      signal.throwIfAborted()
      await this.#repair.restoreFolders(true)
      await this.#foldSalvaged(store, loaded)
      return this.#serve()
    }
    // A damaged record may name further objects.
    if (loaded.damage.length === 0 && !hasOldDamage) void this.#sweep(loaded.ledger)
    this.#log = written!.stat
    const offsetMs = written!.stat.mtime - writtenAtMs
    const census = new ObjectCensus({
      ledger: loaded.ledger,
      objects: this.#objects,
      repair: this.#repair,
      clock: platform.clock,
      signal,
    })
    census.run().catch((error: unknown) => signal.aborted || this.#options.onFailure(error))
    this.#service = new QueueService({
      term: this.#options,
      store,
      objects: this.#objects,
      dispatch,
      ledger: loaded.ledger,
      onDamage: damage => (this.#repair.report(damage), census.suspect(damage.path)),
      onReleased: path => this.#repair.withdraw(path),
      position: { ...loaded.position, firstTicket: this.#options.firstTicket },
      offsetMs,
      inboxSerial: inbox.serial,
      foldLimits,
      signal,
    })
    await this.#service.start()
    if (mustPause !== undefined)
      await pauseAll(this.#options, this.#service, {
        ledger: loaded.ledger,
        producer: this.#options.firstTicket,
      })
    for (const [jobId, parentId] of this.#parents) this.adoptJob(jobId, parentId)
    this.#parents.clear()
    const data = encodeLeaderAddress({ nodeId, endpoint: advertised })
    applyFenced(zk, lease.check, [{ op: 'setData', path: keeper, data }]).catch(this.#options.onFailure)
    return { ...loaded, damage }
  }

  /** It may have to read the store, so the term does not wait for it. */
  async #sweep(ledger: StoredQueues['ledger']): Promise<void> {
    try {
      const { names, isComplete } = await namedObjects(ledger, name => this.#objects.read(name))
      if (isComplete) this.#objects.sweep(names)
    } catch (error) {
      if (!this.#closing.signal.aborted) this.#options.onFailure(error)
    }
  }

  /** Forces a fold, so that no stored record names an object any more. */
  async #forgetStore(): Promise<void> {
    await this.#started.promise
    await this.service?.rewrite(new Set())
  }

  /** Resolves to the paths of the objects that the store has, or may have. */
  async #setAside(paths: readonly string[]): Promise<ReadonlySet<string>> {
    const [intact, lost] = [new Set<string>(), new Set<string>()]
    const objects: string[] = []
    for (const path of new Set(paths)) {
      const name = isZnodeOf(this.#options.layout, path) ? undefined : objectAt(path)
      if (name === undefined) continue
      const unreadable = deferred()
      const found = await Promise.race([this.#objects.read(name, unreadable.resolve), unreadable.promise])
      if (found === undefined) {
        intact.add(path)
        continue
      }
      // The command may see the store at another path.
      objects.push(this.#objects.describe(name))
      if ('problem' in found) lost.add(objects.at(-1)!)
      else intact.add(path)
    }
    this.#service?.repairShelves(lost)
    if (objects.length > 0) await this.#service?.dropOutcomes(objects)
    await this.#rewrite(paths)
    return intact
  }

  async #rewrite(paths: readonly string[]): Promise<void> {
    const { layout } = this.#options
    await this.#repair.restoreFolders(true)
    if (this.#service !== undefined) {
      const pages = paths.filter(path => parentPath(path) === layout.queues.pages)
      return this.#service.rewrite(new Set(pages.map(path => Number(baseName(path)))))
    }
    const store = new LedgerWriter(this.#options)
    await this.#foldSalvaged(store, await store.load({ firstTicket: this.#options.firstTicket }))
    await this.#serve()
  }

  /** Makes a loss final, and pauses the affected queues. Call this first: a commit would follow a gap. */
  async #foldSalvaged(store: LedgerWriter, { ledger, position, damage }: StoredQueues): Promise<void> {
    for (const name of damage.flatMap(({ stops }) => (stops === 'all' ? [] : stops))) {
      const queue = ledger.catalogue.queue(name)
      queue.configure({ ...queue.stored, isPaused: true })
    }
    // The present manifest may have the generation of `position`, and its parts are named after it.
    await store.writeFold(
      foldLedger(ledger, position.generation + 1, this.#options.foldLimits?.capacity ?? CAPACITY),
    )
  }
}
