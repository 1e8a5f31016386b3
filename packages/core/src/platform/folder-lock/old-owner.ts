import { existsSync, readdirSync, readFileSync } from 'node:fs'
import { basename, resolve } from 'node:path'
import { isUnixSocket, type Endpoint } from '../../network.ts'
import { identityOf, isStillRunning, type ProcessIdentity } from '../process-identity.ts'
import { askListener } from './kernel-lock.ts'
import { HOST_PID_NAMESPACE, ifRevealed, type Site } from './site.ts'
import type { Verdict } from './verdict.ts'

/** Judges a server of 0.4.0 or earlier. It holds no kernel lock, and its lock file names no container. */
export async function verdictOfOldOwner(
  folder: string,
  owner: ProcessIdentity,
  ours: Site,
): Promise<Verdict> {
  const isRunning = isStillRunning(owner)
  if (owner.incarnation === undefined || ours.boot === undefined) return isRunning ? 'here' : 'gone'
  if (!owner.incarnation.startsWith(ours.boot)) return ours.isLocalDisk ? 'gone' : 'unknown'
  const endpoint = ifRevealed(() => endpointOf(folder, owner))
  if (endpoint !== undefined && isUnixSocket(endpoint)) {
    const host = resolve(folder, basename(endpoint.host))
    const answer = await askListener({ host, port: 0 })
    if (answer !== 'free') return isRunning ? 'here' : 'elsewhere'
    // A server that stops removes its socket first. But the socket is also missing in a copy of the folder.
    if (existsSync(host) || (isRunning && (await askListener(endpoint)) === 'held')) return 'gone'
  }
  if (isRunning) return 'here'
  if (runsInChildNamespace(owner)) return 'elsewhere'
  if (ours.pidNamespace === HOST_PID_NAMESPACE) return 'gone'
  // The owner ran in another container if it is older than this container, or if its pid was taken here at its start.
  const start = startOf(owner)
  const isForeign = start < startOf(identityOf(1)) || startOf(identityOf(owner.pid)) < start
  if (isForeign || endpoint === undefined || isUnixSocket(endpoint)) return 'unknown'
  // This is no proof. But everything fits a crash in this container, which must not block an upgrade.
  return (await askListener(endpoint)) === 'free' ? 'gone' : 'unknown'
}

function endpointOf(folder: string, owner: ProcessIdentity): Endpoint | undefined {
  const text = readFileSync(resolve(folder, 'conclave-server.json'), 'utf8')
  const address = JSON.parse(text) as ProcessIdentity & Endpoint
  return address.pid === owner.pid && address.incarnation === owner.incarnation ? address : undefined
}

/** Such a process has another pid here. The last number of `NSpid` is the pid that the process itself knows. */
function runsInChildNamespace(owner: ProcessIdentity): boolean {
  const pids = readdirSync('/proc').map(Number).filter(Number.isInteger)
  return pids.some(pid => {
    if (!isStillRunning({ ...owner, pid })) return false
    const status = ifRevealed(() => readFileSync(`/proc/${pid}/status`, 'latin1')) ?? ''
    return /^NSpid:.*\t(\d+)$/m.exec(status)?.[1] === String(owner.pid)
  })
}

/** In clock ticks since the boot. `NaN` if there is no such process. */
function startOf({ incarnation }: ProcessIdentity): number {
  return Number(incarnation?.split('/')[1])
}
