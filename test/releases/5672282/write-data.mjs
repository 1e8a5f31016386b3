// Writes the folder `data` with release 5672282. Needs Linux and Apache ZooKeeper. Usage: node write-data.mjs CHECKOUT

import { writeHubs, writer } from '../data/writing-hubs.mjs'
import * as writing from '../data/writing.mjs'
import * as earlier from '../eecf225/write-additions.mjs'
import { writeEphemeralRecords, writeTargets } from '../1b21cb6/write-additions.mjs'
import { writeAgentFiles, writeRunningService } from '../25b5bb7/write-additions.mjs'
import { writeMarkers, writePlanAndLogs, writeStorelessHubs } from '../118ab70/write-additions.mjs'
import { OFFLINE_UP } from './values.mjs'
import { writeAdditions } from './write-additions.mjs'

await writeAgentFiles()
await writePlanAndLogs(OFFLINE_UP)
await writing.writeStoppedCluster(writer, { attempts: 2 })
await writeHubs({ writeAdditions, backlogOptions: { expiresAt: earlier.expiresAt } })
await writeStorelessHubs()
await writeMarkers('cli/dist')
await writing.takeSnapshot(writer)
await writing.writeZnodes(writer)
await writing.writeRunningCluster(writer, 'running')
await writing.writeRunningCluster(writer, 'secured', { auth: writing.AUTH })
await writeTargets((await writing.openCluster(writer, 'programs')).cluster)
await writeEphemeralRecords()
await writeRunningService()
await earlier.writeOverdueTasks()
writing.saveAndExit(writer, import.meta.url)
