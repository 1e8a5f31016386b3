// @module-tag linux

import { generateKeyPairSync, X509Certificate } from 'node:crypto'
import { once } from 'node:events'
import { cpSync, readdirSync, readFileSync, statSync, writeFileSync } from 'node:fs'
import type { AddressInfo } from 'node:net'
import { join } from 'node:path'
import { connect, createServer } from 'node:tls'
import { TemporaryFolder, testCertificates } from '@conclave/testing'
import { afterEach, beforeEach, expect, test } from 'vitest'
import { readClientConfig } from '../../../host/src/base/client-config.ts'
import { readPemFile } from '../../../host/src/base/text-file.ts'
import { productionServers } from '../../src/ensemble/production-servers.ts'
import { parseAuthority, type Authority } from '../../src/ensemble/tls/authority.ts'
import { createAuthority, DAY_MS, toPem } from '../../src/ensemble/tls/certificates.ts'
import { firstCredentials, writeCredentials } from '../../src/ensemble/tls/credentials.ts'
import { planRenewal, type Renewal } from '../../src/ensemble/tls/renewal.ts'

const LONG_NAME = `${'a'.repeat(60)}.zookeeper.example.com`
const HOSTS = ['zk1', '10.0.0.2', LONG_NAME]
const nowMs = Date.now()

let temporary: TemporaryFolder
let folder: string
beforeEach(() => {
  temporary = new TemporaryFolder()
  folder = join(temporary.path, 'ensemble')
})
afterEach(() => temporary.remove())

const read = (name: string, from = folder): string => readFileSync(join(from, name), 'utf8')

function init(authority?: Authority, days = 30, hosts = HOSTS): string {
  const credentials = firstCredentials(folder, productionServers(hosts.join()), { authority, days, nowMs })
  writeCredentials(credentials)
  for (const host of hosts) writeFileSync(join(folder, host, 'myid'), '1', { mode: 0o600 })
  return credentials.lastDay
}

/** Renews, and returns a copy of the folder from before. */
function renew(authority?: Authority): { step: Renewal['step']; before: string } {
  const before = join(temporary.path, String(readdirSync(temporary.path).length))
  cpSync(folder, before, { recursive: true })
  const renewal = planRenewal(folder, { authority, days: 30, nowMs }, readPemFile)
  writeCredentials(renewal)
  return { step: renewal.step, before }
}

/** Whether the client of one folder and the first server of another accept each other. */
async function canConnect(ofClient: string, ofServer: string): Promise<boolean> {
  const pem = read('zk1/server.pem', ofServer)
  const options = { cert: pem, key: pem, ca: read('zk1/ca.pem', ofServer), requestCert: true }
  const server = createServer({ ...options, maxVersion: 'TLSv1.2' }, socket =>
    socket.on('error', () => {}).resume(),
  )
  await once(server.listen(0, '127.0.0.1'), 'listening')
  const tls = (readClientConfig(join(ofClient, 'client/client.json')).tls as () => object)()
  const socket = connect({
    ...tls,
    host: '127.0.0.1',
    port: (server.address() as AddressInfo).port,
    servername: 'zk1',
  })
  const isConnected = await once(socket, 'secureConnect').then(
    () => true,
    () => false,
  )
  socket.destroy()
  await once(server.close(), 'close')
  return isConnected
}

test(
  'credentials - each server has a certificate for its name or address, and only the owner can read anything',
  { tags: ['ci'] },
  async () => {
    init()
    const [named, numbered, long] = HOSTS.map(host => new X509Certificate(read(`${host}/server.pem`)))
    expect([named!.checkHost('zk1'), named!.checkHost('zk2')]).toEqual(['zk1', undefined])
    expect(numbered!.checkIP('10.0.0.2')).toBe('10.0.0.2')
    expect(long!.checkHost(LONG_NAME)).toBe(LONG_NAME)
    expect(await canConnect(folder, folder)).toBe(true)
    const names = readdirSync(folder, { recursive: true, encoding: 'utf8' })
    expect(names.filter(name => (statSync(join(folder, name)).mode & 0o077) !== 0)).toEqual([])
    for (const name of ['client/ca.pem', 'zk1/ca.pem', 'zk1/quorum-ca.pem'])
      expect(read(name)).not.toContain('PRIVATE KEY')
  },
)

test('credentials - no certificate outlasts its authority, whose key is not copied', () => {
  const authority = createAuthority('old', nowMs - (30 * 365 - 10) * DAY_MS)
  expect(init(authority, 30)).toBe(new Date(authority.chain[0].validTo).toISOString().slice(0, 10))
  expect(new X509Certificate(read('zk1/server.pem')).validTo).toBe(authority.chain[0].validTo)
  expect(readdirSync(join(folder, 'authority'))).toEqual(['quorum-ca-with-key.pem'])
  expect(() => renew()).toThrow('name it with --ca-cert and --ca-key')
})

test('credentials - nothing replaces the secrets of an ensemble', () => {
  expect(() => init(undefined, 30, ['zk1', 'zk2', 'client'])).toThrow(
    "the folder 'client' is for credentials",
  )
  init()
  expect(() => init(undefined, 30, ['zk4', 'zk5', 'zk6'])).toThrow(/client exists/)
})

test(
  "renewal - keeps the password and the client's subject, and works with the old files",
  { tags: ['ci'] },
  async () => {
    init()
    const { step, before } = renew()
    expect(step).toBe('renew')
    expect(read('client/client.json')).toBe(read('client/client.json', before))
    for (const name of ['client/client.pem', 'zk1/server.pem', 'zk1/quorum.pem']) {
      const [now, old] = [folder, before].map(from => new X509Certificate(read(name, from)))
      expect([now!.subject, now!.issuer]).toEqual([old!.subject, old!.issuer])
      expect(now!.publicKey.equals(old!.publicKey)).toBe(false)
    }
    expect([await canConnect(before, folder), await canConnect(folder, before)]).toEqual([true, true])
  },
)

test(
  'renewal - changes the authority in three steps, each of which works with the one before',
  { tags: ['ci'] },
  async () => {
    init()
    const authority = createAuthority('company', nowMs)
    for (const expected of ['trust', 'switch', 'renew']) {
      const { step, before } = renew(authority)
      expect([step, await canConnect(before, folder), await canConnect(folder, before)]).toEqual([
        expected,
        true,
        true,
      ])
    }
    expect(await canConnect(join(temporary.path, '2'), folder)).toBe(false)
    expect(() => renew()).toThrow('your own authority has signed the certificates')
  },
)

test('renewal - refuses a folder without a secure ensemble', () => {
  expect(() => planRenewal(folder, { days: 1, nowMs }, readPemFile)).toThrow(
    "name the folder of 'conclave ensemble init --secure'",
  )
})

const good = createAuthority('good', nowMs)
const CERT = toPem(good.chain)
const KEY = toPem([], good.key)
const ENCRYPTED = String(
  good.key.export({ type: 'pkcs8', format: 'pem', cipher: 'aes-256-cbc', passphrase: 'open' }),
)
const expired = createAuthority('expired', nowMs - 31 * 365 * DAY_MS)
const early = createAuthority('early', nowMs + 3 * DAY_MS)
const { server } = testCertificates()

function parse(cert: string, key: string, passphrase?: string): Authority {
  return parseAuthority(
    { cert: { path: 'cert', text: cert }, key: { path: 'key', text: key }, passphrase },
    nowMs,
  )
}

test.each([
  ['Windows line ends', CERT.replaceAll('\n', '\r\n'), KEY.replaceAll('\n', '\r\n')],
  ['a bundle with comments', `# Other\n${toPem(early.chain)}Bag Attributes\n${CERT}`, KEY],
  ['one file', KEY + CERT, KEY + CERT],
  ['a key as SEC 1', CERT, String(good.key.export({ type: 'sec1', format: 'pem' }))],
  ['an encrypted key', CERT, ENCRYPTED],
])('authority - is read from %s', (_, cert, key) => {
  expect(toPem(parse(cert, key, 'open').chain)).toBe(CERT)
})

test.each([
  ['cert contains no certificate', KEY, KEY],
  ['certificate 1 in cert is damaged', CERT.slice(0, 200), KEY],
  ['key contains no private key', CERT, CERT],
  ['key is encrypted: set CONCLAVE_CA_PASSPHRASE', CERT, ENCRYPTED],
  ['key is not the key of a certificate in cert', CERT, toPem([], early.key)],
  ['key has a key of the type ed25519', CERT, toPem([], generateKeyPairSync('ed25519').privateKey)],
  ['cert is not the certificate of an authority', String(server.cert), String(server.key)],
  ['the authority in cert has expired on', toPem(expired.chain), toPem([], expired.key)],
  ['the authority in cert is not valid before', toPem(early.chain), toPem([], early.key)],
])('authority - is refused: %s', (message, cert, key) => {
  expect(() => parse(cert, key)).toThrow(message)
})
