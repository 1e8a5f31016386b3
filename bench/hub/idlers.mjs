// Many idle applications in one process: `idlers.mjs URL COUNT`. Each has its own tunnel, and has added one delayed task.

import { constants, setPriority } from 'node:os'
import { connectCluster } from 'conclave'

// Real applications have their own machines, so they must not take the hub's core.
setPriority(constants.priority.PRIORITY_LOW)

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
