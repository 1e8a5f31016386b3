// The commands' side of an agent's control port. Each connection carries one request, except for a `FileSession`.

import { ConclaveError, connectSealed, nodeClock } from '@conclave/core'
import { describeEntry, type AgentEntry } from '../entries/agent-entries.ts'

/** An agent answers at once, unless it is frozen or the machine is overloaded. */
export const ANSWER_TIMEOUT_MS = 10_000

export type ControlRequest =
  | { readonly type: 'hello' }
  /** The agent answers once it has the names of its programs for itself. */
  | { readonly type: 'claimed' }
  | { readonly type: 'down' }
  /** Opens a `FileSession`. */
  | { readonly type: 'file' }
  | {
      readonly type: 'logs'
      readonly name: string | undefined
      readonly lines: number
      readonly follows: boolean
    }
  /** See `OutputMemory.failure`. */
  | {
      readonly type: 'failure'
      readonly name: string
      readonly sinceMs: number
      readonly isOfRestart?: boolean
    }

/** Output has one byte in each character. Only a request that follows the output gets further answers. */
export interface ControlAnswer {
  readonly output: string
}

/** Resolves when the agent ends the connection, with `false` if it has never answered. Rejects if the agent is silent. */
export function ask(
  entry: AgentEntry,
  request: ControlRequest,
  { onOutput, signal }: { readonly onOutput?: (bytes: Buffer) => void; readonly signal?: AbortSignal } = {},
): Promise<boolean> {
  return new Promise((resolve, reject) => {
    let hasAnswered = false
    const peer = connectSealed(entry.control, answer => {
      hasAnswered = true
      timer.cancel()
      onOutput?.(Buffer.from((answer as ControlAnswer).output, 'latin1'))
    })
    if (peer === undefined) return resolve(false)
    const end = (): void => void peer.socket.destroy()
    const timer = nodeClock.setTimer(ANSWER_TIMEOUT_MS, () => {
      reject(unanswered(entry))
      end()
    })
    signal?.addEventListener('abort', end)
    peer.socket.on('close', () => {
      timer.cancel()
      signal?.removeEventListener('abort', end)
      resolve(hasAnswered)
    })
    peer.send(request)
  })
}

export function unanswered(entry: AgentEntry): ConclaveError {
  return new ConclaveError(
    `the agent of ${describeEntry(entry)} does not answer; if it stays frozen, kill it, which also ends its replicas`,
    { code: 'AGENT_UNREACHABLE' },
  )
}

/** Drops the entries whose port belongs to no agent any more. A frozen agent stays. */
export async function verified(entries: readonly AgentEntry[]): Promise<readonly AgentEntry[]> {
  const answers = await Promise.all(entries.map(entry => ask(entry, { type: 'hello' }).catch(() => true)))
  return entries.filter((_, index) => answers[index])
}
