// Writes the folder `data` with release 1b21cb6. Needs Linux and Apache ZooKeeper. Usage: node write-data.mjs CHECKOUT

import { writeHubs, writer } from '../data/writing-hubs.mjs'
import * as writing from '../data/writing.mjs'
import * as earlier from '../eecf225/write-additions.mjs'
import { writeAdditions, writeEphemeralRecords, writeTargets } from './write-additions.mjs'

await writing.writeStoppedCluster(writer, { attempts: 2 })
await writeHubs({ writeAdditions, backlogOptions: { expiresAt: earlier.expiresAt } })
await writing.takeSnapshot(writer)
await writing.writeZnodes(writer)
await writing.writeRunningCluster(writer, 'running')
await writing.writeRunningCluster(writer, 'secured', { auth: writing.AUTH })
await writeTargets((await writing.openCluster(writer, 'programs')).cluster)
await writeEphemeralRecords()
await earlier.writeOverdueTasks()
writing.saveAndExit(writer, import.meta.url)
