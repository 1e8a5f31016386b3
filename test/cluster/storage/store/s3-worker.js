import { createHash } from 'node:crypto'
import { connectCluster } from 'conclave'

const [connect, valuesFolder] = process.argv.slice(2)
const cluster = await connectCluster({ connect })
await cluster
  .queue('q')
  .work({ digestOf: text => createHash('sha1').update(text).digest('hex') }, { concurrency: 1, valuesFolder })
