import { existsSync } from 'node:fs'
import { setTimeout as sleep } from 'node:timers/promises'
import { connectCluster } from 'conclave'

// The node that joins last gives the copy its name, and the other node serves `q`.
const [first, last] = [await connectCluster(), await connectCluster()]
await first.queue('one').work(() => {})
await last.queue('two').work(() => {})
await first.queue('q').work(async ({ name, file }, { attempt }) => {
  console.log(`began ${name}`)
  while (!existsSync(file)) await sleep(10)
  return { pid: process.pid, attempt }
})
