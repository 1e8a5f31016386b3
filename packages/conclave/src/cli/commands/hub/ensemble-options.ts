import { randomBytes } from 'node:crypto'
import { existsSync } from 'node:fs'
import { hostname } from 'node:os'
import { isHubUrl, parseConnectSetting } from '@conclave/client'
import { adaptLogger, availableMemory, nodeDisk, UsageError, type TlsSource } from '@conclave/core'
import type { HubOptions } from '@conclave/hub'
import {
  findSelf,
  listenHostOf,
  memoryWarning,
  parsePeers,
  parseSecrets,
  PeerFolder,
  planMemory,
  recallAddresses,
  SECRET_VARIABLE,
  settleSingleData,
  superviseServer,
} from '@conclave/hub'
import { installedZooKeeper } from '@conclave/launcher/apache'
import { openS3 } from '../../../s3/open-s3.ts'
import type { HubValues } from './options.ts'

type Placed = HubOptions & { readonly port: number }

/** Returns the options of one of three hubs. Throws `UsageError` and `NewerFormatError`. */
export async function withPeers(values: HubValues, options: Placed): Promise<Placed> {
  const { dataDir, store, cluster = 'default', restore, sasl } = options
  const peers = parsePeers(values.peers!, options.port)
  const secrets = parseSecrets(process.env[SECRET_VARIABLE])
  if (!store)
    throw new UsageError('--peers needs --store: s3://bucket/prefix, or a folder that all three hubs share')
  if (sasl !== undefined)
    throw new UsageError('hubs with --peers have no SASL: move this cluster with a backup and --restore')
  const folder = new PeerFolder(dataDir)
  recallAddresses(folder, peers)
  const self = await findSelf(peers, values.self || undefined)
  const memoryBytes = values.memory ?? availableMemory()
  const { znodeBytes } = planMemory(memoryBytes)
  const logger = adaptLogger(options.logger)
  const warning = memoryWarning(memoryBytes, availableMemory())
  if (warning !== undefined)
    logger.log('warn', warning, { remedy: 'give the hub more memory, or lower --memory' })
  const installation = installedZooKeeper()
  if (!store.includes('://')) await nodeDisk.makeFolder(store)
  if (folder.data === 'single') await settleSingleData(dataDir, znodeBytes)
  const [first, ...others] = peers.map(({ host, port }) => ({ host, port }))
  return {
    ...options,
    host: values.host || listenHostOf(self),
    port: self.port,
    // Only a former single hub has objects of its own. Another data folder would look like a copy of the cluster.
    storeFolder: existsSync(options.storeFolder!) ? options.storeFolder : undefined,
    ...(options.address === undefined && { address: first, also: others }),
    ensemble: () =>
      superviseServer({
        ...{ dataDir, peers, self, secrets, installation, store, cluster, openS3, memoryBytes },
        hasBackup: restore !== undefined,
        logger,
      }),
  }
}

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
