import { codeOf, messageOf, type Clock, type Endpoint, type Network } from '@conclave/core'
import type { HostProcess, MemberProcess, SharedSession, Testimony } from '../members/member-process.ts'
import { Link } from './link.ts'
import type { Greeting, GreetingAnswer } from './messages.ts'

/** A live process on the same host or network answers much sooner. */
const PROBE_TIMEOUT_MS = 1_000
const HEARTBEAT_MS = 250

export interface ProbeContext {
  /** Connects only to nodes of the same cluster. */
  readonly network: Network
  readonly clock: Clock
}

/** The result of probing an address. */
export type ProbeAnswer =
  | { readonly type: 'node'; readonly nodeId: string; readonly incarnation: string }
  /** No process listens, or a firewall rejects the connection. */
  | { readonly type: 'refused' }
  /** The connection ended before an answer. */
  | { readonly type: 'cut' }
  /** Nothing is known about the process: a firewall, a dead host and a frozen process look like this. */
  | { readonly type: 'unknown'; readonly reason: string }

/** Asks which node listens at an address. */
export async function probe(context: ProbeContext, endpoint: Endpoint): Promise<ProbeAnswer> {
  const outcome = await greet(context, endpoint, { type: 'identify' })
  if (outcome.type !== 'answered') return outcome
  const { answer } = outcome
  if (answer.type !== 'identity') return { type: 'unknown', reason: `answer ${answer.type}` }
  return { type: 'node', nodeId: answer.nodeId, incarnation: answer.incarnation }
}

/** Asks the node at an address whether a process still runs on its host. */
export async function askWitness(
  context: ProbeContext,
  endpoint: Endpoint,
  process: HostProcess,
): Promise<Testimony> {
  const outcome = await greet(context, endpoint, { type: 'testify', process })
  return outcome.type === 'answered' && outcome.answer.type === 'testimony'
    ? outcome.answer.testimony
    : 'none'
}

/**
 * Keeps a link to a process. Resolves when the link has ended, or cannot be opened. With `maxSilenceMs`, it also resolves when the
 * process has not answered for that long.
 */
export function untilUnlinked(
  { network, clock, maxSilenceMs }: ProbeContext & { readonly maxSilenceMs?: (() => number) | undefined },
  { endpoint, incarnation }: MemberProcess,
  signal: AbortSignal,
  onLinked: (session: SharedSession | undefined) => void,
): Promise<'ended' | 'silent'> {
  return new Promise(resolve => {
    const end = (): void => link.destroy()
    const ask = (): void => link.send({ type: 'identify' } satisfies Greeting)
    let [isLinked, silentMs] = [false, 0]
    // It adds up ticks, so a block of this process is no silence of the other.
    const beat = (): void => {
      timer = clock.setTimer(HEARTBEAT_MS, beat)
      if (isLinked && silentMs === 0) ask()
      if ((silentMs += HEARTBEAT_MS) <= maxSilenceMs!()) return
      resolve('silent')
      end()
    }
    let timer = maxSilenceMs && clock.setTimer(HEARTBEAT_MS, beat)
    const link = new Link(network.connect(endpoint), clock, {
      onConnect: ask,
      onMessage: header => {
        const answer = header as GreetingAnswer
        if (answer.type !== 'identity' || answer.incarnation !== incarnation) return end()
        if (!isLinked) onLinked(answer.credentials)
        isLinked = true
        silentMs = 0
      },
      onClose: () => {
        timer?.cancel()
        signal.removeEventListener('abort', end)
        resolve('ended')
      },
    })
    signal.addEventListener('abort', end)
    link.start()
  })
}

type NoAnswer = Exclude<ProbeAnswer, { readonly type: 'node' }>
type Outcome = { readonly type: 'answered'; readonly answer: GreetingAnswer } | NoAnswer

/** Sends one greeting over a connection of its own. */
function greet({ network, clock }: ProbeContext, endpoint: Endpoint, greeting: Greeting): Promise<Outcome> {
  return new Promise(resolve => {
    const finish = (outcome: Outcome): void => {
      timer.cancel()
      link.destroy()
      resolve(outcome)
    }
    const timer = clock.setTimer(PROBE_TIMEOUT_MS, () => finish({ type: 'unknown', reason: 'no answer' }))
    const link = new Link(network.connect(endpoint), clock, {
      onConnect: () => link.send(greeting),
      onMessage: header => finish({ type: 'answered', answer: header as GreetingAnswer }),
      onClose: error => finish(noAnswerOf(error)),
    })
    link.start()
  })
}

function noAnswerOf(error: Error | undefined): NoAnswer {
  const code = codeOf(error)
  if (code === 'ECONNREFUSED') return { type: 'refused' }
  if (error === undefined || code === 'ECONNRESET' || code === 'EPIPE') return { type: 'cut' }
  return { type: 'unknown', reason: messageOf(error) }
}
