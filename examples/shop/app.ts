// app.ts
import { connectCluster, reachableAddress, type Leadership } from 'conclave'
import Fastify from 'fastify'
import { z } from 'zod'

const SHARDS = [['green tea', 'coffee'], ['teapot'], ['black tea', 'mug']]
type Search = { Params: { word: string; shard?: string } }

const cluster = await connectCluster({ closeOnSignal: true })
const shop = cluster.service('shop')
const audit = cluster.queue('audit')
const settings = await cluster.config('shop', { schema: z.object({ maxHits: z.int().min(1) }) }).watch()
await cluster.lock('migrate').withLock(() => console.log(`${process.pid} migrates the database`))
await audit.work({ searched: (word: string) => console.log(`somebody searched for ${word}`) })

const app = Fastify()
// Any replica accepts a search, and passes it to the leader.
app.post<Search>('/search/:word', async ({ params: { word } }) => {
  const response = await shop.fetchLeader(`/gather/${encodeURIComponent(word)}`, { method: 'POST' })
  await audit.add('searched', word)
  return new Response(response.body, { status: response.status })
})
// The leader fans it out. If a replica dies, another one searches its shard.
app.post<Search>('/gather/:word', ({ params: { word } }) =>
  shop.asLeader(async ({ fencingToken }) => {
    const parts = SHARDS.map((_, shard) => shop.fetch(`/shards/${shard}/${encodeURIComponent(word)}`))
    const hits = (await Promise.all(parts.map(async part => (await part).json()))).flat()
    return { hits: hits.slice(0, settings.current?.value.maxHits), term: String(fencingToken) }
  }),
)
app.get<Search>('/shards/:shard/:word', ({ params: { shard, word } }) =>
  (SHARDS[Number(shard)] ?? []).filter(product => product.includes(word)),
)
app.get('/version', () => 'version 1')

await app.listen({ host: await reachableAddress(cluster.zk), port: Number(process.env['PORT'] ?? 0) })
await shop.register(app.server)
const announce = ({ fencingToken }: Leadership) => console.log(`${process.pid} leads in term ${fencingToken}`)
await shop.lead(announce)
