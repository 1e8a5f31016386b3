// client.ts
import { connectCluster } from 'conclave'

const cluster = await connectCluster()
const shop = cluster.service('shop')
console.log(await (await shop.fetch('/search/tea', { method: 'POST' })).text())
for (const { response, error } of await shop.fetchAll('/version'))
  console.log(response ? await response.text() : error.message)
await cluster.close()
