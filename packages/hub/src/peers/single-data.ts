import { askServer, ZooKeeper } from '@conclave/client'
import { clusterNames, storelessDemandsOf, type StorelessDemand } from '@conclave/cluster'
import { nodePlatform, UsageError, type Endpoint } from '@conclave/core'
import { findServer } from '@conclave/launcher'
import { EmbeddedServer } from '@conclave/server'
import type { HubLimits } from '../ensemble/hub-ensemble.ts'
import type { HubOptions } from '../hub-options.ts'

type SingleHub = Pick<HubOptions, 'dataDir' | 'auth' | 'cluster' | 'store'>

/**
 * Throws `UsageError` if the data of a single hub do not fit three hubs with these limits. Unless that hub runs, this opens
 * its folder, which also repairs a torn log. Resolves to the epoch of the last write.
 *
 * @internal
 */
export async function checkSingleData(hub: SingleHub, limits: HubLimits): Promise<number> {
  const { dataDir } = hub
  const running = (await findServer(dataDir))?.address
  await using own = running
    ? undefined
    : await EmbeddedServer.start({ dataDir, port: 0, socket: process.platform !== 'win32' })
  const endpoint = running ?? own!.endpoint
  const metrics = await askServer(nodePlatform, endpoint, 'mntr')
  const znodeBytes = Number(/^zk_approximate_data_size\t(\d+)/m.exec(metrics)?.[1])
  const excess = describeExcess(znodeBytes, hub.store ? [] : await demandsOf(endpoint, hub, limits), limits)
  if (excess !== undefined) throw new UsageError(`${dataDir} ${excess}`)
  const [, zxid] = /^Zxid: (\w+)/m.exec(await askServer(nodePlatform, endpoint, 'srvr'))!
  return Number(BigInt(zxid!) >> 32n)
}

async function demandsOf(
  endpoint: Endpoint,
  { auth, cluster }: SingleHub,
  limits: HubLimits,
): Promise<StorelessDemand[]> {
  await using zk = await ZooKeeper.connect(
    { resolve: () => Promise.resolve([endpoint]) },
    { auth, waitForRestart: false },
  )
  const names = await clusterNames(zk)
  const served = cluster ?? (names.length === 1 ? names[0]! : 'default')
  return names.includes(served) ? await storelessDemandsOf(zk, served, limits.queueBytes) : []
}

/** Completes a sentence about the data folder, which names everything that does not fit. */
export function describeExcess(
  znodeBytes: number,
  demands: readonly StorelessDemand[],
  limits: HubLimits,
): string | undefined {
  if (znodeBytes > limits.znodeBytes)
    return `has ${mib(znodeBytes)} MiB of znodes, and this memory allows ${mib(limits.znodeBytes)}: remove jobs or drain queues first, or add memory`
  const returning = demands.reduce((sum, { of, stored }) => sum + (of === 'tasks' ? 0 : stored), 0)
  const znodes = { of: 'znodeBytes', needed: znodeBytes + returning, allowed: limits.znodeBytes } as const
  const nouns = { taskBytes: 'tasks', outcomeBytes: 'retained outcomes', znodeBytes: 'znodes in total' }
  const excess = [...demands, znodes]
    .filter(({ needed, allowed }) => needed > allowed)
    .map(({ of, needed, allowed }) =>
      of === 'tasks'
        ? `${needed} tasks (limit: ${allowed})`
        : `${mib(needed)} MiB of ${nouns[of]} (limit: ${Math.floor(allowed / 2 ** 20)} MiB)`,
    )
  if (excess.length === 0) return undefined
  return `does not fit three hubs without a store, because it has ${new Intl.ListFormat('en').format(excess)}: pass --store, raise --memory, or wait until tasks finish and outcomes expire`
}

function mib(bytes: number): number {
  return Math.ceil(bytes / 2 ** 20)
}
