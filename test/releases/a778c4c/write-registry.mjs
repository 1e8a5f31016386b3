// Writes `data/registry` with release a778c4c: Consul's store, and instances that registered through Consul and Eureka.
// Usage: node write-registry.mjs CHECKOUT

import { cpSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath, pathToFileURL } from 'node:url'
import { startRelease } from '../data/writing.mjs'

const { zk, folder } = await startRelease()
const { serveRegistry } = await import(
  pathToFileURL(join(process.argv[2], 'packages/registry/dist/bundle.js')).href
)
const { endpoints } = await serveRegistry(zk, { consul: 0, eureka: 0 })

async function send(url, method, body) {
  const response = await fetch(url, { method, body: typeof body === 'string' ? body : JSON.stringify(body) })
  if (!response.ok) throw new Error(`${url} has answered ${response.status}`)
  return response.text()
}
const toConsul = (method, path, body) =>
  send(`http://127.0.0.1:${endpoints.consul.port}/v1/${path}`, method, body)

const { ID } = JSON.parse(await toConsul('PUT', 'session/create', { Name: 'holder' }))
await toConsul('PUT', `kv/app/lock?acquire=${ID}&flags=7`, 'holder')
await toConsul('PUT', 'kv/app/colour', 'red')
// These changes make the release compact its log.
for (let n = 0; n < 150; n++) await toConsul(n % 2 === 0 ? 'PUT' : 'DELETE', 'kv/app/churn')
await toConsul('PUT', 'agent/service/register', { Name: 'web', Port: 1, Meta: { secure: 'true' } })
const lease = { durationInSecs: 3_600 }
await send(`http://127.0.0.1:${endpoints.eureka.port}/eureka/apps/DB`, 'POST', {
  instance: {
    instanceId: 'db',
    hostName: '127.0.0.1',
    vipAddress: 'db',
    port: 2,
    leaseInfo: lease,
    dataCenterInfo: { name: 'dc1' },
  },
})

const target = fileURLToPath(new URL('./data/registry/version-2', import.meta.url))
rmSync(target, { recursive: true, force: true })
cpSync(join(folder, 'server/version-2'), target, { recursive: true })
rmSync(folder, { recursive: true })
process.exit(0)
