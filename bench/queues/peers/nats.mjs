// Request and reply on NATS. It stores nothing, and does not repeat a request.

import { librariesOf } from '../../dist/queues/harness/install.js'
import { deliver } from '../../dist/queues/tasks.js'

const nats = librariesOf('queue-peers')('@nats-io/transport-node')

function natsAt(address) {
  const { port, ca } = JSON.parse(address)
  return nats.connect({ servers: `127.0.0.1:${port}`, tls: ca && { ca } })
}

export async function work(address) {
  const connection = await natsAt(address)
  const callback = (_error, message) => message.respond(JSON.stringify(deliver(message.json())))
  connection.subscribe('deliver', { queue: 'workers', callback })
  await connection.flush()
}

export async function connect(address) {
  const connection = await natsAt(address)
  return {
    run: async (task, input) =>
      (await connection.request(task, JSON.stringify(input), { timeout: 30_000 })).json(),
  }
}
