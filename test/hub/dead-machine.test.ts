// @module-tag root

import { expect, onTestFinished, test } from 'vitest'
import { addressOf, Hosts } from '../cluster/support/hosts.ts'

const ENTRIES = new URL('../../packages/conclave/dist/', import.meta.url)
const DOOMED =
  "require('node:http').createServer((_, r) => r.end('doomed')).listen(8080, () => console.log('up'))"

/** Opens a connection to the doomed instance, which it prefers. Then it stops its server, and calls again at SIGUSR2. */
const caller = (calls: string): string => `
import { once } from 'node:events'
import { createServer } from 'node:http'
import { connectCluster, ServiceRegistry } from '${ENTRIES.href}index.js'
import { inMemoryServer } from '${ENTRIES.href}entries/testing.js'
createServer((_, response) => response.end('alive')).listen(8080)
const server = await inMemoryServer()
const cluster = await connectCluster({ connect: server.connectString })
for (const [id, address] of [['doomed', '${addressOf(1)}'], ['alive', '127.0.0.1']])
  await new ServiceRegistry(cluster.zk, '/services').register({ serviceName: 'web', id, address, port: 8080 })
const web = cluster.service('web', { strategy: all => all.find(({ id }) => id === 'doomed') ?? all[0] })
const call = init => web.fetch('/', init).then(response => response.text(), error => error.name)
const [first, signalled] = [await call(), once(process, 'SIGUSR2')]
await server.close()
console.log(first)
await signalled
${calls}`

test.each([
  ['a lone request on an open connection moves', 'console.log(await call())'],
  [
    'requests that their caller cancels avoid it',
    `let answer
    for (let i = 0; i < 10 && answer !== 'alive'; i++) {
      const giveUp = new AbortController()
      setTimeout(() => giveUp.abort(), 800)
      answer = await call({ method: 'POST', signal: giveUp.signal })
    }
    console.log(answer)`,
  ],
])('a dead machine without a server - %s', async (_, calls) => {
  using hosts = new Hosts(2)
  const start = (host, ...args) => {
    const child = hosts.start(host, [process.execPath, ...args])
    onTestFinished(() => child.kill())
    return child
  }
  await start(1, '-e', DOOMED).line(line => line)
  const client = start(0, '--input-type=module', '-e', caller(calls))
  expect(await client.line(line => line)).toBe('doomed')
  hosts.disconnect(1)
  client.signal('SIGUSR2')
  expect(await client.line(line => (line === 'doomed' ? undefined : line))).toBe('alive')
})
