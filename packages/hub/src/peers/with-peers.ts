import { existsSync } from 'node:fs'
import type { OpenS3 } from '@conclave/cluster'
import { adaptLogger, availableMemory, nodeDisk, UsageError } from '@conclave/core'
import type { HubOptions } from '../hub-options.ts'
import { memoryWarning, planMemory } from './memory-plan.ts'
import { recallAddresses } from './peer-addresses.ts'
import { PeerFolder } from './peer-folder.ts'
import { findSelf, listenHostOf, parsePeers } from './peer-list.ts'
import { parseSecrets } from './peer-secret.ts'
import { settleSingleData } from './single-data.ts'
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
  /** Default: all of the machine or the container. */
  readonly memoryBytes: number | undefined
  /** Opens the store if it is a bucket. */
  readonly openS3: OpenS3
}

/** Returns the options of one of three hubs. Throws `UsageError` and `NewerFormatError`. @internal */
export async function withPeers(options: Placed, given: PeerOptions): Promise<Placed> {
  const { openS3 } = given
  const { dataDir, store, cluster = 'default', restore, sasl } = options
  const peers = parsePeers(given.peers, options.port)
  const secrets = parseSecrets(given.secret)
  if (sasl !== undefined)
    throw new UsageError('hubs with --peers have no SASL: move this cluster with a backup and --restore')
  const folder = new PeerFolder(dataDir)
  recallAddresses(folder, peers)
  const self = await findSelf(peers, given.self || undefined)
  const memoryBytes = given.memoryBytes ?? availableMemory()
  const { znodeBytes } = planMemory(memoryBytes)
  const logger = adaptLogger(options.logger)
  const warning = memoryWarning(memoryBytes, availableMemory())
  if (warning !== undefined)
    logger.log('warn', warning, { remedy: 'give the hub more memory, or lower --memory' })
  const { installedZooKeeper } = await import('@conclave/launcher/apache')
  const installation = installedZooKeeper()
  if (store && !store.includes('://')) await nodeDisk.makeFolder(store)
  if (folder.data === 'single') await settleSingleData(dataDir, znodeBytes)
  const [first, ...others] = peers.map(({ host, port }) => ({ host, port }))
  return {
    ...options,
    host: options.host || listenHostOf(self),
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
