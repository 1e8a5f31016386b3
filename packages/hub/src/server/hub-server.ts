import { ZooKeeper } from '@conclave/client'
import type { HubServiceOptions, JoinOptions } from '@conclave/cluster'
import type { Connection } from '@conclave/core'
import type { HubSettings } from '../hub-options.ts'
import { superuserOf } from './superuser.ts'

/** Where a hub keeps its znodes: in its embedded server, or in an ensemble. */
export interface HubServer {
  /** The options for a client in this process. */
  readonly client: Pick<JoinOptions, 'connect' | 'platform' | 'tls' | 'sessionTimeoutMs'>
  readonly node?: Pick<JoinOptions, 'nodeId' | 'host' | 'advertisedHost' | 'port'>
  readonly limits?: HubServiceOptions['limits']
  readonly isPeer?: HubServiceOptions['isPeer']
  /** Why the hub takes no new work. It must still admit its operators and workers, who can end the shortage. */
  readonly shortage: 'disk' | 'memory' | undefined
  /** The used share of the memory at which the shortage begins. Absent if the backlog has a lower limit of its own. */
  readonly memoryFill?: number
  /** Whether a majority of the servers takes writes. */
  readonly hasQuorum: boolean
  /** See `superuser.ts`. Absent for servers that others run. */
  readonly superPassword: string | undefined
  /** Rejects if the server has ended for good. */
  readonly closed: Promise<unknown>
  /** Serves the connection of an application. */
  accept(connection: Connection): void
  /** Runs before the hub's node joins. Clients from before this call must not go on. */
  prepare(zk: ZooKeeper, cluster: string): Promise<void>
  close(): Promise<void>
}

export function connectTo({ client }: HubServer, { auth, sasl, signal }: HubSettings): Promise<ZooKeeper> {
  const { connect, ...options } = client
  return ZooKeeper.connect(connect, { ...options, auth, sasl, signal })
}

/** The hub's node must not be the superuser, because the dashboard uses its session. Servers that others run have none. */
export async function connectSuperuser(
  server: HubServer,
  settings: HubSettings,
): Promise<ZooKeeper | undefined> {
  const { superPassword } = server
  if (superPassword === undefined) return undefined
  return connectTo(server, { ...settings, auth: [...(settings.auth ?? []), superuserOf(superPassword)] })
}
