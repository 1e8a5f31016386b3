import { formatEndpoint, messageOf, nodeClock } from '@conclave/core'
import { askServer, type Asked } from '@conclave/launcher'
import type { ObservedServer } from './server-findings.ts'
import type { Watchers } from './znode-findings.ts'

/** A server that does not answer within this time, in milliseconds, counts as unreachable. */
export const ANSWER_TIMEOUT_MS = 3_000

/** Asks a server about itself. */
export async function observeServer(asked: Asked): Promise<ObservedServer> {
  const server = formatEndpoint(asked)
  let report = ''
  let answerMs = Infinity
  try {
    // Ask one after the other: the server may limit the number of connections.
    for (const word of ['srvr', 'mntr', 'isro']) {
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

/**
 * Asks the servers for their watches on data. `isComplete` is `false` if a server does not list its watches. `chroot`
 * is the part of the paths that this client does not see.
 */
export async function observeWatchers(
  servers: readonly Asked[],
  chroot: string,
): Promise<{ readonly watchers: Watchers; readonly isComplete: boolean }> {
  const watchers = new Map<string, Set<bigint>>()
  let isComplete = true
  for (const asked of servers) {
    const answer = await askServer(asked, 'wchp', ANSWER_TIMEOUT_MS).catch(() => '')
    if (answer === '' || answer.includes('is not executed')) isComplete = false
    // Each path is followed by its sessions, which are indented.
    for (const [, path = '', sessions = ''] of answer.matchAll(/^(\/.*)\n((?:\t0x[0-9a-f]+\n)*)/gm)) {
      if (!path.startsWith(`${chroot}/`)) continue
      const known = watchers.get(path.slice(chroot.length)) ?? new Set()
      for (const id of sessions.split(/\s+/)) if (id !== '') known.add(BigInt.asIntN(64, BigInt(id)))
      watchers.set(path.slice(chroot.length), known)
    }
  }
  return { watchers, isComplete }
}
