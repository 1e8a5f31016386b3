import { randomBytes } from 'node:crypto'
import { hostname } from 'node:os'
import { isHubUrl, parseConnectSetting } from '@conclave/client'
import { UsageError, type TlsSource } from '@conclave/core'
import type { HubOptions } from '@conclave/hub'
import { PeerFolder } from '@conclave/hub/peers'

type Placed = HubOptions & { readonly port: number }

/** Returns the options of a hub on servers that somebody else runs. Throws `UsageError`. */
export function withServers(servers: string, tls: TlsSource | undefined, options: Placed): Placed {
  const connect = parseConnectSetting(servers)
  if (isHubUrl(connect) || connect.startsWith('embedded:') || connect.replace(/\/$/, '').includes('/'))
    throw new UsageError(
      '--connect of a hub needs ZooKeeper servers without a chroot, as in zk1:2181,zk2:2181,zk3:2181',
    )
  if (new PeerFolder(options.dataDir).data !== 'none')
    throw new UsageError(
      `--connect would ignore the cluster in ${options.dataDir}: name another folder, and move the cluster with a backup`,
    )
  const node = { nodeId: `hub@${hostname()}-${randomBytes(3).toString('hex')}` }
  // Other hubs could not read a store in this hub's folder.
  return { ...options, storeFolder: undefined, ensemble: () => Promise.resolve({ connect, tls, node }) }
}
