// A service with eight shards.
import { createServer } from 'node:http'
import { connectCluster } from 'conclave'

const cluster = await connectCluster({ closeOnSignal: true })
const rooms = cluster.service('rooms')
const server = createServer((_, response) => response.end())
await new Promise(resolve => server.listen(process.env.PORT, '127.0.0.1', resolve))
await rooms.register(server)
await rooms.shards(8, () => ({})).serve()
