import { messageOf, sleep } from '@conclave/core'
import { keyOf, UnusedValues, type ListedValue, type UnusedValuesOptions } from '../store/unused-values.ts'
import { PEER_COUNT, type CopyCount, type PeerCopies } from './peer-copies.ts'
import type { ValueClient } from './value-client.ts'
import { splitName } from './value-files.ts'

/** The intervals between two counts: while all values have two copies, and otherwise. */
const INTERVAL_MS = { redundant: 30_000, other: 2_000 }

export interface CopyCensusOptions extends UnusedValuesOptions<ListedValue> {
  readonly peerCopies: PeerCopies
  readonly client: ValueClient
  readonly onSingles: (names: readonly string[]) => void
}

/**
 * Counts the large values that only one of three storeless hubs has. Each hub counts for all three, so a
 * replaced hub knows from its start that redundancy is not back yet.
 */
export class CopyCensus {
  readonly #options: CopyCensusOptions
  readonly #unused: UnusedValues<ListedValue>
  /** The single copies of the previous count. A value counts only the second time, because it may be in flight. */
  #suspects: ReadonlySet<string> = new Set()

  constructor(options: CopyCensusOptions) {
    this.#options = options
    this.#unused = new UnusedValues(options)
  }

  /** Rejects when the signal aborts. */
  async run(signal: AbortSignal): Promise<never> {
    const { zk, peerCopies } = this.#options
    for (;;) {
      const count = await this.#count(signal).catch((error): CopyCount => ({ whyUnknown: messageOf(error) }))
      peerCopies.count = count ?? peerCopies.count
      if (count !== undefined && !count.singles) this.#suspects = new Set()
      await sleep(zk.platform.clock, INTERVAL_MS[count?.singles === 0 ? 'redundant' : 'other'], signal)
    }
  }

  /** Resolves to `undefined` if the next count must decide. */
  async #count(signal: AbortSignal): Promise<CopyCount | undefined> {
    const { peerCopies, client, onSingles } = this.#options
    if (!(await peerCopies.isStoreless(signal))) return { singles: 0 }
    if (await peerCopies.isStoreClosing(signal))
      return { whyUnknown: "the store's content is still moving to the hubs" }
    const hubs = await client.nodes()
    if (hubs.length < PEER_COUNT) return { whyUnknown: 'a hub has not joined the cluster' }
    const lists = await Promise.all(hubs.map(({ place }) => client.list(place)))
    const silent = hubs[lists.indexOf(undefined)]
    if (silent !== undefined) return { whyUnknown: `${silent.place.nodeId} does not list its values` }
    const earlier = this.#suspects
    this.#suspects = await this.#neededAmong(occurringOnce(lists.flatMap(list => list!)))
    if (earlier.size === 0 && this.#suspects.size > 0) return undefined
    const singles = [...this.#suspects].filter(name => earlier.has(name))
    if (singles.length > 0) onSingles(singles)
    return { singles: singles.length }
  }

  /** Leaves out unused values. The hubs sweep at different times, so each such value is single for a while. */
  async #neededAmong(names: readonly string[]): Promise<ReadonlySet<string>> {
    const needed = new Set(names)
    if (needed.size === 0) return needed
    const values = names.map(splitName).map(({ jobId, hash }) => ({ owner: jobId, hash }))
    for (const value of (await this.#unused.among(values)).unused) needed.delete(keyOf(value))
    return needed
  }
}

function occurringOnce(names: readonly string[]): readonly string[] {
  const counts = new Map<string, number>()
  for (const name of names) counts.set(name, (counts.get(name) ?? 0) + 1)
  return names.filter(name => counts.get(name) === 1)
}
