import type { ZooKeeper } from '@conclave/client'
import { orAborted, UsageError, uuid } from '@conclave/core'
import { SharedValue } from '@conclave/recipes'
import { ignoring } from '../../base/znodes/ignoring.ts'
import type { ClusterLayout, ClusterZnodes } from '../../base/znodes/layout.ts'
import { untilAnswered } from '../../base/znodes/until-answered.ts'
import { checkProgramName } from '../../base/znodes/program-records.ts'
import { readAgents } from './fleet-view.ts'
import { demandUnnamed, namesOf } from './programs.ts'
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
  /** The program to restart. Default: the agents without a name. */
  readonly name?: string | undefined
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
  { name, host, signal }: ClusterRestartOptions,
): Promise<readonly ListedAgent[]> {
  checkProgramName(name)
  const all = await readAgents({ zk, layout }, signal)
  const onHost = all.filter(agent => [undefined, agent.host, agent.agentId].includes(host))
  const agents = onHost.filter(
    ({ program, agentId }) => program === name || (name === undefined && agentId === host),
  )
  const where = host === undefined ? '' : ` on ${host}`
  if (agents.length === 0 && name !== undefined)
    throw new UsageError(
      `no agent${where} runs the program '${name}'; the named programs${where} are: ${namesOf(onHost).join(', ') || 'none'}`,
    )
  if (agents.length === 0) demandUnnamed('restart', onHost)
  if (agents.length === 0)
    throw new UsageError(
      `cluster '${layout.cluster}' has no agent${where}: only the copies of 'conclave up' can be restarted`,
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
  const isBroken = copies.some(
    ({ state, problem }) => state !== 'drained' && (state !== 'up' || problem !== undefined),
  )
  return (isBroken ? 0 : 2) + Number(copies.some(({ leads }) => leads !== undefined))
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
