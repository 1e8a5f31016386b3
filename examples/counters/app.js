import { createServer } from 'node:http'
import { connectCluster, reachableAddress } from 'conclave'
import pg from 'pg'

const db = new pg.Pool({ connectionString: process.env.DATABASE_URL }).on('error', console.error)
await db.query(`SELECT pg_advisory_xact_lock(hashtext('counters'));
  CREATE TABLE IF NOT EXISTS shards (shard int PRIMARY KEY, token numeric NOT NULL);
  CREATE TABLE IF NOT EXISTS counters (shard int, key text, count int NOT NULL, PRIMARY KEY (shard, key))`)

const CLAIM = `INSERT INTO shards VALUES ($1, $2) ON CONFLICT (shard) DO UPDATE SET token = GREATEST(shards.token, $2)`
// FOR SHARE makes the next owner's claim wait for this write. A write that has timed out may still arrive late.
const SAVE = `INSERT INTO counters SELECT shard, $3, $4 FROM shards WHERE shard = $1 AND token = $2 FOR SHARE
  ON CONFLICT (shard, key) DO UPDATE SET count = GREATEST(counters.count, $4)`

const cluster = await connectCluster({ closeOnSignal: true })
const counters = cluster.service('counters')
const shards = counters.shards(256, async ({ shard, fencingToken }) => {
  // Claim first and read second, so that no earlier owner can write after the read.
  await db.query(CLAIM, [shard, fencingToken])
  const { rows } = await db.query('SELECT key, count FROM counters WHERE shard = $1', [shard])
  return new Map(rows.map(({ key, count }) => [key, count]))
})

async function increment(key, { shard, state, fencingToken }) {
  const count = (state.get(key) ?? 0) + 1
  const { rowCount } = await db.query(SAVE, [shard, fencingToken, key, count])
  if (rowCount === 0) throw new Error(`shard ${shard} has a newer owner`)
  state.set(key, count)
  return count
}

const lastWrites = new Map()
function inTurn(key, write) {
  const turn = Promise.allSettled([lastWrites.get(key)]).then(write)
  lastWrites.set(key, turn)
  return turn.finally(() => lastWrites.get(key) === turn && lastWrites.delete(key))
}

// POST /count/KEY increments a counter and GET reads it, on any replica. /own/KEY is the owner's route.
async function answer({ method, url }) {
  const [, route, key] = new URL(url, 'http://localhost').pathname.split('/').map(decodeURIComponent)
  if (route === 'count' && key) {
    const response = await counters.fetchOwner(key, `/own/${encodeURIComponent(key)}`, { method })
    return [response.status, await response.text()]
  }
  if (route !== 'own' || !key) return [404, 'not found\n']
  const work = owned =>
    method === 'POST' ? inTurn(key, () => increment(key, owned)) : (owned.state.get(key) ?? 0)
  return [200, `${await shards.asOwner(key, work)}\n`]
}

const server = createServer((request, response) => {
  answer(request).then(
    ([status, body]) => response.writeHead(status).end(body),
    error => response.writeHead(error.statusCode ?? 500, error.headers).end(`${error.message}\n`),
  )
})
await counters.register(server.listen(process.env.PORT ?? 0, await reachableAddress(cluster.zk)))
await shards.serve()
