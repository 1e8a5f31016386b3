// 100 unchanged y-websocket clients that type into 50 documents. This file runs in the folder of the installed example.

import { createServer } from 'node:http'
import { json } from 'node:stream/consumers'
import { connectCluster } from 'conclave'
import pg from 'pg'
import { WebSocket } from 'ws'
import { WebsocketProvider } from 'y-websocket'
import * as Y from 'yjs'

const KEYSTROKE_INTERVAL_MS = 400

const [socket, ...urls] = process.argv.slice(2)
const cluster = await connectCluster()
const db = new pg.Pool({ connectionString: process.env.DATABASE_URL, max: 1 })
// Each provider listens for the exit.
process.setMaxListeners(0)

/** The two clients of a document use different hosts and different letters. */
const clients = Array.from({ length: 100 }, (_, index) => {
  const [doc, name, host] = [new Y.Doc(), `document-${index >> 1}`, index % urls.length]
  // The clients of one process would otherwise reach each other without a server.
  const provider = new WebsocketProvider(urls[host], name, doc, {
    WebSocketPolyfill: WebSocket,
    disableBc: true,
  })
  return { name, host, provider, text: doc.getText(), letter: 'ab'[index % 2], typed: 0 }
})

function type() {
  for (const client of clients)
    client.text.insert((7 * client.typed++) % (client.text.length + 1), client.letter)
}

let typing

const commands = {
  owners: async () => JSON.parse(String((await cluster.zk.getData('/service-shards/documents')).data)),
  startTyping: () => void (typing = setInterval(type, KEYSTROKE_INTERVAL_MS)),
  /** The last keystrokes reach the database only through the present owners. */
  stopTyping: () => (clearInterval(typing), type()),
  /** Lists the clients that are disconnected, differ from the database, or have typed letters that it lacks. */
  async strays(absentHost) {
    const stored = new Map(clients.map(({ name }) => [name, new Y.Doc()]))
    for (const { name, data } of (await db.query('SELECT name, data FROM edits ORDER BY id')).rows)
      Y.applyUpdate(stored.get(name), data)
    return clients.flatMap(({ name, host, provider, text, letter, typed }) => {
      const saved = stored.get(name).getText().toJSON()
      const lost = typed - (saved.split(letter).length - 1)
      if (host === absentHost || (provider.synced && text.toJSON() === saved && lost === 0)) return []
      return `${name} on host ${host}: ${provider.synced ? 'connected' : 'disconnected'}, ${lost} letters lost`
    })
  },
}

createServer((request, response) => {
  json(request)
    .then(args => commands[request.url.slice(1)](...args))
    .then(
      result => response.end(JSON.stringify(result ?? null)),
      error => response.writeHead(500).end(String(error)),
    )
}).listen(socket, () => process.stdout.write('ready\n'))
