// Many idle applications in one process: `idlers.mjs URL COUNT`. Each has its own tunnel, and has added one delayed task.

import { connectCluster } from 'conclave'

const [connect, count] = process.argv.slice(2)
let started = 0

async function connectSome() {
  while (started++ < Number(count)) {
    const cluster = await connectCluster({ connect })
    await cluster.queue('idlers').add('later', null, { delayMs: 86_400_000 })
  }
}

await Promise.all(Array.from({ length: 10 }, connectSome))
console.log('ready')
setInterval(() => {}, 60_000)
