import { abortAfter, messageOf, orAborted, sleep, type Logger } from '@conclave/core'
import type { ServiceHandler, ServiceSender } from '../../base/link/worker-link.ts'
import type { NodeReport } from '../../base/members/node-report.ts'
import type { ClusterStore } from '../store/cluster-store.ts'
import { probeStore } from '../store/store-probe.ts'
import { StoreMeter } from '../store/store-meter.ts'
import type { SweptValues } from '../store/value-sweep.ts'
import { within } from '../../base/znodes/within.ts'
import { CopyCensus } from './copy-census.ts'
import { CopyKeeper, type CopyKeeperOptions } from './copy-keeper.ts'
import { FolderMarks } from './folder-marks.ts'
import { handOver } from './hand-over.ts'
import { RESTART_MS } from './patience.ts'
import { reclaimFolder } from './reclaim-folder.ts'
import { isQueuedOwner } from './queued-owner.ts'
import { StoreDownloads } from './store-downloads.ts'
import { PUT_MS } from './stored-values.ts'
import { ValueClient, type ValueSource } from './value-client.ts'
import { storeKeyOf, ValueFiles } from './value-files.ts'
import type { ValueKey, ValueHolder, ValueReference } from './value-reference.ts'
import { serveValues, type ServedValues } from './value-server.ts'
import type { ValueStore } from './value-store.ts'
import { clusterFolderOf } from './values-folder.ts'
import { watchedStore } from './watched-store.ts'

/** The timeout of a hand-over, in case the disk of another host hangs. */
const MAX_HAND_OVER_MS = 10 * 60_000
/** How long a node that ends in a hurry waits for the list of its files. */
const LAST_LISTING_MS = 1_000

/** The delay before a drained node is asked again to finish its hand-over. */
const ASK_AGAIN_MS = 5_000

export interface NodeValuesOptions extends ValueSource {
  readonly logger: Logger
  /** Each cluster has a folder of its own in this folder. */
  readonly folder: string
  /** Random bytes, which are the same for all nodes of the cluster. Other users of the host cannot guess the folder. */
  readonly clusterId: Uint8Array
  readonly store?: ClusterStore | undefined
  readonly self: () => ValueHolder
  readonly unusedOwners?: CopyKeeperOptions['unusedOwners']
}

/** The large values of a node: on the disk of its host, with copies on other hosts or in a store. */
export class NodeValues implements SweptValues {
  /** The nodes of a host share this folder. Its name is different for each cluster. */
  readonly folder: string
  readonly store: ValueStore | undefined
  readonly #meter: StoreMeter
  readonly #options: NodeValuesOptions
  readonly #downloads: StoreDownloads
  readonly #files: ValueFiles
  readonly #marks: FolderMarks
  readonly #client: ValueClient
  readonly #keeper: CopyKeeper
  readonly #closing = new AbortController()
  #isLeaving = false

  constructor(options: NodeValuesOptions) {
    const { folder, clusterId, zk, valueStore } = options
    this.#meter = options.store?.meter ?? new StoreMeter(zk.platform.clock)
    const store = valueStore && watchedStore(valueStore, this.#meter)
    this.store = store
    this.folder = clusterFolderOf(folder, clusterId)
    this.#options = options
    this.#downloads = new StoreDownloads(options.zk.platform.clock)
    this.#files = new ValueFiles(zk.platform.disk, this.folder)
    this.#marks = new FolderMarks(options, this.folder)
    // Wait longer for an absent host than other readers do. They can ask again, but a task fails for good without its
    // input.
    this.#client = new ValueClient({ ...options, valueStore: store }, RESTART_MS)
    this.#keeper = new CopyKeeper({
      ...options,
      store,
      files: this.#files,
      marks: this.#marks,
      client: this.#client,
    })
  }

  /** Absent while the node has no store of either kind. */
  report(): NodeReport['store'] {
    const report = this.#meter.report()
    return (this.store ?? report.location ?? report.trouble) === undefined ? undefined : report
  }

  async unusedOwners(owners: readonly string[]): Promise<readonly string[]> {
    return (await this.#options.unusedOwners?.(owners)) ?? []
  }

  async takeBack(owner: string, value: AsyncIterable<Uint8Array>): Promise<void> {
    const { places } = await this.#shareOnDisks(owner, await this.#files.write(owner, value))
    if (this.#options.peerCopies !== undefined && places.length < 2)
      throw new Error('a large value stays in the store until a second hub can keep it')
  }

  /** Begins to remove the values of old jobs, and to replace lost copies. */
  start(): void {
    const { zk, layout, peerCopies } = this.#options
    this.#keeper.start()
    if (peerCopies === undefined) return
    const census = new CopyCensus({
      zk,
      layout,
      peerCopies,
      client: this.#client,
      unusedOwners: owners => this.unusedOwners(owners),
      readTail: value => this.#files.readTail(value),
      onSingles: names => this.#keeper.doubt(names),
    })
    // It ends only with this node.
    census.run(this.#closing.signal).catch(() => {})
  }

  /**
   * Accepts no more copies, and hands over the values of this host: at once, and again after the last task. Never rejects.
   */
  async leave(tasksEnded: Promise<unknown>, signal: AbortSignal): Promise<void> {
    this.#isLeaving = true
    this.#keeper.close()
    await this.#handOver(signal)
    await tasksEnded
    const reason = await this.#handOver(signal)
    if (reason !== undefined && (await this.#mayHaveValues()))
      this.#options.logger.log('warn', 'large values stay on this host', { reason })
    await orAborted(this.#marks.end(), signal).catch(() => {})
  }

  /**
   * Asks the nodes with this id or machine name to hand over their values. Resolves when each has done so or has left.
   * Rejects only when the signal aborts.
   */
  async awaitHandOver(name: string, signal: AbortSignal): Promise<void> {
    const { zk, logger } = this.#options
    for (;;) {
      const reason = await orAborted(this.#askToHandOver(name).catch(messageOf), signal)
      if (reason === undefined) return
      logger.log('warn', 'the drain waits for large values', { name, reason })
      await sleep(zk.platform.clock, ASK_AGAIN_MS, signal)
    }
  }

  /** Call this when the servers have lost or replaced the cluster. */
  reclaimFolder(): void {
    reclaimFolder(this.#options, this.#files, this.#closing.signal).catch((error: unknown) => {
      // This fails while the cluster's root is missing. The failure of the next term causes another attempt.
      this.#options.logger.log('debug', 'the folder of large values is not reclaimed', {
        reason: messageOf(error),
      })
    })
  }

  close(): void {
    this.#closing.abort()
    this.#keeper.close()
  }

  /** Lets another process read and write values here. */
  accept(send: ServiceSender): ServiceHandler {
    const values: ServedValues = {
      files: this.#files,
      read: (...chunk) => this.#read(...chunk),
      onWritten: () => this.#marks.touch(),
      findStore: async place => {
        const store = this.#options.store!
        await store.request(PUT_MS, undefined, async limit => store.at(place).check(limit))
      },
      probeStore: (place, probe) => probeStore(this.#options.store!, place, probe),
      keepInStore: async (jobId, hash) => {
        if (this.store !== undefined)
          await this.#client.copy(jobId, () => this.#files.chunks(jobId, hash), { copies: 1 })
      },
      isLeaving: () => this.#isLeaving,
      handOver: () => this.#handOver(this.#closing.signal),
    }
    return serveValues(values, send)
  }

  /** Copies a value of this host to the store, or to another host if there is one. Returns the reference to all copies. */
  share(jobId: string, key: ValueKey): Promise<ValueReference> {
    const chunks = (): AsyncIterable<Uint8Array> => this.#files.chunks(jobId, key.hash)
    return this.#client.keep(jobId, chunks, () => this.#shareOnDisks(jobId, key))
  }

  async #shareOnDisks(jobId: string, key: ValueKey): Promise<ValueReference> {
    this.#marks.touch()
    const reference = await this.#copy(jobId, key)
    // Only values of queues get a copy on the servers. Results of jobs can have gigabytes, and no later task depends on them.
    if (isQueuedOwner(jobId))
      await this.#client.tryToProtect(jobId, reference, this.#files.chunks(jobId, key.hash))
    return reference
  }

  async #copy(jobId: string, key: ValueKey): Promise<ValueReference> {
    const self = this.#options.self()
    const chunks = (): AsyncIterable<Uint8Array> => this.#files.chunks(jobId, key.hash)
    // A node without a port needs copies on other nodes, because nobody can fetch the value from it.
    if (self.port === 0) {
      const copies = await this.#client.copy(jobId, chunks, { copies: 2 })
      if (copies === undefined)
        throw new Error('no node can keep the large value, and this worker has no port')
      return copies
    }
    const copy = await this.#client.copy(jobId, chunks, { copies: 1, except: [self] })
    if (this.#options.valueStore !== undefined) return { ...key, places: [] }
    return { ...key, places: [self, ...(copy?.places ?? [])] }
  }

  /** Makes sure that this host has the value. Throws `ValueLostError`, and for a queue `RetryLaterError`. */
  async obtain(jobId: string, reference: ValueReference): Promise<void> {
    if (await this.#isIntact(jobId, reference.hash)) return
    const download = (onStoreDown?: (reason: string) => void): Promise<unknown> =>
      this.#files.write(jobId, this.#client.read(jobId, reference, this.#closing.signal, onStoreDown))
    const mayPostpone = isQueuedOwner(jobId) && reference.places.length === 0 && this.store === undefined
    await (mayPostpone
      ? this.#downloads.run(`${jobId}.${reference.hash}`, reference.bytes, download)
      : download())
  }

  async #isIntact(jobId: string, hash: string): Promise<boolean> {
    const state = await this.#files.check(jobId, hash)
    if (state === 'damaged')
      this.#options.logger.log('error', 'a large value on this host is damaged', {
        owner: jobId,
        hash,
        folder: this.folder,
      })
    return state === 'intact'
  }

  /** Returns the reason if a node has not finished. */
  async #askToHandOver(name: string): Promise<string | undefined> {
    for (const { names, place } of await this.#client.nodes()) {
      if (!names.includes(name)) continue
      const reply = await this.#client.requestHandOver(place)
      if (reply === undefined) return `node ${place.nodeId} cannot be reached`
      if (reply.type === 'stranded') return reply.reason
    }
    return undefined
  }

  /** Returns the reason if some values have found no other host. */
  async #handOver(signal: AbortSignal): Promise<string | undefined> {
    const { zk, layout, valueStore, storedValues, self } = this.#options
    if (valueStore !== undefined) return undefined
    try {
      const onDisks = storedValues?.onlyOnDisks(this.#files, { uploads: false }) ?? this.#files.names()
      const names = await orAborted(onDisks, signal)
      const options = { zk, layout, files: this.#files, client: this.#client, self: self() }
      const limits = { timeoutMs: MAX_HAND_OVER_MS, signal }
      const { length } = await within(zk.platform.clock, 'the hand-over', limits, limit =>
        handOver({ ...options, signal: limit }, names),
      )
      return length === 0
        ? undefined
        : `no other host has taken ${length} of the large values in ${this.folder}`
    } catch (error) {
      return messageOf(error)
    }
  }

  #mayHaveValues(): Promise<boolean> {
    const limit = abortAfter(this.#options.zk.platform.clock, LAST_LISTING_MS)
    return orAborted(this.#files.names(), limit).then(
      names => names.length > 0,
      () => true,
    )
  }

  /** Gets the value from a store if necessary. So processes that cannot reach the store can read all values. */
  async #read(jobId: string, hash: string, offset: number): Promise<Buffer | string | undefined> {
    const isUsable = offset > 0 || (await this.#isIntact(jobId, hash))
    const chunk = isUsable ? await this.#files.read(jobId, hash, offset) : undefined
    if (chunk !== undefined) return chunk
    const own = await this.store?.get(storeKeyOf(jobId, hash))
    const stored =
      own === undefined ? await this.#options.storedValues?.stream(jobId, { hash }) : { parts: [own] }
    if (stored?.parts === undefined) return stored?.trouble
    await this.#files.write(jobId, stored.parts)
    return this.#files.read(jobId, hash, offset)
  }
}
