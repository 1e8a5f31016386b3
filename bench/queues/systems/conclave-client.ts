import type { Cluster } from '@conclave/cluster'
import { importFrom, THIS_BUILD } from '../../cluster/builds.ts'
import { SLOTS, type ConclaveClient } from '../harness/system.ts'
import { deliver, timed } from '../tasks.ts'

const { searchParams } = new URL(import.meta.url)
const build = searchParams.get('build') ?? THIS_BUILD
const { connectCluster } = await importFrom(build, 'cluster')

/** A hub chooses its cluster itself. */
function connectTo(address: string): Promise<Cluster> {
  return connectCluster({ connect: address, cluster: address.startsWith('conclave:') ? undefined : 'bench' })
}

export async function work(address: string): Promise<void> {
  const cluster = await connectTo(address)
  await cluster.queue('bench').work({ deliver, timed }, { concurrency: SLOTS })
}

export async function connect(address: string): Promise<ConclaveClient> {
  const cluster = await connectTo(address)
  const queue = cluster.queue('bench')
  return {
    add: (task, input, names) => queue.add(task, input, names),
    run: searchParams.has('called')
      ? (task, input) => cluster.call(task, input)
      : async (task, input) => (await queue.add(task, input)).result(),
    runWithKey: async (task, input, orderKey) => (await queue.add(task, input, { orderKey })).result(),
    addMany: tasks => queue.addMany(tasks),
    drained: () => queue.drained(),
    pause: () => queue.pause(),
    resume: () => queue.resume(),
    stats: () => queue.stats(),
  }
}
