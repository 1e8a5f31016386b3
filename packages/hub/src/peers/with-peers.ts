import { existsSync } from 'node:fs'
import type { OpenS3 } from '@conclave/cluster'
import { adaptLogger, availableMemory, nodeDisk, UsageError, type Endpoint } from '@conclave/core'
import { fetchBackup } from '../backups/backup-destination.ts'
import { checkRestorable } from '../backups/check-restorable.ts'
import { bucketAccessOf, type HubOptions } from '../hub-options.ts'
import { memoryWarning, planMemory } from './memory-plan.ts'
import { recallAddresses } from './peer-addresses.ts'
import { PeerFolder } from './peer-folder.ts'
import { findSelf, listenHostOf, loopbackOf, parsePeers, portOf } from './peer-list.ts'
import { parseSecrets } from './peer-secret.ts'
import type { PeerServerOptions } from './peer-server.ts'
import { checkSingleData } from './single-data.ts'
import { superviseServer } from './supervisor.ts'

type Placed = HubOptions & { readonly port: number }

/** The settings of one of three hubs, as its operator has written them. @internal */
export interface PeerOptions {
  /** The three hubs, as in `hub1,hub2,hub3`. */
  readonly peers: string
  /** One secret, or the new and the old secret of a change. */
  readonly secret: string | undefined
  /** Default: the name or an address of this machine. */
  readonly self: string | undefined
  /** Names the machine of a container. */
  readonly machine?: string | undefined
  /** Default: all of the machine or the container. */
  readonly memoryBytes: number | undefined
  /** Opens the store if it is a bucket. */
  readonly openS3: OpenS3
}

/** The checked settings of one of three hubs. @internal */
export interface Peering extends PeerServerOptions {
  readonly machine?: string | undefined
  readonly memoryBytes: number
  readonly openS3: OpenS3
  /** Where the hub listens for applications. */
  readonly listen: Endpoint
  /** Where the hub reaches its own ZooKeeper. */
  readonly server: Endpoint
}

/** Throws `UsageError` and `NewerFormatError`. @internal */
export async function resolvePeering(options: Placed, given: PeerOptions): Promise<Peering> {
  const { machine, openS3 } = given
  const { dataDir, store, sasl } = options
  const peers = parsePeers(given.peers, options.port)
  const secrets = parseSecrets(given.secret)
  if (sasl !== undefined)
    throw new UsageError('hubs with --peers have no SASL: move this cluster with a backup and --restore')
  recallAddresses(new PeerFolder(dataDir), peers)
  const self = await findSelf(peers, given.self || undefined)
  const memoryBytes = given.memoryBytes ?? availableMemory()
  planMemory(memoryBytes)
  const logger = adaptLogger(options.logger)
  const warning = memoryWarning(memoryBytes, availableMemory())
  if (warning !== undefined)
    logger.log('warn', warning, { remedy: 'give the hub more memory, or lower --memory' })
  const { installedZooKeeper } = await import('@conclave/launcher/apache')
  const installation = installedZooKeeper()
  if (store && !store.includes('://')) await nodeDisk.makeFolder(store)
  const listen = { host: options.host || listenHostOf(self), port: self.port }
  const server = { host: loopbackOf(self), port: portOf(self, 'client') }
  return { peers, self, machine, secrets, installation, memoryBytes, openS3, listen, server }
}

/** Returns the options of one of three hubs. Throws `UsageError`. @internal */
export async function withPeers(options: Placed, peering: Peering): Promise<Placed> {
  const { dataDir, store, cluster = 'default', restore } = options
  const { peers, listen, memoryBytes } = peering
  const folder = new PeerFolder(dataDir)
  const singleEpoch = folder.data === 'single' ? await checkSingleData(options, planMemory(memoryBytes)) : 0
  // Only a former single hub has objects of its own. Another data folder would look like a copy of the cluster.
  const hasOwnStore = existsSync(options.storeFolder!)
  const [first, ...others] = peers.map(({ host, port }) => ({ host, port }))
  return {
    ...options,
    ...listen,
    storeFolder: hasOwnStore ? options.storeFolder : undefined,
    leavesDefaultStore: hasOwnStore && !store && folder.data !== 'none' && folder.hasPermission,
    ...(options.address === undefined && { address: first, also: others }),
    ensemble: () =>
      superviseServer({
        ...{ ...peering, dataDir, store, cluster, singleEpoch },
        hasBackup: restore !== undefined,
        async checkBackup(signal) {
          await using backup = await fetchBackup(restore!, bucketAccessOf(options), signal)
          await checkRestorable(backup.file, {
            source: restore!,
            hasStore: store !== undefined || hasOwnStore,
          })
        },
        logger: adaptLogger(options.logger),
      }),
  }
}
