// An action over Moleculer's TCP transporter, with its default JSON serializer.

const LOOPBACK = '127.0.0.1'

/** By default, Moleculer announces itself by UDP, listens on all interfaces, and dials host names. It has an option only for UDP. */
function createBroker(require, nodeID, urls) {
  const net = require('node:net')
  const { createServer } = net
  net.createServer = (...parameters) => {
    const server = createServer(...parameters)
    const listen = server.listen.bind(server)
    server.listen = ({ port }, callback) => listen({ port: port ?? 0, host: LOOPBACK }, callback)
    return server
  }
  const { ServiceBroker, Transporters } = require('moleculer')
  class LoopbackTransporter extends Transporters.TCP {
    getNodeAddress() {
      return LOOPBACK
    }
  }
  const transporter = new LoopbackTransporter({ udpDiscovery: false, urls })
  return new ServiceBroker({ nodeID, logger: false, transporter })
}

export async function serve(require) {
  const broker = createBroker(require, 'callee', [])
  broker.createService({ name: 'bench', actions: { echo: ({ params }) => params } })
  await broker.start()
  return `${LOOPBACK}:${broker.transit.tx.opts.port}/callee`
}

export async function connect(require, address) {
  const broker = createBroker(require, 'caller', [address])
  await broker.start()
  await broker.waitForServices('bench', 60_000)
  return message => broker.call('bench.echo', message)
}
