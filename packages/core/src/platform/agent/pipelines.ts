import { readlinkSync } from 'node:fs'
import type { Stat } from './process-list.ts'

type Member = Pick<Stat, 'pid' | 'parent'>

/** Whether the process is a later stage of a shell pipeline among `members`. Only Linux can tell. */
export function readsFromPeer(pid: number, members: readonly Member[]): boolean {
  const input = descriptorOf(pid, 0)
  if (input?.startsWith('pipe:') !== true) return false
  // The loop also visits what it adds.
  const own = new Set([pid])
  for (const ancestor of own) for (const each of members) if (each.parent === ancestor) own.add(each.pid)
  return members.some(peer => !own.has(peer.pid) && [1, 2].some(fd => descriptorOf(peer.pid, fd) === input))
}

function descriptorOf(pid: number, fd: number): string | undefined {
  try {
    return readlinkSync(`/proc/${pid}/fd/${fd}`)
  } catch {
    // The process has ended, or has closed the descriptor.
    return undefined
  }
}
