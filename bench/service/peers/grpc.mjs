// A unary call with Protocol Buffers, on one HTTP/2 connection.

import { promisify } from 'node:util'

const SCHEMA = {
  nested: {
    Message: { fields: { text: { type: 'string', id: 1 } } },
    Bench: { methods: { Echo: { requestType: 'Message', responseType: 'Message' } } },
  },
}

function load(require) {
  const grpc = require('@grpc/grpc-js')
  return { grpc, Bench: grpc.loadPackageDefinition(require('@grpc/proto-loader').fromJSON(SCHEMA)).Bench }
}

export async function serve(require) {
  const { grpc, Bench } = load(require)
  const server = new grpc.Server()
  server.addService(Bench.service, { Echo: ({ request }, answer) => answer(null, request) })
  const port = await promisify(server.bindAsync).call(
    server,
    '127.0.0.1:0',
    grpc.ServerCredentials.createInsecure(),
  )
  return `ipv4:127.0.0.1:${port}`
}

export function connect(require, address) {
  const { grpc, Bench } = load(require)
  const client = new Bench(address, grpc.credentials.createInsecure(), { 'grpc.enable_http_proxy': 0 })
  return promisify(client.Echo).bind(client)
}
