// Adds tasks with inputs of 1 KB from a generator. Arguments: the connect string, the cluster's name, and the number of tasks.
import { randomBytes } from 'node:crypto'
import { connectCluster } from '@conclave/cluster'

const [connect, cluster, count] = process.argv.slice(2)

function* tasks() {
  for (let left = Number(count); left > 0; left--)
    yield { task: 'ignore', input: randomBytes(750).toString('base64') }
}

const connected = await connectCluster({ connect, cluster })
const { length } = await connected.queue('many', { waitMs: 300_000 }).addMany(tasks())
process.stdout.write(JSON.stringify({ length, peakMb: Math.round(process.resourceUsage().maxRSS / 1_024) }))
await connected.close()
