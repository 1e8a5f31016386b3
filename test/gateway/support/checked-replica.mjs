// A replica whose check fails while a file exists.

import { existsSync } from 'node:fs'
import { createServer } from 'node:http'
import { connectCluster } from 'conclave'

const cluster = await connectCluster({ closeOnSignal: true })
const check = () => {
  if (existsSync(process.argv[2])) throw new Error('no database')
}
const server = createServer((_, response) => response.end()).listen(process.env.PORT, '127.0.0.1')
await cluster.service('web').register(server, { noticeMs: 0, health: { check, intervalMs: 200 } })
