// Real Java reloads the certificate of a hub's server.
// @module-tag apache-zookeeper

import { randomBytes, randomInt, X509Certificate } from 'node:crypto'
import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import { connect } from 'node:tls'
import { eventually, findZooKeeper, temporaryFolder } from '@conclave/testing'
import { expect, test } from 'vitest'
/* oxlint-disable no-restricted-imports -- a hub renews once a day, so the test runs its server without it */
import { PeerFolder } from '../../packages/hub/src/peers/peer-folder.ts'
import { parsePeers, portOf } from '../../packages/hub/src/peers/peer-list.ts'
import { PeerServer } from '../../packages/hub/src/peers/peer-server.ts'
import { testElectionPort } from '../../packages/hub/src/peers/port-tests.ts'
import { ServerCertificate } from '../../packages/hub/src/peers/server-certificate.ts'

const DAY_MS = 86_400_000
const PATIENCE = { timeoutMs: 120_000, everyMs: 5 }
const [OLD, NEW] = [randomBytes(32).toString('hex'), randomBytes(32).toString('hex')]

/** The first of three servers. It runs alone, so only the test talks to its election port. */
async function startServer(secrets: string[]) {
  const data = temporaryFolder()
  const network = `127.${randomInt(1, 255)}.${randomInt(1, 255)}`
  const peers = parsePeers([1, 2, 3].map(host => `${network}.${host}`).join(), 17_000)
  const folder = new PeerFolder(data.path)
  await folder.create('a test')
  const server = new PeerServer(folder, { peers, self: peers[0]!, secrets, installation: findZooKeeper()! })
  const endpoint = { host: peers[0]!.host, port: portOf(peers[0]!, 'election') }
  const testWith = (...own: string[]) =>
    testElectionPort(
      new ServerCertificate(folder, { peers, self: peers[1]!, secrets: own }).network,
      endpoint,
    )
  await server.start(256)
  return {
    certificate: server.certificate,
    testWith,
    untilListening: () =>
      eventually(async () => (await testWith(...secrets)).port === 'open', { ...PATIENCE, everyMs: 200 }),
    /** Rejects if the server's key does not fit its certificate. */
    async shownSerial() {
      const pem = readFileSync(server.certificate.path)
      const socket = connect({ ...endpoint, cert: pem, key: pem, rejectUnauthorized: false })
      await once(socket, 'secureConnect')
      const { serialNumber } = socket.getPeerCertificate()
      socket.on('error', () => {}).end()
      return serialNumber
    },
    async [Symbol.asyncDispose]() {
      await server.kill()
      await data.remove()
    },
  }
}

test.for([
  ['one secret', [NEW]],
  ['a change of the secret', [NEW, OLD]],
] as const)('renewals - the server serves each of 100 certificates, with %s', async ([, secrets]) => {
  await using server = await startServer([...secrets])
  await server.untilListening()
  const failures: string[] = []
  for (let renewal = 0; renewal < 100; renewal++) {
    // A certificate is valid for 90 days, so these days lie in the past.
    await server.certificate.renew(Date.now() - (1 + (renewal % 50)) * DAY_MS)
    const { serialNumber } = new X509Certificate(readFileSync(server.certificate.path))
    const shown = () => server.shownSerial().catch(error => void failures.push(String(error)))
    await eventually(async () => failures.length > 0 || (await shown()) === serialNumber, PATIENCE)
  }
  expect(failures).toEqual([])
  for (const secret of secrets) expect(await server.testWith(secret)).toEqual({ port: 'open' })
})

test('renewals - files that change during a reload leave a key that fits', async () => {
  await using server = await startServer([NEW])
  await server.untilListening()
  for (let renewal = 0; renewal < 100; renewal++) {
    await server.certificate.install(Date.now() - (1 + (renewal % 50)) * DAY_MS)
    expect(await server.testWith(NEW)).toEqual({ port: 'open' })
  }
})

test('renewals - an open port does not pass the test of a server with another secret', async () => {
  await using server = await startServer([NEW])
  await server.untilListening()
  expect(await server.testWith(OLD)).toEqual({ port: 'open', failure: expect.any(String) })
})
