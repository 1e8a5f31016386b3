import { connectCluster } from 'conclave'

const cluster = await connectCluster({
  connect: process.env.CONCLAVE_CONNECT ?? 'embedded:./data',
})
await cluster.queue('mails').work({ send: ({ to }) => console.log(`sending to ${to}`) }, { concurrency: 20 })
for (const signal of ['SIGINT', 'SIGTERM']) process.once(signal, () => void cluster.close())
