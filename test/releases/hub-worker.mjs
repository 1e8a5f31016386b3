// Serves a queue with the library of any release. Usage: node hub-worker.mjs CHECKOUT QUEUE

import { existsSync, writeSync } from 'node:fs'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { eventually } from '@conclave/testing'
import { echo, fails, flow, square } from './rolling-tasks.mjs'

/** Runs until the file exists. */
async function hold(file, { signal, attempt }) {
  writeSync(1, `started ${file}\n`)
  await eventually(() => signal.aborted || existsSync(file))
  return { attempt, isAborted: signal.aborted }
}

const [checkout, queue] = process.argv.slice(2)
const { connectCluster } = await import(pathToFileURL(join(checkout, 'packages/conclave/dist/index.js')).href)
const cluster = await connectCluster()
await cluster.queue(queue).work({ echo, fails, flow, hold, square }, { concurrency: 4 })
