// A bare TLS server with the same kind of key as a hub. It prints its port.

import { createServer } from 'node:tls'
import { certify, newPrivateKey } from '../../packages/hub/dist/access/hub-key.js'
import { createPrivateKey } from 'node:crypto'

const { privateKey, certificate: cert } = certify(newPrivateKey())
const key = createPrivateKey({ key: Buffer.from(privateKey, 'base64url'), type: 'pkcs8', format: 'der' })
const options = { key: key.export({ type: 'pkcs8', format: 'pem' }), cert, ca: [], ecdhCurve: 'X25519' }
const server = createServer(options, socket => socket.on('error', () => {}).write('.'))
server.listen(0, '127.0.0.1', () => console.log(server.address().port))
