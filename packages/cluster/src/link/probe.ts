import { codeOf, messageOf, type Clock, type Endpoint, type Network } from '@conclave/core'
import { Link } from './link.ts'
import type { Greeting, GreetingAnswer } from './messages.ts'

/** A live process on the same host or network answers much sooner. */
const PROBE_TIMEOUT_MS = 1_000

/** The result of probing an address. */
export type ProbeAnswer =
  | { readonly type: 'node'; readonly nodeId: string; readonly incarnation: string }
  /** The host is alive, and no process listens. */
  | { readonly type: 'refused' }
  /** The connection ended before an answer. */
  | { readonly type: 'cut' }
  /** Nothing is known about the process: a firewall, a dead host and a frozen process look like this. */
  | { readonly type: 'unknown'; readonly reason: string }

/** Asks which node listens at an address. `network` connects only to nodes of the same cluster. */
export function probe(
  { network, clock }: { readonly network: Network; readonly clock: Clock },
  endpoint: Endpoint,
): Promise<ProbeAnswer> {
  return new Promise(resolve => {
    const finish = (answer: ProbeAnswer): void => {
      timer.cancel()
      link.destroy()
      resolve(answer)
    }
    const timer = clock.setTimer(PROBE_TIMEOUT_MS, () => finish({ type: 'unknown', reason: 'no answer' }))
    const link = new Link(network.connect(endpoint), clock, {
      onConnect: () => link.send({ type: 'identify' } satisfies Greeting),
      onMessage: header => {
        const answer = header as GreetingAnswer
        if (answer.type !== 'identity') return finish({ type: 'unknown', reason: `answer ${answer.type}` })
        finish({ type: 'node', nodeId: answer.nodeId, incarnation: answer.incarnation })
      },
      onClose: error => finish(answerOf(error)),
    })
    link.start()
  })
}

function answerOf(error: Error | undefined): ProbeAnswer {
  const code = codeOf(error)
  if (code === 'ECONNREFUSED') return { type: 'refused' }
  if (error === undefined || code === 'ECONNRESET' || code === 'EPIPE') return { type: 'cut' }
  return { type: 'unknown', reason: messageOf(error) }
}
