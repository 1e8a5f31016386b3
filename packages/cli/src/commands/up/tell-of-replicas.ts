import type { Agent, AgentNode } from '@conclave/cluster'
import { replicaName } from '@conclave/core'
import { duration } from '@conclave/host/base/wording'
import { say, sayAt } from '../../terminal/output.ts'

export interface Wording {
  /** Names a replica that is up, and says where it listens. */
  readonly up: (node: AgentNode) => string
  /** Names a replica that has ended. `pid` is absent if it has never started. */
  readonly ended: (place: number, pid: number | undefined) => string
}

export const NODE_WORDING: Wording = {
  up: ({ nodeId, pid, restarts }) => `${nodeId} is up (pid ${pid}${replacementNote(restarts)})`,
  ended: (_place, pid) => (pid === undefined ? 'A node' : `The node with pid ${pid}`),
}

const PROGRAM_WORDING: Wording = {
  up: ({ nodeId, pid, port, restarts }) =>
    `${nodeId} is up (pid ${pid}, port ${port}${replacementNote(restarts)})`,
  ended: (place, pid) => `Replica ${place}${pid === undefined ? '' : ` (pid ${pid})`}`,
}

function replacementNote(restarts: number): string {
  return restarts === 0 ? '' : ', as a replacement'
}

/** Names replicas as their lines of output do. */
export function appWording(name: string | undefined): Wording {
  return {
    up: ({ place, pid }) => `${replicaName(name, place)} is up (pid ${pid})`,
    ended: (place, pid) => `${replicaName(name, place)}${pid === undefined ? '' : ` (pid ${pid})`}`,
  }
}

/** A terminal gets the names of the replicas. A pipe gets their IDs, because scripts read those lines. */
export function programWording(name: string | undefined, isTerminal: boolean): Wording {
  if (!isTerminal) return PROGRAM_WORDING
  return {
    ...appWording(name),
    up: ({ place, pid, port, restarts }) =>
      `${replicaName(name, place)} is up (pid ${pid}, port ${port}${replacementNote(restarts)})`,
  }
}

/** Prints each start and each failure, until `interrupted` aborts. */
export function tellOfReplicas(agent: Agent, wording: Wording, interrupted: AbortSignal): void {
  const told = new Map<number, number | undefined>()
  const tell = (node: AgentNode): void => {
    if (node.state !== 'up' || told.get(node.place) === node.pid) return
    told.set(node.place, node.pid)
    say(wording.up(node))
  }
  agent.nodes().forEach(tell)
  agent.on('node', tell)
  agent.on('exited', ({ place, pid, problem, frozenForMs }) => {
    if (interrupted.aborted || problem === undefined) return
    const subject = wording.ended(place, pid)
    if (frozenForMs === undefined) sayAt('warn', `${subject} has failed: ${problem}`)
    else
      sayAt(
        'warn',
        `${subject} was killed, because it froze: its event loop was blocked for ${duration(frozenForMs)}`,
      )
  })
  agent.on('unusable', ({ place, message }) =>
    sayAt('error', `${wording.ended(place, undefined)} cannot work and is not restarted: ${message}`),
  )
}

export function tellIfIdle(agent: Agent, name: string | undefined): void {
  if (agent.isStopped) say(`${name} is stopped; 'conclave start --name ${name}' runs it.`)
  else if (agent.size === 0)
    say(
      `This host runs no replica${name === undefined ? '' : ` of ${name}`} now, because it is drained, or the target needs none here.`,
    )
}
