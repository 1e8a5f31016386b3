// Knocks at ports in several protocols, and prints as JSON which attempts have got something.
// Usage: node knock.mjs HOST:PORT,... [PEM with a certificate and its key ...]

import { readFileSync } from 'node:fs'
import { connect } from 'node:net'
import { connect as connectTls } from 'node:tls'

/** The type of a TLS record that only refuses, and its length. */
const TLS_ALERT = 21
const TLS_ALERT_BYTES = 7

/** A request of ZooKeeper for a new session. Its only fields above zero are its length, the timeout and the password's length. */
const sessionRequest = Buffer.alloc(48)
sessionRequest.writeInt32BE(44, 0)
sessionRequest.writeInt32BE(10_000, 16)
sessionRequest.writeInt32BE(16, 28)

const PLAIN_REQUESTS = {
  'four-letter word': 'mntr\n',
  session: sessionRequest,
  HTTP: 'GET /commands/configuration HTTP/1.0\r\n\r\n',
}

/** Resolves to whether the server has sent anything but a refusal. */
function getsAnswer(address, request) {
  const socket = connect(address, () => socket.write(request))
  let received = Buffer.alloc(0)
  return new Promise(resolve => {
    socket.on('error', () => {}).on('close', () => resolve(false))
    socket.on('data', chunk => {
      received = Buffer.concat([received, chunk])
      if (received[0] === TLS_ALERT && received.length <= TLS_ALERT_BYTES) return
      resolve(true)
      socket.destroy()
    })
  })
}

/** In TLS 1.2, a client finishes its handshake only after the server has accepted it. */
function isAccepted(address, pem) {
  const options = { ...address, cert: pem, key: pem, rejectUnauthorized: false, maxVersion: 'TLSv1.2' }
  return new Promise(resolve => {
    const socket = connectTls(options, () => (resolve(true), socket.destroy()))
    socket.on('error', () => {}).on('close', () => resolve(false))
  })
}

const [addresses, ...files] = process.argv.slice(2)
const successes = []
for (const target of addresses.split(',')) {
  const [host, port] = target.split(':')
  const address = { host, port: Number(port) }
  for (const [name, request] of Object.entries(PLAIN_REQUESTS)) {
    if (await getsAnswer(address, request)) successes.push(`${target} ${name}`)
  }
  if (await isAccepted(address)) successes.push(`${target} TLS`)
  for (const file of files)
    if (await isAccepted(address, readFileSync(file))) successes.push(`${target} ${file}`)
}
process.stdout.write(`${JSON.stringify(successes)}\n`)
