import { shuffle } from '@conclave/core'
import { limited } from '@conclave/recipes'
import type { ClusterZnodes } from '../../base/znodes/layout.ts'
import { untilAnswered } from '../../base/znodes/until-answered.ts'
import { isQueuedOwner } from './queued-owner.ts'
import type { ValueClient } from './value-client.ts'
import { splitName, ValueStorageError, type ValueFiles } from './value-files.ts'
import type { ValueHolder } from './value-reference.ts'

/** How many hosts keep each value. */
const COPIES = 2
/** The timeout for the listing. A node that is cut off from the servers must still be able to leave. */
const LISTING_MS = 5_000

export interface HandOverOptions extends ClusterZnodes {
  readonly files: ValueFiles
  readonly client: ValueClient
  readonly self: ValueHolder
  readonly signal: AbortSignal
}

/** A host that stays in the cluster. */
interface Heir {
  readonly place: ValueHolder
  readonly values: Set<string>
  /** Set when a copy has failed, because the host is gone, leaves, too, or has a full disk. */
  hasFailed: boolean
}

/**
 * Copies each of these values to two hosts that stay in the cluster. Returns the values that no such host has in the
 * end. Nodes that leave together never rely on each other, because each refuses copies before it begins its own
 * hand-over.
 */
export async function handOver(options: HandOverOptions, all: readonly string[]): Promise<readonly string[]> {
  const { zk, files, client, self, signal } = options
  if (all.length === 0) return []
  const [nodes, names] = await limited(
    zk.platform.clock,
    'the list of nodes',
    { timeoutMs: LISTING_MS, signal },
    limit => untilAnswered(zk, () => Promise.all([client.nodes(), withJobs(options, all)]), limit),
  )
  if (names.length === 0) return []
  const staying = nodes.filter(({ isDrained, place }) => !isDrained && place.nodeId !== self.nodeId)
  const found = await findHeirs(
    client,
    staying.map(({ place }) => place),
    names,
  )
  // Another node of this host usually has the values, in the same folder. It gets copies only if there is no other host.
  const neighbour = found.find(({ place }) => place.host === self.host)
  const heirs = found.length === 1 ? found : found.filter(heir => heir !== neighbour)
  // The nodes of one host work in different orders, and so share the work if they leave together.
  const own = shuffle(
    zk.platform.random,
    names.filter(name => neighbour?.values.has(name) !== true),
  )
  const copiesOf = (name: string): number => heirs.filter(({ values }) => values.has(name)).length
  // The process can be killed at any time, so no value gets its second copy before all have their first.
  for (let wanted = 1; wanted <= COPIES; wanted++) {
    for (const name of own) {
      for (const heir of inOrderFor(name, heirs)) {
        signal.throwIfAborted()
        if (copiesOf(name) < wanted) await give(options, heir, name)
      }
    }
  }
  const stillHere = new Set(await files.names())
  return own.filter(name => copiesOf(name) === 0 && stillHere.has(name))
}

/** Leaves out the values of removed jobs. It keeps all values of queues, because only a leader knows which are needed. */
async function withJobs(
  { zk, layout }: HandOverOptions,
  names: readonly string[],
): Promise<readonly string[]> {
  const jobIds = [...new Set(names.map(name => splitName(name).jobId))]
  const isKept = await Promise.all(
    jobIds.map(async id => isQueuedOwner(id) || (await zk.exists(layout.job(id))) !== null),
  )
  const existing = new Set(jobIds.filter((_, i) => isKept[i]))
  return names.filter(name => existing.has(splitName(name).jobId))
}

/** Finds one node per host that answers and is not leaving. It asks the hosts in parallel, and a host's nodes in turn. */
async function findHeirs(
  client: ValueClient,
  places: readonly ValueHolder[],
  names: readonly string[],
): Promise<readonly Heir[]> {
  const hosts = [...new Set(places.map(({ host }) => host))].sort()
  const heirs = await Promise.all(
    hosts.map(async (host): Promise<Heir | undefined> => {
      for (const place of places.filter(each => each.host === host)) {
        const values = await client.find(place, names)
        if (values !== undefined) return { place, values: new Set(values), hasFailed: false }
      }
      return undefined
    }),
  )
  return heirs.filter(heir => heir !== undefined)
}

/**
 * Orders the heirs by the value's hash. That spreads the values evenly, and all nodes choose the same hosts for a
 * value.
 */
function inOrderFor(name: string, heirs: readonly Heir[]): readonly Heir[] {
  const first = Number.parseInt(splitName(name).hash.slice(0, 8), 16) % heirs.length
  return [...heirs.slice(first), ...heirs.slice(0, first)]
}

async function give({ files, client }: HandOverOptions, heir: Heir, name: string): Promise<void> {
  if (heir.hasFailed || heir.values.has(name)) return
  const { jobId, hash } = splitName(name)
  // Ask again, because another leaving node may have sent the value meanwhile.
  const found = await client.find(heir.place, [name])
  try {
    const hasIt =
      found !== undefined &&
      (found.length > 0 || (await client.write(heir.place, jobId, files.chunks(jobId, hash))) !== undefined)
    if (hasIt) heir.values.add(name)
    else heir.hasFailed = true
  } catch (error) {
    // Ignore a missing file. Its job has been removed meanwhile.
    if (!(error instanceof ValueStorageError)) throw error
  }
}
