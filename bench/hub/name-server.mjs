// Answers DNS queries for the names `server-N`, on port 53 of its host: `name-server.mjs FILE`. The JSON file lists their addresses.

import { createSocket } from 'node:dgram'
import { readFileSync } from 'node:fs'

const HEADER_BYTES = 12
const TYPE_A = 1
const socket = createSocket('udp4')

socket.on('message', (query, client) => {
  const addresses = JSON.parse(readFileSync(process.argv[2], 'utf8'))
  const typeAt = query.indexOf(0, HEADER_BYTES) + 1
  const address = addresses[/server-(\d)/.exec(query.toString('latin1', HEADER_BYTES, typeAt))?.[1]]
  const hasRecord = address !== undefined && query.readUInt16BE(typeAt) === TYPE_A
  const header = [query[0], query[1], 0x85, address ? 0x80 : 0x83, 0, 1, 0, Number(hasRecord), 0, 0, 0, 0]
  const record = hasRecord
    ? [0xc0, HEADER_BYTES, 0, TYPE_A, 0, 1, 0, 0, 0, 1, 0, 4, ...address.split('.')]
    : []
  const question = query.subarray(HEADER_BYTES, typeAt + 4)
  socket.send(Buffer.from([...header, ...question, ...record]), client.port, client.address)
})
socket.bind(53, () => console.log('ready'))
