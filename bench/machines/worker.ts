// Runs the tasks of `replica.ts`. Each result is as large as its input.

import { connectCluster } from 'conclave'

const cluster = await connectCluster({ closeOnSignal: true })
await cluster.queue('q').work({ shout: (text: string) => text.toUpperCase() }, { concurrency: 4 })
