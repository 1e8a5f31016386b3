// Writes the folder `data` with release eecf225. Needs Linux and Apache ZooKeeper. Usage: node write-data.mjs CHECKOUT

import { writeHubs, writer } from '../data/writing-hubs.mjs'
import * as writing from '../data/writing.mjs'
import { expiresAt, writeAdditions, writeOverdueTasks } from './write-additions.mjs'

await writing.writeStoppedCluster(writer, { attempts: 2 })
await writeHubs({ writeAdditions, backlogOptions: { expiresAt } })
await writing.takeSnapshot(writer)
await writing.writeZnodes(writer)
await writing.writeRunningCluster(writer, 'running')
await writing.writeRunningCluster(writer, 'secured', { auth: writing.AUTH })
await writeOverdueTasks()
writing.saveAndExit(writer, import.meta.url)
