// A process with one queue: `application.mjs conclave|bullmq ADDRESS add|work`. It prints one figure.

import { createRequire } from 'node:module'

const TASKS = 1_000
const [system, address, part] = process.argv.slice(2)
const name = `${part}-${process.pid}`

async function conclave() {
  const { connectCluster } = await import('conclave')
  const queue = (await connectCluster({ connect: address })).queue(name)
  return { queue, work: handler => queue.work(handler) }
}

async function bullmq() {
  const peers = createRequire(new URL('../../.cache/queue-peers/', import.meta.url))
  const { Queue, Worker } = await import(peers.resolve('bullmq'))
  const connection = { host: '127.0.0.1', port: Number(address) }
  return {
    queue: new Queue(name, { connection }),
    work: handler => new Worker(name, handler, { connection }),
  }
}

const { queue, work } = await { conclave, bullmq }[system]()
await queue.add('mail', { n: 0 })
if (part === 'add') finish(performance.now())
let done = 0
await work(async () => void (++done === TASKS && finish(process.memoryUsage.rss() / 1e6)))
for (let n = 1; n < TASKS; n++) await queue.add('mail', { n })

function finish(figure) {
  console.log(figure)
  process.exit()
}
