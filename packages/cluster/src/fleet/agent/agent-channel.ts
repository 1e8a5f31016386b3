import type { OpenedSession, SessionCredentials } from '@conclave/client'
import {
  AGENT_LINK_VARIABLE,
  ALIVE_MS,
  nodeClock,
  reportToAgent,
  type ReplicaReport,
  type SessionReport,
} from '@conclave/core'
import { AGENT_ENVIRONMENT_VARIABLE, wrapAgentMessage } from '@conclave/supervisor'
import { shareSession } from '../../base/members/member-process.ts'

/** A `ReplicaReport` whose connection options have their type. */
type AgentMessage = Exclude<ReplicaReport, SessionReport> | OpenedSession

/** The node's side of the channel to its agent. */
export interface AgentChannel {
  /** Reports the session that the agent must close when this process dies. */
  session(session: SessionCredentials): void
  role(node: {
    readonly nodeId: string
    readonly role: 'leader' | 'worker'
    readonly fencingToken?: bigint | undefined
  }): void
  /** Reports a usage error before this process exits with code 2. Resolves when the message is sent. */
  unusable(message: string): Promise<void>
  /**
   * Resolves when the agent has died or disconnected. The node must end too, because nobody would replace or stop it.
   */
  readonly agentGone: Promise<void>
}

let channel: AgentChannel | undefined

/** The channel to the agent that started this process as its `program`. Otherwise `undefined`. */
export function agentChannel(): AgentChannel | undefined {
  if (
    channel === undefined &&
    process.env[AGENT_ENVIRONMENT_VARIABLE] === '1' &&
    process.send !== undefined
  ) {
    // Child processes must not inherit the variable, or they would mistake this process for an agent.
    delete process.env[AGENT_ENVIRONMENT_VARIABLE]
    channel = openChannel()
  }
  return channel
}

/** Whether an agent has started this process, or an ancestor. */
export function hasAgent(): boolean {
  return process.env[AGENT_LINK_VARIABLE] !== undefined
}

/** Uses the channel of a module, which agents of all releases read, and otherwise the link of the copy. @internal */
export function tellAgent(message: AgentMessage): void {
  if (agentChannel() === undefined) reportToAgent(message)
  else void send(message)
}

function send(message: AgentMessage): Promise<void> {
  return new Promise(resolve => {
    // `agentGone` reports that the agent has gone, so a failed send needs no report.
    if (process.connected) process.send!(wrapAgentMessage(message), undefined, undefined, () => resolve())
    else resolve()
  })
}

function openChannel(): AgentChannel {
  const agentGone = new Promise<void>(resolve => {
    if (!process.connected) resolve()
    else process.once('disconnect', resolve)
  })
  // A listener for 'disconnect' would keep the process alive for as long as the agent lives.
  process.channel?.unref()
  const showLife = (): void => {
    if (!process.connected) return
    void send({ type: 'alive' })
    nodeClock.setTimer(ALIVE_MS, showLife, { unref: true })
  }
  showLife()
  return {
    session: session => void send({ type: 'session', ...shareSession(session) }),
    role: ({ nodeId, role, fencingToken }) =>
      void send({
        type: 'role',
        nodeId,
        role,
        fencingToken: fencingToken?.toString(),
      }),
    unusable: message => send({ type: 'unusable', message }),
    agentGone,
  }
}
