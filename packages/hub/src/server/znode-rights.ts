import type { HubGrant } from '@conclave/client'
import { hasScope, HUB_ACCESS_PATH } from '@conclave/cluster'

/** `hold`: create an ephemeral znode. `admin`: change an access list. */
export type ZnodeAct = 'read' | 'hold' | 'create' | 'write' | 'admin'

/** Agents follow these. They say who runs, and contain no tasks, settings of the store or keys. */
const SHOWN_TO_AGENTS = ['agents', 'election', 'fleet', 'plan', 'restart']

/** Decides what a secret may do with a znode. The znodes of recipes are open, and those of the cluster are closed. @internal */
export function mayUse(grant: HubGrant, cluster: string, act: ZnodeAct, path: string): boolean {
  if (grant.scope === 'operate') return true
  // Each client reads this to learn whether the server stands alone.
  if (act === 'read' && path === '/zookeeper/config') return true
  const [before, top = '', name, part, child] = path.split('/')
  // Commands check that their cluster exists.
  if (act === 'read' && top === 'conclave' && part === undefined) return true
  // Gateways report the time of the last backup.
  if (act === 'read' && path === `/conclave/${cluster}/backups`) return hasScope(grant, 'figures')
  if (before !== '' || !hasScope(grant, act === 'read' ? 'read' : 'work')) return false
  if (`/${top}` === HUB_ACCESS_PATH) return false
  if (top === '' || top === 'zookeeper') return act === 'read' || (act === 'create' && path === '/')
  if (top !== 'conclave') return true
  if (name !== cluster || act === 'admin') return false
  if (part === 'partitions') return true
  if (act === 'read') return SHOWN_TO_AGENTS.includes(part!)
  return part === 'agents' && child !== undefined && act !== 'create'
}
