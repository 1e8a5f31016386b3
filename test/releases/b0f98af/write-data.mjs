// Writes the folder `data` with release b0f98af. Needs Linux and Apache ZooKeeper. Usage: node write-data.mjs CHECKOUT

import { writeHubs, writer } from '../data/writing-hubs.mjs'
import * as writing from '../data/writing.mjs'

await writing.writeStoppedCluster(writer, { attempts: 2 })
await writeHubs()
await writing.takeSnapshot(writer)
await writing.writeZnodes(writer)
await writing.writeRunningCluster(writer, 'running')
await writing.writeRunningCluster(writer, 'secured', { auth: writing.AUTH })
writing.saveAndExit(writer, import.meta.url)
