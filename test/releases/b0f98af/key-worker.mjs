// Serves the queue `q` with the release whose main module is the first argument. A task with an input runs until that file exists.

import { existsSync } from 'node:fs'
import { setTimeout } from 'node:timers/promises'

const { connectCluster } = await import(process.argv[2])
const cluster = await connectCluster()
await cluster.queue('q').work(async (file, { signal, attempt }) => {
  console.log('began')
  while (!existsSync(file)) await setTimeout(20, undefined, { signal })
  return { pid: process.pid, attempt }
})
console.log('ready')
