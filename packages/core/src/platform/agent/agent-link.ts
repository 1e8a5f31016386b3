// Any thread of any process of a replica can report to its agent, even behind wrappers such as `npm start`. The link is a
// sealed port, whose address only the replica's environment contains.

import { isMainThread } from 'node:worker_threads'
import { deferred, type Deferred } from '../../deferred.ts'
import { isRecord } from '../../json.ts'
import { CONCLAVE_VERSION } from '../../release.ts'
import { nodeClock } from '../node-clock.ts'
import { exitCodeOf } from '../stop-signal.ts'
import type { AgentNotice, AgentVerdict, HandOverNotice, ReplicaReport } from './agent-messages.ts'
import { connectSealed, listenSealed, type SealedPeer } from './sealed-lines.ts'

/** Contains the port and the key of the link. @internal */
export const AGENT_LINK_VARIABLE = 'CONCLAVE_AGENT_LINK'

/** Announces that the agent sends verdicts. 0.10.0 replicas wait for a verdict only if it is set. @internal */
export const AGENT_VERDICTS_VARIABLE = 'CONCLAVE_AGENT_VERDICTS'

/** The interval of a replica's heartbeats. @internal */
export const ALIVE_MS = 2_000

/** An agent answers at once, unless it is frozen. */
const FIRST_VERDICT_TIMEOUT_MS = 3_000

/** Returns a variable that an agent has set for this process. @internal */
export function agentVariable(name: `CONCLAVE_${string}`): string | undefined {
  return process.env[AGENT_LINK_VARIABLE] === undefined ? undefined : process.env[name] || undefined
}

let link: ((message: object) => void) | undefined
const verdictListeners = new Set<(verdict: AgentVerdict | undefined) => void>()

/** Sends JSON with buffers. Does nothing if no agent has started this process or an ancestor. @internal */
export function sendToAgent<Message extends { readonly type: string }>(message: Message): void {
  link ??= openLink()
  link?.(message)
}

/** `sendToAgent` for the messages that agents know. @internal */
export const reportToAgent: (report: ReplicaReport) => void = sendToAgent

let verdict: AgentVerdict | undefined
let firstVerdict: Deferred<void> | undefined

/** Returns `undefined` without an agent, and before `awaitAgentVerdict` has resolved. @internal */
export function agentVerdict(): AgentVerdict | undefined {
  return verdict
}

/** Resolves when `agentVerdict` is current, or the agent has not answered in time. @internal */
export async function awaitAgentVerdict(): Promise<void> {
  if (agentVariable(AGENT_VERDICTS_VARIABLE) === undefined) return
  if (firstVerdict === undefined) {
    firstVerdict = deferred()
    const timer = nodeClock.setTimer(FIRST_VERDICT_TIMEOUT_MS, firstVerdict.resolve)
    void firstVerdict.promise.then(() => timer.cancel())
    reportToAgent({ type: 'subscribe' })
  }
  await firstVerdict.promise
}

/** Calls the listener after each change of `agentVerdict`. Returns a function that removes the listener. @internal */
export function onAgentVerdict(listener: (verdict: AgentVerdict | undefined) => void): () => void {
  verdictListeners.add(listener)
  void awaitAgentVerdict()
  return () => void verdictListeners.delete(listener)
}

const handOverListeners = new Set<(notice: HandOverNotice) => void>()

/** Calls the listener when the agent asks for a handover. Returns a function that removes the listener. @internal */
export function onHandOverNotice(listener: (notice: HandOverNotice) => void): () => void {
  handOverListeners.add(listener)
  void awaitAgentVerdict()
  return () => void handOverListeners.delete(listener)
}

function setVerdict(next: AgentVerdict | undefined): void {
  verdict = next
  firstVerdict?.resolve()
  for (const listener of [...verdictListeners]) listener(next)
}

function openLink(): typeof link {
  const peer = connectSealed(process.env[AGENT_LINK_VARIABLE] ?? '', message => {
    const notice = message as AgentNotice | null
    if (notice?.type === 'stop') actOnSigterm()
    if (notice?.type === 'verdict') setVerdict(notice.verdict)
    if (notice?.type === 'handOver') for (const listener of [...handOverListeners]) listener(notice)
  })
  if (peer === undefined) return undefined
  // Without the link, the sessions of this process end by their timeout, and the process judges its health alone.
  peer.socket.on('close', () => setVerdict(undefined)).unref()
  const showLife = (): void => {
    peer.send({ type: 'alive', release: CONCLAVE_VERSION })
    if (peer.socket.writable) nodeClock.setTimer(ALIVE_MS, showLife, { unref: true })
  }
  if (isMainThread) showLife()
  return message => peer.send(message)
}

/** Does what SIGTERM does on a system with signals. */
function actOnSigterm(): void {
  if (!process.emit('SIGTERM', 'SIGTERM')) process.exit(exitCodeOf('SIGTERM'))
}

function typeOf(message: unknown): unknown {
  return isRecord(message) ? message['type'] : undefined
}

/** The agent's end of the links of one replica. @internal */
export interface AgentLinks {
  /** The value for `AGENT_LINK_VARIABLE`. */
  readonly address: string
  /**
   * Stands in for SIGTERM on Windows. Asks the process with the oldest link once, which is the program rather than one of its helpers.
   * Returns `false` if no process has a link.
   */
  askToEnd(): boolean
  /** Sends the notice to each thread that has subscribed. Later subscribers get the latest verdict. */
  publish(notice: Exclude<AgentNotice, { type: 'stop' }>): void
  /** Waits up to `patienceMs` for the last messages of processes that have ended. */
  close(patienceMs: number): Promise<void>
}

/** `sender` identifies one thread. @internal */
export interface AgentLinkHandler {
  onMessage(message: unknown, sender: object): void
  onClose(sender: object): void
}

/** Rejects with `ListenError`. @internal */
export async function acceptAgentLinks(handler: AgentLinkHandler): Promise<AgentLinks> {
  /** The links of main threads, which alone send heartbeats. */
  const processes = new Set<SealedPeer>()
  const subscribers = new Set<SealedPeer>()
  let asked: SealedPeer | undefined
  let published: AgentVerdict | undefined
  const notify = (peer: SealedPeer, notice: AgentNotice): void =>
    peer.send({ ...notice, release: CONCLAVE_VERSION })
  const port = await listenSealed({
    onMessage(message, peer) {
      if (typeOf(message) === 'alive') processes.add(peer)
      if (typeOf(message) === 'subscribe') {
        subscribers.add(peer)
        if (published !== undefined) notify(peer, { type: 'verdict', verdict: published })
      }
      handler.onMessage(message, peer)
    },
    onClose(peer) {
      processes.delete(peer)
      subscribers.delete(peer)
      handler.onClose(peer)
    },
  })
  return {
    ...port,
    askToEnd() {
      const [oldest] = processes
      if (oldest !== asked && oldest !== undefined) notify(oldest, { type: 'stop' })
      asked = oldest
      return oldest !== undefined
    },
    publish(notice) {
      if (notice.type === 'verdict') published = notice.verdict
      for (const peer of subscribers) notify(peer, notice)
    },
  }
}
