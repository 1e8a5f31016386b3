import type { ZooKeeper } from '@conclave/client'
import { ConclaveError, formatEndpoint, shuffle, sleep, UsageError } from '@conclave/core'
import { LinkError } from '../../base/link/link.ts'
import type { Probe } from '../store/store-probe.ts'
import type { StoreLocation } from '../store/store-setting.ts'
import type { ClusterNetwork } from '../../base/secret/cluster-network.ts'
import type { ClusterLayout, ClusterZnodes } from '../../base/znodes/layout.ts'
import { hedgeWrites, type HedgedWrite } from './hedged-writes.ts'
import { Patience, REPLACEMENT_MS } from './patience.ts'
import { PEER_COUNT, type PeerCopies } from './peer-copies.ts'
import { isQueuedOwner } from './queued-owner.ts'
import { MAX_SERVER_COPY_BYTES, ServerCopies } from './server-copies.ts'
import { STALL_MS } from './slow-nodes.ts'
import { concat, hashOf, type Chunks, type StoredValue, type StoredValues } from './stored-values.ts'
import { storeKeyOf } from './value-files.ts'
import { GIVE_UP, listValues, ValueLink, type StallWatch } from './value-link.ts'
import { findingOf, type StoreFinding, type ValueReply } from './value-messages.ts'
import { listHubs, listNodes, type ValueNode } from './value-nodes.ts'
import type { ValueKey, ValueHolder, ValueReference } from './value-reference.ts'
import { decodeValue } from '../../base/tasks/value-encoding.ts'
import type { ValueStore } from './value-store.ts'

/** Keeps a request near 100 KB, because a name has about 100 bytes. */
const NAMES_PER_REQUEST = 1_000

const LOOK_AGAIN_MS = 1_000
const MAX_NAMED_NODES = 3

/** No copy of a large value is available any more. */
export class ValueLostError extends ConclaveError {
  override readonly name = 'ValueLostError'
  /** `silent` are the hosts of the cluster that could not be asked. `problem` names the object in the cluster's store. */
  constructor(
    jobId: string,
    { bytes, places }: ValueReference,
    silent: readonly string[] = [],
    problem?: string,
  ) {
    const nodes = places.map(({ nodeId, host }) => `${nodeId} (${host})`).join(' and ')
    const unknown =
      silent.length === 0 ? '' : `, unless it is on ${silent.join(' or ')}, which cannot be reached`
    const reason =
      places.length === 0
        ? problem === undefined
          ? 'it is neither in the value store of this process nor on a node'
          : `${problem}, and no node has the value`
        : `it was on ${nodes}, and no node has it now${unknown}`
    const owner = isQueuedOwner(jobId) ? 'a queued task' : `job ${jobId}`
    super(`a value of ${owner} with ${bytes} bytes is lost: ${reason}`, { code: 'VALUE_LOST' })
  }
}

export interface ValueSource extends ClusterZnodes {
  readonly network: ClusterNetwork
  /** If set, values go to this store instead of the cluster's store or other hosts. */
  readonly valueStore?: ValueStore | undefined
  readonly storedValues?: StoredValues | undefined
  /** Present on each of three hubs that run their own servers. */
  readonly peerCopies?: PeerCopies | undefined
  /** Whether the process only passes values on. `read` then streams values from the store, and does not buffer them. */
  readonly isRelay?: boolean | undefined
  /** `parse` refuses larger values. Only a hub has such a limit. */
  readonly maxParsedBytes?: number | undefined
}

interface CopyOptions {
  readonly copies: number
  readonly except?: readonly ValueHolder[] | undefined
  /** The store has the value, so the nodes need not put it there. */
  readonly isStored?: boolean
}

/** Reads and writes large values, in the store if there is one, and on the nodes of a cluster. */
export class ValueClient {
  readonly serverCopies: ServerCopies
  /** The nodes that have refused a request, or could not be reached, with the reasons. */
  readonly #failures = new Map<string, string>()
  readonly #zk: ZooKeeper
  readonly #layout: ClusterLayout
  readonly #network: ClusterNetwork
  readonly #store: ValueStore | undefined
  readonly #storedValues: StoredValues | undefined
  readonly #peerCopies: PeerCopies | undefined
  readonly #isRelay: boolean
  readonly #maxParsedBytes: number
  readonly #patience: Patience
  /** The last list of nodes. It spares readers the timeouts of hosts that are long gone. */
  #nodes: readonly ValueNode[] | undefined

  /** `awayMs` is how long reads wait for a host that has left the cluster. */
  constructor(
    {
      zk,
      layout,
      network,
      valueStore,
      storedValues,
      peerCopies,
      isRelay,
      maxParsedBytes = Infinity,
    }: ValueSource,
    awayMs = REPLACEMENT_MS,
  ) {
    this.#patience = new Patience(awayMs)
    this.serverCopies = new ServerCopies({ zk, layout })
    this.#zk = zk
    this.#layout = layout
    this.#network = network
    this.#store = valueStore
    this.#storedValues = storedValues
    this.#peerCopies = peerCopies
    this.#maxParsedBytes = maxParsedBytes
    this.#isRelay = isRelay === true
  }

  /** Reads and parses a value. Throws `ValueLostError`. */
  async parse(jobId: string, reference: ValueReference, signal?: AbortSignal): Promise<unknown> {
    if (reference.bytes > this.#maxParsedBytes)
      throw new UsageError(
        `a value of ${reference.bytes} bytes is too large for the hub's dashboard and HTTP API: read it in a program`,
      )
    return decodeValue((await concat(this.read(jobId, reference, signal))).toString())
  }

  /**
   * Yields the bytes of a value. If a node dies meanwhile, continues with another one. Throws `ValueLostError` if no host has the
   * value, or if a host that has it is away for too long. Waits for as long as the cluster's store is down, unless `onStoreDown` throws.
   * Storeless hubs wait in the same way for an absent hub.
   */
  async *read(
    jobId: string,
    reference: ValueReference,
    signal?: AbortSignal,
    onStoreDown?: (reason: string) => void,
  ): AsyncGenerator<Uint8Array> {
    const stored = await this.#store?.get(storeKeyOf(jobId, reference.hash))
    if (stored !== undefined) return yield stored
    const { clock } = this.#zk.platform
    const startMs = clock.nowMs()
    let wasEmpty = false
    let offset = 0
    let stallMs = STALL_MS
    const askStore = async (): Promise<StoredValue> =>
      (await this.#storedValues?.[this.#isRelay ? 'stream' : 'get'](jobId, reference, signal)) ?? {}
    for (;;) {
      const first = reference.places.length === 0 ? await askStore() : undefined
      if (first?.parts !== undefined) return yield* after(offset, first.parts)
      const hostsWithout = new Set<string>()
      const nodesWithout = new Set<string>()
      const answers = new Set<ValueReply['type']>()
      let hasStalled = false
      const moveOn = (link: ValueLink): void => {
        hasStalled = true
        link.abandon()
      }
      for await (const place of this.#placesOf(reference)) {
        try {
          // Without places, the node may have to download the value from the store first.
          const slowNodes = reference.places.length === 0 ? undefined : this.#peerCopies?.slowNodes
          await using link = await this.#open(place, slowNodes?.watch(place, moveOn, stallMs))
          this.#patience.answered(place.host)
          while (offset < reference.bytes) {
            const { reply, lines } = await link.request({ type: 'read', jobId, hash: reference.hash, offset })
            const chunk = Buffer.from(lines[0] ?? '', 'base64')
            answers.add(reply.type)
            if (reply.type === 'missing') nodesWithout.add(place.nodeId)
            if (reply.type !== 'chunk' || chunk.length === 0) break
            offset += chunk.length
            yield chunk
          }
          hostsWithout.add(place.host)
        } catch (error) {
          if (!(error instanceof LinkError)) throw error
        }
        if (offset === reference.bytes) return
      }
      const copy = await this.serverCopies.read(jobId, reference, signal)
      if (copy !== undefined) return yield copy.subarray(offset)
      // Ask the store even for a value that was written to disks, because the nodes upload those values later.
      const { parts, problem, trouble } = first ?? (await askStore())
      if (parts !== undefined) return yield* after(offset, parts)
      // A slow node may have the value. It checks the whole file before the first chunk, which can take long.
      if (hasStalled) stallMs *= 2
      // If a node says that the store lacks the value, believe it: this process may never reach the store.
      const isStoreDown = trouble !== undefined && (answers.has('storeDown') || !answers.has('missing'))
      if (isStoreDown || (nodesWithout.size < PEER_COUNT && (await this.#peerCopies?.isStoreless(signal)))) {
        onStoreDown?.(trouble ?? 'a large value may be on a hub that is down, or that cannot read it')
        await sleep(clock, LOOK_AGAIN_MS, signal)
        continue
      }
      signal?.throwIfAborted()
      if (hasStalled) continue
      if (reference.places.length === 0) throw new ValueLostError(jobId, reference, [], problem)
      const unanswered = (places: readonly ValueHolder[]): readonly string[] =>
        [...new Set(places.map(({ host }) => host))].filter(host => !hostsWithout.has(host))
      const members = this.#nodes!.map(({ place }) => place)
      wasEmpty ||= members.length === 0
      const nowMs = clock.nowMs()
      const search = {
        away: unanswered(reference.places),
        silent: unanswered(members),
        wasEmpty,
        waitedMs: nowMs - startMs,
      }
      if (this.#patience.isOver(search, nowMs)) throw new ValueLostError(jobId, reference, search.silent)
      await sleep(clock, LOOK_AGAIN_MS, signal)
    }
  }

  /**
   * Puts a value into the cluster's store. Calls `elsewhere` if that is not possible now, or if there is a
   * `valueStore`.
   */
  keep(
    jobId: string,
    chunks: Chunks,
    elsewhere: () => Promise<ValueReference>,
    signal?: AbortSignal,
  ): Promise<ValueReference> {
    if (this.#store !== undefined || this.#storedValues === undefined) return elsewhere()
    return this.#storedValues.keep(jobId, chunks, elsewhere, signal)
  }

  /**
   * Copies a new value to two hosts, or to as many as accept it. Storeless hubs wait for the second copy, and
   * then throw `StoreUnavailableError`.
   */
  async replicate(jobId: string, chunks: Chunks, signal?: AbortSignal): Promise<ValueReference | undefined> {
    const rule = this.#peerCopies
    let reference = await this.copy(jobId, chunks, { copies: 2 })
    while (reference?.places.length !== 2 && (await rule?.isStoreless(signal))) {
      const { places = [] } = reference ?? {}
      await rule!.awaitRetry(this.#whyNoSecondCopy(places), signal)
      const more = await this.copy(jobId, chunks, { copies: 2 - places.length, except: places })
      if (more !== undefined) reference = { ...more, places: [...places, ...more.places] }
    }
    rule?.onReplicated()
    return reference
  }

  #whyNoSecondCopy([holder]: readonly ValueHolder[]): string {
    const others = this.#nodes!.map(({ place }) => place).filter(({ nodeId }) => nodeId !== holder?.nodeId)
    const causes = others.map(place => `${place.nodeId}: ${this.#failures.get(labelOf(place)) ?? 'refused'}`)
    if (this.#nodes!.length < PEER_COUNT) causes.push('a hub is down')
    return `${holder === undefined ? 'none' : `only ${holder.nodeId}`} can (${causes.join('; ')})`
  }

  /** Identifies a node's folder of values. The nodes of a host share a folder, but each of three hubs has its own. */
  diskOf({ nodeId, host }: ValueHolder): string {
    return this.#peerCopies === undefined ? host : nodeId
  }

  /**
   * Writes a value to the `valueStore`. Without one, copies the value to up to `copies` hosts that are not in `except`.
   * Returns a reference to the copies, or `undefined` if no node has accepted a copy.
   */
  async copy(
    jobId: string,
    chunks: Chunks,
    { copies, except = [], isStored }: CopyOptions,
  ): Promise<ValueReference | undefined> {
    if (this.#store !== undefined) return putValue(this.#store, jobId, chunks())
    const { random } = this.#zk.platform
    const disks = new Set(except.map(place => this.diskOf(place)))
    const nodes = shuffle(random, [...(await this.nodes())])
    // A copy on a drained node is better than none.
    const places = nodes
      .toSorted((a, b) => Number(a.isDrained) - Number(b.isDrained))
      .map(({ place }) => place)
    const writeTo = (place: ValueHolder) => async (hedge: HedgedWrite) => {
      if (disks.has(this.diskOf(place))) return undefined
      const key = await this.write(place, jobId, chunks(), isStored, hedge)
      if (key !== undefined) disks.add(this.diskOf(place))
      return key && { key, place }
    }
    const written = await hedgeWrites(copies, this.#quickFirst(places).map(writeTo))
    return written[0] && { ...written[0].key, places: written.map(({ place }) => place) }
  }

  #quickFirst(places: readonly ValueHolder[]): readonly ValueHolder[] {
    return this.#peerCopies?.slowNodes.sort(places) ?? places
  }

  /**
   * Copies a value to the servers if only one host has it. It uses only half of the room there: the rest is for task
   * inputs.
   */
  async tryToProtect(
    owner: string,
    reference: ValueReference,
    chunks: Iterable<Uint8Array> | AsyncIterable<Uint8Array>,
  ): Promise<void> {
    if (reference.places.length === 1)
      await this.serverCopies.keep(owner, reference, chunks, { maxBytes: MAX_SERVER_COPY_BYTES / 2 })
  }

  /** Says why `copy` has found no node. */
  whyNoCopy(): string {
    const failures = [...this.#failures].map(([place, reason]) => `${place} (${reason})`)
    return `no node can keep it: ${failures.length === 0 ? 'start one first' : failures.join(', ')}`
  }

  /** Writes a value to a node. Returns `undefined` if the node has died, is leaving, or has a full disk. */
  write(
    place: ValueHolder,
    jobId: string,
    chunks: Iterable<Uint8Array> | AsyncIterable<Uint8Array>,
    isStored?: boolean,
    hedge?: HedgedWrite,
  ): Promise<ValueKey | undefined> {
    const transfer = async (link: ValueLink): Promise<ValueKey | undefined> => {
      const send = async (bytes: Uint8Array): Promise<ValueReply> => {
        const { reply } = await link.request({ type: 'write', jobId, isStored }, [
          Buffer.from(bytes).toString('base64'),
        ])
        if (reply.type === 'failed') this.#noteFailure(place, reply.reason)
        return reply
      }
      for await (const chunk of chunks) if ((await send(chunk)).type !== 'ready') return undefined
      const reply = await send(new Uint8Array())
      return reply.type === 'written' ? { hash: reply.hash, bytes: reply.bytes } : undefined
    }
    const slowNodes = this.#peerCopies?.slowNodes
    const stall = hedge && slowNodes?.watch(place, link => hedge.onStall(() => link.abandon()))
    return this.#visit(place, transfer, stall ? { ...stall, next: GIVE_UP } : slowNodes && GIVE_UP)
  }

  /** Returns which of these values a node has, by name. Returns `undefined` if the node is leaving or cannot be reached. */
  find(place: ValueHolder, names: readonly string[]): Promise<readonly string[] | undefined> {
    return this.#visit(place, async link => {
      const found: string[] = []
      for (let at = 0; at < names.length; at += NAMES_PER_REQUEST) {
        const { reply, lines } = await link.request(
          { type: 'find' },
          names.slice(at, at + NAMES_PER_REQUEST),
          GIVE_UP,
        )
        if (reply.type !== 'found') return undefined
        found.push(...lines)
      }
      return found
    })
  }

  /** Returns the names of a node's values, or `undefined` if the node does not list them. */
  list(place: ValueHolder): Promise<readonly string[] | undefined> {
    return this.#visit(place, listValues)
  }

  /** Asks a node to hand over its values. Returns `undefined` if the node cannot be reached. */
  requestHandOver(place: ValueHolder): Promise<ValueReply | undefined> {
    return this.#visit(place, async link => (await link.request({ type: 'handOver' })).reply)
  }

  /** Asks a node whether it finds a place of a store. Returns `undefined` if the node is unreachable, or cannot tell. */
  findStore(node: ValueHolder, place: StoreLocation, probe: Probe): Promise<StoreFinding | undefined> {
    return this.#visit(node, async link =>
      findingOf((await link.request({ type: 'findStore', place, probe })).reply),
    )
  }

  /** Returns all nodes of the cluster that may keep values. */
  async nodes(): Promise<readonly ValueNode[]> {
    this.#nodes = await (this.#peerCopies === undefined ? listNodes : listHubs)(this.#zk, this.#layout)
    return this.#nodes
  }

  /**
   * Yields the nodes to ask: those that stored the value, other nodes on their hosts, and then all others. A node that
   * stored the value and has left comes last. It answers only during its hand-over, or after losing its session.
   */
  async *#placesOf({ places }: ValueReference): AsyncGenerator<ValueHolder> {
    const known = (this.#nodes ?? (await this.nodes())).map(({ place }) => place)
    const first = places.filter(place => isAmong(place, known))
    yield* this.#quickFirst(first)
    const members = (await this.nodes()).map(({ place }) => place)
    const others = members.filter(place => !isAmong(place, first))
    const hosts = places.map(({ host }) => host)
    yield* others.filter(({ host }) => hosts.includes(host))
    yield* others.filter(({ host }) => !hosts.includes(host))
    yield* places.filter(place => !isAmong(place, [...first, ...members]))
  }

  /** Returns `undefined` if the link fails. */
  async #visit<T>(
    place: ValueHolder,
    use: (link: ValueLink) => Promise<T>,
    stall?: StallWatch,
  ): Promise<T | undefined> {
    try {
      await using link = await this.#open(place, stall)
      return await use(link)
    } catch (error) {
      if (!(error instanceof LinkError)) throw error
      this.#noteFailure(place, error.message)
      return undefined
    }
  }

  #noteFailure(place: ValueHolder, reason: string): void {
    this.#failures.delete(labelOf(place))
    if (this.#failures.size >= MAX_NAMED_NODES) this.#failures.delete(this.#failures.keys().next().value!)
    this.#failures.set(labelOf(place), reason)
  }

  async #open(place: ValueHolder, stall?: StallWatch): Promise<ValueLink> {
    const link = new ValueLink(await this.#network.open(), this.#zk.platform.clock, place, stall)
    await link.opened
    return link
  }
}

/** Leaves out the bytes that a node has given already. */
async function* after(offset: number, parts: ReturnType<Chunks>): AsyncGenerator<Uint8Array> {
  let left = offset
  for await (const part of parts) {
    if (left < part.length) yield part.subarray(left)
    left = Math.max(0, left - part.length)
  }
}

function labelOf(place: ValueHolder): string {
  return `${place.nodeId} at ${formatEndpoint(place)}`
}

function isAmong({ nodeId, host, port }: ValueHolder, places: readonly ValueHolder[]): boolean {
  return places.some(place => place.nodeId === nodeId && place.host === host && place.port === port)
}

async function putValue(
  store: ValueStore,
  jobId: string,
  chunks: Iterable<Uint8Array> | AsyncIterable<Uint8Array>,
): Promise<ValueReference> {
  const value = await concat(chunks)
  const hash = hashOf(value)
  await store.put(storeKeyOf(jobId, hash), value)
  return { hash, bytes: value.length, places: [] }
}
