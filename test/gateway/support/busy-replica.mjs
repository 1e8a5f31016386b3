// A service that leads, holds a lock and a TTL lock, and watches a configuration.
import { createServer } from 'node:http'
import { hostname } from 'node:os'
import { connectCluster } from 'conclave'
import { Config, Lock, TtlLocks } from 'conclave/recipes'
import { z } from 'zod'

const cluster = await connectCluster({ closeOnSignal: true })
const till = cluster.service('till')
await new Lock(cluster.zk, '/locks/stock').acquire()
await new TtlLocks(cluster.zk, '/deploys').acquire([`staging-${process.pid}`], {
  owner: `${hostname()}:${process.pid}`,
  ttlMs: 60_000,
})
await new Config(cluster.zk, 'limits', { schema: z.object({ max: z.number() }) }).watch()
const server = createServer((_, response) => response.end())
await new Promise(resolve => server.listen(process.env.PORT, '127.0.0.1', resolve))
await till.register(server)
await till.lead()
