import { isStillRunning, ownIdentity, pidScope } from '@conclave/core'
import type { HostProcess, Testimony } from '../members/member-process.ts'

/** This process, as witnesses on its host can look it up. `undefined` if the system allows no such proof. */
export function ownHostProcess(): HostProcess | undefined {
  const scope = pidScope()
  if (scope === undefined) return undefined
  const { pid, incarnation } = ownIdentity()
  return { pidScope: scope, pid, start: incarnation }
}

/** What this process, which is `self`, knows about another process. */
export function testify(self: HostProcess | undefined, { pidScope, pid, start }: HostProcess): Testimony {
  if (self === undefined || self.pidScope !== pidScope) return 'none'
  // The wall clock can jump, so a start time by that clock is no evidence.
  return isStillRunning(start === undefined ? { pid } : { pid, incarnation: start }) ? 'running' : 'gone'
}
