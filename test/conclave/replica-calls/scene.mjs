import { once } from 'node:events'
import { connectCluster } from 'conclave'
import { ServiceRegistry } from 'conclave/discovery'

let services = 0

/** Resolves with the port. The server and its connections close after the test. */
export async function listen(context, server, host = '127.0.0.1') {
  const sockets = new Set()
  server.on('connection', socket => sockets.add(socket.on('error', () => {})))
  context.after(() => {
    server.close()
    for (const socket of sockets) socket.destroy()
  })
  await once(server.listen(0, host), 'listening')
  return server.address().port
}

/** Returns a service with one instance, which also leads. `listing` has its port. */
export async function serviceAt(context, listing, transport = 'http') {
  const cluster = await connectCluster()
  context.after(() => cluster.close())
  const name = `shop-${process.pid}-${++services}`
  const address = { address: '127.0.0.1', port: null, sslPort: null, ...listing }
  await new ServiceRegistry(cluster.zk, '/services').register({ serviceName: name, ...address })
  await cluster.election(name, { data: JSON.stringify(address) }).campaign()
  return { cluster, shop: cluster.service(name, { transport }) }
}
