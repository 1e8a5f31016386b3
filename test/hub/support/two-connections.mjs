import { existsSync, writeSync } from 'node:fs'
import { eventually } from '@conclave/testing'
import { connectCluster } from 'conclave'

// The node that joins last gives the copy its name, and the other node serves `q`.
const [first, last] = [await connectCluster(), await connectCluster()]
await first.queue('one').work(() => {})
await last.queue('two').work(() => {})
await first.queue('q').work(async ({ name, file }, { attempt }) => {
  writeSync(1, `began ${name}\n`)
  await eventually(() => existsSync(file), { timeoutMs: 120_000 })
  return { pid: process.pid, attempt }
})
