// A replica that listens first, and then connects. It appends its events to `JOURNAL`.

import { appendFileSync } from 'node:fs'
import { createServer } from 'node:http'
import { hostname } from 'node:os'
import { connectCluster } from 'conclave'

const { JOURNAL, PORT } = process.env
const replica = `${hostname()}:${process.pid}`
const note = event => appendFileSync(JOURNAL, `${JSON.stringify({ event, replica, atMs: Date.now() })}\n`)
const relay = async response => [response.status, await response.text()]
const ok = () => [200, replica]
const routes = { '/version': ok }

async function respond(url, response) {
  try {
    const [status, body] = (await routes[url]?.()) ?? [503, 'not connected']
    response.writeHead(status).end(body)
  } catch (error) {
    response.writeHead(error.statusCode ?? 500, error.headers).end(`${error.code}: ${error.message}`)
  }
}

note('starts')
const server = createServer(({ url }, response) => void respond(url, response)).listen(Number(PORT))

const cluster = await connectCluster({ closeOnSignal: true, establishTimeoutMs: Infinity })
const shop = cluster.service('shop')
const audit = cluster.queue('audit')
// The guide's balancer forwards only `/version` and the paths below `/search/`.
Object.assign(routes, {
  '/search/peer': () => shop.fetch('/version').then(relay),
  '/search/add': () => audit.add('searched').then(ok),
  '/search/leader': () => shop.fetchLeader('/gather', { method: 'POST' }).then(relay),
  '/gather': () => shop.asLeader(ok),
})
await shop.register(server)
await audit.work({ searched() {} })
await shop.lead(() => note('leads'))
