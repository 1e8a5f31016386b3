// Answers calls with the library of any release, and notes each run. Usage: node call-worker.mjs CHECKOUT FILE

import { appendFileSync } from 'node:fs'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'

function double(number) {
  appendFileSync(file, `${number}\n`)
  return 2 * number
}

const [checkout, file] = process.argv.slice(2)
const { connectCluster } = await import(pathToFileURL(join(checkout, 'packages/conclave/dist/index.js')).href)
const cluster = await connectCluster()
await cluster.queue('q').work({ double }, { concurrency: 100 })
