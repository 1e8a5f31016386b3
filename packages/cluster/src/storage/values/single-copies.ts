import type { ZooKeeper } from '@conclave/client'
import { silentLogger } from '@conclave/core'
import { LinkError } from '../../base/link/link.ts'
import { ClusterNetwork } from '../../base/secret/cluster-network.ts'
import { ClusterLayout } from '../../base/znodes/layout.ts'
import { isQueuedOwner, taskIdOfOwner } from './queued-owner.ts'
import { ServerCopies } from './server-copies.ts'
import { splitName } from './value-files.ts'
import { listValues, ValueLink } from './value-link.ts'
import { listNodes } from './value-nodes.ts'
import type { ValueHolder } from './value-reference.ts'

/** How many large values would be lost with the disk of a host. @internal */
export interface SingleCopies {
  readonly host: string
  /** Inputs and events of queued tasks. */
  readonly inputs: number
  /** Results of queued tasks, and what their steps have recorded. */
  readonly results: number
  /** Inputs and results of jobs. */
  readonly ofJobs: number
}

/**
 * Asks the nodes of a cluster without a store which values neither the servers nor another host have. Resolves to `undefined` if
 * a node does not say.
 *
 * @internal
 */
export async function findSingleCopies(
  zk: ZooKeeper,
  cluster: string,
): Promise<readonly SingleCopies[] | undefined> {
  const source = { zk, layout: new ClusterLayout(cluster), platform: zk.platform, logger: silentLogger }
  const network = new ClusterNetwork(source)
  await using _ = { [Symbol.asyncDispose]: () => network.close() }
  const list = async (place: ValueHolder): Promise<readonly string[] | undefined> => {
    try {
      await using link = new ValueLink(await network.open(), zk.platform.clock, place)
      await link.opened
      return await listValues(link)
    } catch (error) {
      if (error instanceof LinkError) return undefined
      throw error
    }
  }
  const places = (await listNodes(zk, source.layout))
    .map(({ place }) => place)
    .filter(({ port }) => port !== 0)
  const lists = await Promise.all(places.map(list))
  if (lists.includes(undefined)) return undefined
  /** The only host of each value, or `null` if several hosts have the value. */
  const hosts = new Map<string, string | null>()
  for (const [at, { host }] of places.entries())
    for (const name of lists[at]!) hosts.set(name, hosts.has(name) && hosts.get(name) !== host ? null : host)
  for (const { owner, hash } of await new ServerCopies(source).list()) hosts.delete(`${owner}.${hash}`)
  const counts = new Map<string, Record<Exclude<keyof SingleCopies, 'host'>, number>>()
  for (const [name, host] of hosts) {
    if (host === null) continue
    const { jobId: owner } = splitName(name)
    const own = counts.get(host) ?? { inputs: 0, results: 0, ofJobs: 0 }
    own[!isQueuedOwner(owner) ? 'ofJobs' : taskIdOfOwner(owner) === undefined ? 'inputs' : 'results']++
    counts.set(host, own)
  }
  return [...counts].map(([host, own]) => ({ host, ...own }))
}
