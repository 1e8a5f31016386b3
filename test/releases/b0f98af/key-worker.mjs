// Serves the queue `q` with the release whose main module is the first argument. A task with an input runs until that file exists.

import { existsSync, writeSync } from 'node:fs'
import { eventually } from '@conclave/testing'

const { connectCluster } = await import(process.argv[2])
const cluster = await connectCluster()
await cluster.queue('q').work(async (file, { signal, attempt }) => {
  writeSync(1, 'began\n')
  await eventually(() => signal.aborted || existsSync(file))
  return { pid: process.pid, attempt }
})
