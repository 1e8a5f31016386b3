import { connectCluster } from 'conclave'

const cluster = await connectCluster({
  connect: process.env.CONCLAVE_CONNECT ?? 'embedded:./data',
})
await cluster.queue('orders').work({ ship: ({ item }) => console.log(`shipping ${item}`) })
for (const signal of ['SIGINT', 'SIGTERM']) process.once(signal, () => void cluster.close())
