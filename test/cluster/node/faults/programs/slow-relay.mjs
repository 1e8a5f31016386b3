// Passes connections to a server on this host. While the file `flag` exists, reading the registry of workers takes
// long, and later requests of the connection wait behind each read. Its argument is JSON.

import { once } from 'node:events'
import { existsSync } from 'node:fs'
import { connect, createServer } from 'node:net'
import { pipeline } from 'node:stream'
// oxlint-disable-next-line no-restricted-imports -- the delay is the fault
import { setTimeout as delay } from 'node:timers/promises'

const [GET_DATA, ADD_WATCH] = [4, 106]
/** A leader watches the registry, and then reads each worker. If all requests were slow, the leases would end before its term. */
const DELAYS_MS = { [ADD_WATCH]: 1_000, [GET_DATA]: 400 }
const SLOW_REQUESTS_PER_WATCH = 14
const LENGTH_BYTES = 4
const OPCODE_OFFSET = 8
const { host, port, serverPort, flag } = JSON.parse(process.argv[2])
const toServer = { host: '127.0.0.1', port: serverPort, noDelay: true }

async function* slowDown(chunks) {
  let rest = Buffer.alloc(0)
  let slowRequests = 0
  for await (const chunk of chunks) {
    rest = Buffer.concat([rest, chunk])
    while (rest.length >= LENGTH_BYTES && rest.length >= LENGTH_BYTES + rest.readUInt32BE()) {
      const request = rest.subarray(0, LENGTH_BYTES + rest.readUInt32BE())
      rest = rest.subarray(request.length)
      const opcode = request.includes('/workers') && request.readInt32BE(OPCODE_OFFSET)
      if (opcode === ADD_WATCH) slowRequests = SLOW_REQUESTS_PER_WATCH
      if (opcode in DELAYS_MS && slowRequests-- > 0 && existsSync(flag)) await delay(DELAYS_MS[opcode])
      yield request
    }
  }
}

const relay = createServer({ noDelay: true }, client => {
  const server = connect(toServer)
  const end = () => [client, server].forEach(socket => socket.destroy())
  pipeline(client, slowDown, server, end)
  pipeline(server, client, end)
})
await once(relay.listen(port, host), 'listening')
process.stdout.write('ready\n')
