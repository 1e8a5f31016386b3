// A replica whose searches go through the leader to all replicas, as in the shop's example. It also serves shards.

import { createServer } from 'node:http'
import { hostname } from 'node:os'
import { pathToFileURL } from 'node:url'

const { BUILD, PORT } = process.env
const { connectCluster, reachableAddress } = await import(
  pathToFileURL(`${BUILD}/packages/conclave/dist/bundle.js`).href
)
const cluster = await connectCluster({ closeOnSignal: true })
const shop = cluster.service('shop')
const shards = shop.shards(6, () => {})
const self = `${hostname()}:${PORT}`
const KEYS = Array.from({ length: 100 }, (_, key) => String(key))
const keys = [...new Map(KEYS.map(key => [shards.shardOf(key), key])).values()]
const POST = { method: 'POST', timeoutMs: 5_000 }

async function textOf(response) {
  if (!response.ok) throw new Error(await response.text())
  return response.text()
}

const routes = {
  part: () => self,
  search: () => shop.fetchLeader('/gather', POST).then(textOf),
  gather: () =>
    shop.asLeader(async ({ fencingToken }) => {
      await Promise.all([shop.fetch('/part').then(textOf), shop.fetchAll('/part')])
      return `${self} ${fencingToken}`
    }),
  owners: async () =>
    (await Promise.all(keys.map(key => shop.fetchOwner(key, `/own/${key}`, POST).then(textOf)))).join(' '),
  own: key => shards.asOwner(key, () => self),
}

async function respond(url, response) {
  const [, route, key] = url.split('/')
  try {
    response.end(await routes[route](key))
  } catch (error) {
    response.writeHead(error.statusCode ?? 500, error.headers).end(error.message)
  }
}

const server = createServer(({ url }, response) => void respond(url, response))
await shop.register(server.listen(Number(PORT), await reachableAddress(cluster.zk)))
await Promise.all([shards.serve(), shop.lead()])
