import { addAbortListener } from 'node:events'
import { readFileSync } from 'node:fs'
import { createServer } from 'node:http'
import { connect } from 'node:net'
import { pipeline } from 'node:stream/promises'
import { connectCluster, reachableAddress } from 'conclave'
import * as decoding from 'lib0/decoding'
import * as encoding from 'lib0/encoding'
import pg from 'pg'
import { WebSocketServer } from 'ws'
import * as Y from 'yjs'
import { AWARENESS, Presence } from './presence.js'

const db = new pg.Pool({ connectionString: process.env.DATABASE_URL }).on('error', console.error)
await db.query(`SELECT pg_advisory_xact_lock(hashtext('documents'));
  CREATE TABLE IF NOT EXISTS shards (shard int PRIMARY KEY, token numeric NOT NULL);
  CREATE TABLE IF NOT EXISTS edits (shard int, id bigserial, name text, data bytea, PRIMARY KEY (shard, id))`)
const CLAIM = `INSERT INTO shards VALUES ($1, $2) ON CONFLICT (shard) DO UPDATE SET token = GREATEST(shards.token, $2)`
// FOR SHARE makes the next owner's claim wait for this write.
const SAVE = `INSERT INTO edits (shard, name, data) SELECT shard, $3, $4 FROM shards WHERE shard = $1 AND token = $2 FOR SHARE`

const roomOf = (rooms, name) =>
  rooms.get(name) ??
  rooms.set(name, { doc: new Y.Doc(), clients: new Set(), presence: new Presence() }).get(name)

async function load({ shard, fencingToken }) {
  await db.query(CLAIM, [shard, fencingToken])
  const { rows } = await db.query('SELECT name, data FROM edits WHERE shard = $1 ORDER BY id', [shard])
  const rooms = new Map()
  for (const { name, data } of rows) Y.applyUpdate(roomOf(rooms, name).doc, data)
  return rooms
}

const cluster = await connectCluster({ closeOnSignal: true })
const documents = cluster.service('documents')
const shards = documents.shards(64, load, {
  unload: ({ state }) => state.forEach(({ doc }) => doc.destroy()),
})

// These numbers are the message types of y-websocket.
const [SYNC, ASK, ANSWER, UPDATE] = [0, 0, 1, 2]
const syncMessage = (type, data) =>
  encoding.encode(encoder => {
    encoding.writeUint8Array(encoder, Uint8Array.of(SYNC, type))
    encoding.writeVarUint8Array(encoder, data)
  })

async function receive(client, name, message, { shard, state, fencingToken }) {
  const { doc, clients, presence } = roomOf(state, name)
  if (message[0] === AWARENESS) return presence.receive(client, message)
  if (message[0] !== SYNC) return
  const data = decoding.readVarUint8Array(decoding.createDecoder(message.subarray(2)))
  if (message[1] === ASK) return client.send(syncMessage(ANSWER, Y.encodeStateAsUpdate(doc, data)))
  // This throws for a malformed update, which would break each later load.
  const { structs, ds } = Y.decodeUpdate(data)
  if (structs.length + ds.clients.size === 0) return
  const { rowCount } = await db.query(SAVE, [shard, fencingToken, name, data])
  if (rowCount === 0) throw new Error(`shard ${shard} has a newer owner`)
  Y.applyUpdate(doc, data)
  const update = syncMessage(UPDATE, data)
  for (const each of clients) each.send(update)
}

function join(client, name, { state, moveSignal }) {
  const { doc, clients, presence } = roomOf(state, name)
  const onMove = addAbortListener(moveSignal, () => client.close(1012))
  clients.add(client.on('error', console.error))
  client.on('close', () => (clients.delete(client), onMove[Symbol.dispose]()))
  client.on('message', message => {
    // After a failure, the client reconnects, and sends whatever the owner lacks.
    shards
      .asOwner(name, owned => receive(client, name, message, owned))
      .catch(error => {
        if (!moveSignal.aborted) console.error(error)
        client.close(1011)
      })
  })
  client.send(syncMessage(ASK, Y.encodeStateVector(doc)))
  presence.join(client)
}

// /edit/NAME works on any replica, which passes the bytes on. /own/NAME is the owner's route.
const sockets = new WebSocketServer({ noServer: true, maxPayload: 1 << 20 })
async function upgrade(request, socket, head) {
  const [, route, name] = /^\/(edit|own)\/([\w-]{1,100})$/.exec(request.url) ?? []
  if (route === undefined) return socket.end('HTTP/1.1 404 Not Found\r\n\r\n')
  const accept = owned => sockets.handleUpgrade(request, socket, head, client => join(client, name, owned))
  if (route === 'own') return shards.asOwner(name, accept)
  const { host, port, signal } = await documents.findOwner(name)
  const owner = connect({ host, port, noDelay: true })
  const headers = Object.entries(request.headers).map(([key, value]) => `${key}: ${String(value)}\r\n`)
  owner.write(`GET /own/${name} HTTP/1.1\r\n${headers.join('')}\r\n`, 'latin1')
  owner.write(head)
  await pipeline(socket, owner, socket, { signal })
}

const [page, script] = ['index.html', 'bundle.js'].map(file => readFileSync(new URL(file, import.meta.url)))
const server = createServer(({ url }, response) => {
  const [type, body] = url === '/bundle.js' ? ['text/javascript', script] : ['text/html', page]
  response.writeHead(200, { 'content-type': type }).end(body)
})
server.on('upgrade', (request, socket, head) => {
  socket.on('error', () => {})
  upgrade(request, socket, head).catch(() => socket.destroy())
})
await documents.register(server.listen(process.env.PORT ?? 0, await reachableAddress(cluster.zk)))
await shards.serve()
