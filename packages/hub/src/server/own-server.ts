import { randomBytes } from 'node:crypto'
import { HUB_NODE_ID, sessionsOfNode } from '@conclave/cluster'
import { availableMemory, nodeNetwork, type Network } from '@conclave/core'
import { EmbeddedServer, type Rationing } from '@conclave/server'
import { DEFAULT_WORKER_TIMEOUT_MS, MIN_WORKER_TIMEOUT_MS, type HubSettings } from '../hub-options.ts'
import { DiskReserve } from './disk-reserve.ts'
import type { HubServer } from './hub-server.ts'
import { memoryClient } from './memory-client.ts'
import { superDigestOf } from './superuser.ts'
import { memorySharesOf, shortageFor } from './room-rules.ts'

/** The leader shares its thread with the server, so no network can come between them. */
const SESSION_MS = 40_000

/** Starts the embedded server of a hub. Other programs of the hub's user reach it through the folder, as with `embedded:`. */
export async function startOwnServer({
  dataDir,
  workerTimeoutMs,
  sasl,
  logger,
}: HubSettings): Promise<HubServer> {
  const superPassword = randomBytes(32).toString('hex')
  let accept!: HubServer['accept']
  const listen: Network['listen'] = (endpoint, onConnection) =>
    nodeNetwork.listen(endpoint, (accept = onConnection))
  let memoryFill = 0
  const reserve = new DiskReserve(dataDir, logger)
  const refusalOf: Rationing['refusalOf'] = (write, memory) => {
    reserve.onWrite(write.bytes)
    const shortage = shortageFor(write, { memory, disk: reserve.fullness })
    return shortage && `${shortage} is nearly full`
  }
  await reserve.makeRoom()
  const server = await EmbeddedServer.start({
    dataDir,
    // File permissions do not protect sockets on Windows.
    ...(process.platform === 'win32' ? { port: 0 } : { socket: true }),
    minSessionTimeoutMs: MIN_WORKER_TIMEOUT_MS,
    maxSessionTimeoutMs: Math.max(workerTimeoutMs, DEFAULT_WORKER_TIMEOUT_MS),
    expiryStepMs: 250,
    superDigest: superDigestOf(superPassword),
    sasl: sasl && { users: { [sasl.username]: sasl.password } },
    logger,
    platform: { network: { ...nodeNetwork, listen } },
    rationing: {
      memoryShares: memorySharesOf(availableMemory()),
      refusalOf,
      onMemoryFill: fill => (memoryFill = fill),
      freeBytesIfShort: () => reserve.freeBytesIfShort,
    },
  })
  await reserve.start()
  return {
    client: { ...memoryClient(server.endpoint, dataDir, accept), sessionTimeoutMs: SESSION_MS },
    get shortage() {
      return reserve.fullness === 'roomy' ? server.shortage : 'disk'
    },
    get memoryFill() {
      return memoryFill
    },
    hasQuorum: true,
    closed: server.closed,
    accept,
    superPassword,
    // This process has the lock of the folder, which proves the end of the previous hub, even in another container.
    async prepare(zk, cluster) {
      for (const sessionId of await sessionsOfNode(zk, cluster, HUB_NODE_ID)) server.expireSession(sessionId)
    },
    close: () => reserve.close().then(() => server.close()),
  }
}
