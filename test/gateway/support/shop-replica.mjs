// The service of the quick start, without its framework: it serves HTTP, joins an election, and works on a queue.
import { createServer } from 'node:http'
import { connectCluster } from 'conclave'

const cluster = await connectCluster({ closeOnSignal: true })
const shop = cluster.service('shop')
await cluster.queue('audit').work({ searched: () => {} })
const server = createServer((_, response) => response.end('tea'))
await new Promise(resolve => server.listen(process.env.PORT, '127.0.0.1', resolve))
await shop.register(server)
await shop.lead()
