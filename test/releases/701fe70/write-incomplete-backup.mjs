// Writes `data/incomplete.backup` with release 701fe70, which saved a cluster without its store and noted no gap.
// Usage: node write-incomplete-backup.mjs CHECKOUT

import { cpSync, mkdtempSync, readdirSync, rmSync } from 'node:fs'
import { syncBuiltinESMExports } from 'node:module'
import os from 'node:os'
import { join } from 'node:path'
import { fileURLToPath, pathToFileURL } from 'node:url'

os.hostname = () => 'writer'
syncBuiltinESMExports()
const release = await import(pathToFileURL(join(process.argv[2], 'packages/conclave/dist/index.js')).href)
const data = fileURLToPath(new URL('./data', import.meta.url))
const folder = mkdtempSync(join(os.tmpdir(), 'conclave-release-'))
cpSync(data, folder, { recursive: true })
process.chdir(folder)
for (const entry of readdirSync('store', { recursive: true, withFileTypes: true }))
  if (/(pages|values)$/.test(entry.parentPath)) rmSync(join(entry.parentPath, entry.name))

const server = await release.EmbeddedServer.start({ dataDir: 'server', port: 0 })
const cluster = await release.connectCluster({
  connect: server.connectString,
  cluster: 'queues',
  storeFolder: 'store',
})
await release.actingAs('writer', () => cluster.backup(join(data, 'incomplete.backup')))
await cluster.close()
await server.close()
rmSync(folder, { recursive: true })
