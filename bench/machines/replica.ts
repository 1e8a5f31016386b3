// A service with a leader, shards and large tasks. Each path has the form `/ROUTE/ID`.

import { createHash } from 'node:crypto'
import { createServer } from 'node:http'
import { hostname } from 'node:os'
import { codeOf } from '@conclave/core'
import { connectCluster, Lock, NotLeaderError, reachableAddress } from 'conclave'

const options = JSON.parse(process.env['CONNECT_OPTIONS'] ?? '{}') as object
const cluster = await connectCluster({ closeOnSignal: true, ...options })
const service = cluster.service('shop')
const shards = service.shards(16, () => undefined)
const queue = cluster.queue('q')

/** One megabyte that does not compress. */
const inputOf = (id: string): string =>
  createHash('shake256', { outputLength: 750_000 }).update(id).digest('base64')

async function textOf(response: Response): Promise<string> {
  if (!response.ok) throw new Error(await response.text())
  return response.text()
}

/** Repeats the write after a lost connection, as an application must. */
async function write(id: string): Promise<void> {
  try {
    await cluster.zk.ensurePath(`/writes/${id}`)
  } catch (error) {
    if (codeOf(error) !== 'CONNECTION_LOSS') throw error
    return write(id)
  }
}

const routes: Record<string, (id: string) => Promise<string>> = {
  host: async () => hostname(),
  leader: () => service.fetchLeader('/asLeader', { method: 'POST' }).then(textOf),
  asLeader: () => service.asLeader(({ fencingToken }) => `${hostname()} ${fencingToken}`),
  write: id => service.fetchOwner(id, `/asOwner/${id}`, { method: 'POST' }).then(textOf),
  asOwner: id => shards.asOwner(id, ({ fencingToken }) => write(id).then(() => `${id} ${fencingToken}`)),
  shardOf: async id => String(shards.shardOf(id)),
  owner: id => service.fetchOwner(id, `/ownerHost/${id}`, { method: 'POST' }).then(textOf),
  ownerHost: id => shards.asOwner(id, () => hostname()),
  // The replica keeps the lock if it runs on the host with this name.
  async keepLock(host) {
    if (host === hostname()) await new Lock(cluster.zk, '/lock').acquire()
    return hostname()
  },
  lock: () => new Lock(cluster.zk, '/lock').withLock(() => hostname()),
  writes: async () => (await cluster.zk.getChildren('/writes')).children.join(),
  add: id => queue.add('shout', inputOf(id), { id }).then(() => id),
  note: id => queue.add('shout', id, { id }).then(() => id),
  async lostNotes(list) {
    const ids = list.split(',')
    const results = await Promise.all(ids.map(id => queue.task(id).result()))
    return ids.filter((id, at) => results[at] !== id.toUpperCase()).join()
  },
  // Adds about 4 MiB to the backlog. Each input is too small to count as a large value.
  async fill(id) {
    const input = inputOf(id).slice(0, 20_000)
    await Promise.all(Array.from({ length: 200 }, () => queue.add('shout', input, { delayMs: 86_400_000 })))
    return id
  },
  hold: id => queue.add('shout', inputOf(id), { id, delayMs: 86_400_000 }).then(() => id),
  release: id => queue.task(id).runNow().then(String),
  check: async id => String((await queue.task(id).result()) === inputOf(id).toUpperCase()),
}

const server = createServer((request, response) => {
  const [, route, id = ''] = request.url!.split('/')
  routes[route!]!(id).then(
    text => response.end(text),
    (error: unknown) =>
      response.writeHead(503, error instanceof NotLeaderError ? error.headers : {}).end(String(error)),
  )
})
await service.register(server.listen(Number(process.env['PORT']), await reachableAddress(cluster.zk)))
await Promise.all([shards.serve(), service.lead()])
