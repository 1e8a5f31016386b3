import { askServer, type Asked } from '@conclave/launcher'
import { ANSWER_TIMEOUT_MS } from '../../diagnosis/observe-server.ts'
import type { Watchers } from './znode-findings.ts'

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
