import { connectCluster } from 'conclave'

async function countWords(input, { signal }) {
  const url = `http://127.0.0.1:${process.env.SERVICE_PORT ?? 8000}`
  const response = await fetch(url, { method: 'POST', body: JSON.stringify(input), signal })
  if (!response.ok) throw new Error(`the service has answered with status ${response.status}`)
  return response.json()
}

const cluster = await connectCluster()
await cluster.queue('texts').work({ countWords }, { concurrency: 4 })
for (const signal of ['SIGINT', 'SIGTERM']) process.once(signal, () => void cluster.close())
