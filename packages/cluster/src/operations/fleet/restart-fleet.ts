import type { ZooKeeper } from '@conclave/client'
import { orAborted, UsageError, uuid } from '@conclave/core'
import { SharedValue, TreeCache } from '@conclave/recipes'
import { ignoring } from '../../base/znodes/ignoring.ts'
import type { ClusterLayout, ClusterZnodes } from '../../base/znodes/layout.ts'
import { untilAnswered } from '../../base/znodes/until-answered.ts'
import { agentsIn } from './fleet-view.ts'
import {
  decodeAnswer,
  decodeRequest,
  restartFailed,
  trialOf,
  type AgentRestartOptions,
} from './restart-request.ts'
import type { ListedAgent } from './shares.ts'
import { commandOptions } from '../../base/tasks/command-options.ts'

/** The options of `Cluster.restart`. */
export interface ClusterRestartOptions extends AgentRestartOptions {
  /** Restarts only the copies of this host, or of the agent with this id. Default: all. */
  readonly host?: string | undefined
  /** Called before the copies of each agent are replaced. */
  readonly onHost?: ((host: string) => void) | undefined
}

/** See `Cluster.restart`. Calls `onBegin` when no other restart can begin any more. */
export async function restartFleet(
  { zk, layout, onBegin }: ClusterZnodes & { readonly onBegin: () => Promise<void> },
  options: ClusterRestartOptions,
): Promise<void> {
  commandOptions('restart', options)
  const trialMs = trialOf(options)
  const agents = await chooseAgents(zk, layout, options)
  const id = uuid(zk.platform.random)
  const path = layout.restart
  const isOwn = (data: Uint8Array | null): boolean => decodeRequest(data).id === id
  const lost = new AbortController()
  const signal = AbortSignal.any([lost.signal, options.signal ?? lost.signal])
  const off = zk.on('state', ({ state }) => {
    if (state === 'lost' || state === 'closed')
      lost.abort(restartFailed('the restart has stopped, because its caller has lost its session'))
  })
  // After a lost reply or session, the znode may belong to another caller.
  const ifOwn = (write: (version: number) => Promise<unknown>): Promise<unknown> =>
    untilAnswered(
      zk,
      async () => {
        const { data, stat } = await zk.getData(path)
        if (!isOwn(data)) throw restartFailed('another restart is running')
        return write(stat.version)
      },
      lost.signal,
    )
  try {
    const create = (): Promise<unknown> => zk.create(path, JSON.stringify({ id }), { mode: 'ephemeral' })
    await untilAnswered(zk, create, signal).catch(ignoring('NODE_EXISTS'))
    for (const [index, { agentId, host }] of agents.entries()) {
      signal.throwIfAborted()
      await orAborted(
        ifOwn(version =>
          zk.setData(path, JSON.stringify({ id, agentId, trialMs }), { expectedVersion: version }),
        ),
        signal,
      )
      if (index === 0) await orAborted(onBegin(), signal)
      options.onHost?.(host)
      const problem = await answerIn(new SharedValue(zk, `${layout.agents}/${agentId}`), id, signal)
      if (problem !== undefined) throw restartFailed(`on ${host}, ${problem}`)
    }
  } finally {
    const removal = ifOwn(version => zk.delete(path, { expectedVersion: version })).then(off, off)
    if (zk.state === 'connected') await removal
  }
}

async function chooseAgents(
  zk: ZooKeeper,
  layout: ClusterLayout,
  { host, signal }: ClusterRestartOptions,
): Promise<readonly ListedAgent[]> {
  await using cache = new TreeCache(zk, layout.agents, { maxDepth: 1 })
  await cache.start({ signal })
  const agents = agentsIn(cache).filter(agent => [undefined, agent.host, agent.agentId].includes(host))
  if (agents.length === 0)
    throw new UsageError(
      `cluster '${layout.cluster}' has no agent${host === undefined ? '' : ` on ${host}`}: only the copies of 'conclave up' can be restarted`,
    )
  const unable = agents.find(({ canRestart }) => !canRestart)
  if (unable !== undefined)
    throw restartFailed(
      `the agent on ${unable.host} is older than 0.5.0, and cannot restart its nodes: update it, or name another host`,
    )
  return agents.sort((a, b) => rankOf(a) - rankOf(b) || (a.agentId < b.agentId ? -1 : 1))
}

/** Broken hosts come first, so that a second try with a bad version costs no copy on another host. A leader's host comes last. */
function rankOf({ copies }: ListedAgent): number {
  if (copies.some(({ state, problem }) => state !== 'drained' && (state !== 'up' || problem !== undefined)))
    return 0
  return copies.some(({ leads }) => leads !== undefined) ? 2 : 1
}

/** Resolves with the problem, if there is one. */
async function answerIn(agent: SharedValue, id: string, signal: AbortSignal): Promise<string | undefined> {
  for await (const { data } of agent.observe({ signal })) {
    if (data === null) break
    const answer = decodeAnswer(data)
    if (answer.id === id) return answer.problem
  }
  signal.throwIfAborted()
  return 'the restart has stopped, because the agent has gone'
}
