import type { Cluster, QueueStats } from '@conclave/cluster'
import { codeOf, ConclaveError, messageOf } from '@conclave/core'
import { explainWait } from './explain-wait.ts'

/** A leader that works answers in milliseconds. */
const PATIENCE_MS = 2_000
const MAX_NAMED = 20

/** Returns `null` if the cluster has queues, but no leader answers for them soon. It creates no znodes. */
export async function queuesIfServed(
  cluster: Cluster,
  signal: AbortSignal,
): Promise<readonly QueueStats[] | null> {
  if (!(await cluster.queues.exist({ signal }))) return []
  if (!(await hasLeader(cluster, signal))) return null
  try {
    return await cluster.queues.list({ signal, timeoutMs: PATIENCE_MS })
  } catch (error) {
    if (codeOf(error) === 'NO_QUEUE_LEADER' || codeOf(error) === 'TIMEOUT') return null
    throw error
  }
}

/** Settles like the request, and says so if it waits because the cluster has no leader. */
export function fromLeader<T>(cluster: Cluster, request: Promise<T>, signal: AbortSignal): Promise<T> {
  return explainWait(request, async () =>
    (await hasLeader(cluster, signal)) ? undefined : "the cluster has no leader; 'conclave join' adds a node",
  )
}

/** Returns why the leader does not answer for the queues, or `undefined` if it does, or if no node leads. */
export async function whyNoAnswer(cluster: Cluster, signal: AbortSignal): Promise<string | undefined> {
  if (!(await hasLeader(cluster, signal))) return undefined
  return cluster.queues.list({ signal, timeoutMs: PATIENCE_MS }).then(() => undefined, messageOf)
}

/** Throws a `NO_QUEUE` error that lists the queues, if this queue is not among them. */
export async function existingQueue(
  cluster: Cluster,
  name: string,
  signal: AbortSignal,
): Promise<QueueStats> {
  const queues = await fromLeader(cluster, cluster.queues.list({ signal }), signal)
  const found = queues.find(queue => queue.name === name)
  if (found !== undefined) return found
  const names = queues.slice(0, MAX_NAMED).map(queue => queue.name)
  const more = queues.length > MAX_NAMED ? ' and more' : ''
  const those =
    names.length === 0 ? 'the cluster has no queues' : `the cluster has ${names.join(', ')}${more}`
  throw new ConclaveError(`there is no queue '${name}': ${those}`, { code: 'NO_QUEUE' })
}

async function hasLeader(cluster: Cluster, signal: AbortSignal): Promise<boolean> {
  for await (const leader of cluster.observeLeader(signal)) return leader !== null
  return false
}
