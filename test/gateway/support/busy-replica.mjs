// A service that leads, and holds a lock and a TTL lock.
import { createServer } from 'node:http'
import { hostname } from 'node:os'
import { connectCluster } from 'conclave'
import { Lock, TtlLocks } from 'conclave/recipes'

const cluster = await connectCluster({ closeOnSignal: true })
const till = cluster.service('till')
await new Lock(cluster.zk, '/locks/stock').acquire()
await new TtlLocks(cluster.zk, '/deploys').acquire(['staging'], {
  owner: `${hostname()}:${process.pid}`,
  ttlMs: 60_000,
})
const server = createServer((_, response) => response.end())
await new Promise(resolve => server.listen(process.env.PORT, '127.0.0.1', resolve))
await till.register(server)
await till.lead()
