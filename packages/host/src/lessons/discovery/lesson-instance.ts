// The process of one instance in the lesson on discovery. It answers each request with its id, and registers itself.

import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { ZooKeeper } from '@conclave/client'
import type { Endpoint } from '@conclave/core'
import { ServiceRegistry } from '@conclave/discovery'

/** The first argument of this program, as JSON. */
export interface InstanceSettings {
  readonly server: Endpoint
  readonly serviceName: string
  readonly id: string
}

/** The shortest timeout that a server grants by default. A dead instance stays in the registry for this long. */
const SESSION_MS = 4_000
/** Long enough for a busy machine. */
const CONNECT_MS = 40_000

const { server, serviceName, id } = JSON.parse(process.argv[2] ?? '') as InstanceSettings
// The lesson is over, or its process has died.
process.on('disconnect', () => process.exit())
const http = createServer((_request, response) => response.end(id))
await once(http.listen(0, '127.0.0.1'), 'listening')
const { address, port } = http.address() as AddressInfo
const zk = await ZooKeeper.connect(
  { resolve: () => Promise.resolve([server]) },
  { sessionTimeoutMs: SESSION_MS, establishTimeoutMs: CONNECT_MS },
)
await new ServiceRegistry(zk, '/services').register({ serviceName, id, address, port })
process.send!(`http://${address}:${port}/`)
