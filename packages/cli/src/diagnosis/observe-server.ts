import type { ServerFacts } from '@conclave/cluster'
import { formatEndpoint, messageOf, nodeClock } from '@conclave/core'
import { askServer, type Asked } from '@conclave/launcher'

/** What a server has answered. */
export interface ObservedServer {
  readonly server: string
  /** Why the connection failed. The other fields are then absent. */
  readonly failure?: string
  /** The server has answered no four-letter word, not even with a refusal. */
  readonly closesConnections?: boolean
  /** The time to connect and to get an answer, in milliseconds. */
  readonly answerMs?: number
  /** The answers to `srvr`, `mntr` and `isro`. A server may refuse them. */
  readonly report?: string
}

/** A server that does not answer within this time, in milliseconds, counts as unreachable. */
export const ANSWER_TIMEOUT_MS = 3_000

/** Asks a server about itself. */
export async function observeServer(
  asked: Asked,
  words: readonly string[] = ['srvr', 'mntr', 'isro'],
): Promise<ObservedServer> {
  const server = formatEndpoint(asked)
  let report = ''
  let answerMs = Infinity
  try {
    // Ask one after the other: the server may limit the number of connections.
    for (const word of words) {
      const startedMs = nodeClock.nowMs()
      report += `${await askServer(asked, word, ANSWER_TIMEOUT_MS)}\n`
      // A single slow answer can have many reasons. The fastest one shows what the network and the server can do.
      answerMs = Math.min(answerMs, nodeClock.nowMs() - startedMs)
    }
  } catch (error) {
    return { server, failure: messageOf(error) }
  }
  return report.trim() === '' ? { server, closesConnections: true } : { server, answerMs, report }
}

/** `standalone`, `leader`, `follower` or `observer`. `undefined` if the server does not report its role. */
export function roleOf({ report = '' }: ObservedServer): string | undefined {
  return /^Mode: (.+)$/m.exec(report)?.[1]
}

/** A single server that refuses writes lacks a disk, and no quorum. */
export function serverFactsOf(observed: ObservedServer): ServerFacts {
  const { server: address, failure, report = '' } = observed
  if (failure !== undefined) return { address, state: 'unreachable', failure }
  if (report.includes('not currently serving requests')) return { address, state: 'notServing' }
  const isReadOnly = /^(ro|Mode: read-only)$/m.test(report) && roleOf(observed) !== 'standalone'
  return { address, state: isReadOnly ? 'readOnly' : 'serving' }
}
