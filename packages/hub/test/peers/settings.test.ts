import { randomBytes, X509Certificate } from 'node:crypto'
import { mkdirSync, readFileSync } from 'node:fs'
import { hostname } from 'node:os'
import { temporaryFolder } from '@conclave/testing'
import { expect, test } from 'vitest'
import { certificatesIn, isIssuedBy } from '../../../launcher/src/ensemble/tls/authority.ts'
import { memoryWarning, planMemory } from '../../src/peers/memory-plan.ts'
import { PeerFolder } from '../../src/peers/peer-folder.ts'
import { findSelf, namesOf, parsePeers } from '../../src/peers/peer-list.ts'
import { parseSecrets, quorumCredentials } from '../../src/peers/peer-secret.ts'
import { ServerCertificate } from '../../src/peers/server-certificate.ts'

const MIB = 2 ** 20
const [OLD, NEW] = [randomBytes(24).toString('base64'), randomBytes(32).toString('hex')]

test('peers - their order, case and spaces do not matter', () => {
  expect(namesOf(parsePeers(' Hub2, [fd00::1]:65521,hub2:7015,', 7000))).toBe(
    '[fd00::1]:65521,hub2:7000,hub2:7015',
  )
})

test.each([
  ['a,b', 'exactly three'],
  ['a,b,c,d', 'exactly three'],
  ['a,b,a:7014', 'names a twice'],
  ['a,b,c:65522', 'from 1 to 65521'],
  ['a,b,http://c', 'HOST or HOST:PORT'],
])('peers - %s is refused', (text, reason) => {
  expect(() => parsePeers(text, 7000)).toThrow(reason)
})

test('peers - a hub finds itself by its name, by an address, or by --self', async () => {
  const selfOf = async (third, given?) =>
    (await findSelf(parsePeers(`203.0.113.1,203.0.113.2,${third}`, 7000), given)).host
  expect(await selfOf(`${hostname()}.hubs.invalid`)).toContain('.invalid')
  expect(await selfOf('127.0.1.1')).toBe('127.0.1.1')
  expect(await selfOf('127.0.1.1', '203.0.113.2:7000')).toBe('203.0.113.2')
  await expect(selfOf('203.0.113.3')).rejects.toThrow('this machine matches none')
  await expect(selfOf('203.0.113.2:8000', '203.0.113.2')).rejects.toThrow('matches several')
})

test('secret - it has 32 random characters, and at most one predecessor', () => {
  expect(parseSecrets(` ${NEW}, ${OLD}\r\n`)).toEqual([NEW, OLD])
  expect(() => parseSecrets(undefined)).toThrow('needs the same')
  expect(() => parseSecrets(OLD.slice(1))).toThrow('fewer than 32')
  expect(() => parseSecrets('a'.repeat(40))).toThrow('needs a random secret')
  expect(() => parseSecrets(`${NEW},${OLD},${NEW}x`)).toThrow('NEW,OLD')
})

test('secret - servers trust each other if they share a secret and their peers', () => {
  const pem = (kind, secrets, peers) =>
    certificatesIn({ path: '', text: quorumCredentials(secrets, peers, 'a', Date.now())[kind] })
  const trusts = (verifier, holder, peers = 'a,b,c') =>
    pem('own', holder, peers).some(each =>
      pem('trusted', verifier, 'a,b,c').some(root => isIssuedBy(each, root)),
    )
  for (const one of [[OLD], [NEW]])
    expect([trusts(one, [NEW, OLD]), trusts([NEW, OLD], one)]).toEqual([true, true])
  expect([trusts([NEW], [OLD]), trusts([NEW], [NEW], 'a,b,d')]).toEqual([false, false])
})

test('secret - each hub renews its certificate once a day, at its own hour, and keeps its key', async () => {
  await using data = temporaryFolder()
  const [folder, peers] = [new PeerFolder(data.path), parsePeers('a,b,c', 7000)]
  mkdirSync(folder.path)
  const hours: number[][] = []
  for (const self of peers) {
    const certificate = new ServerCertificate(folder, { peers, self, secrets: [NEW] })
    const read = () => new X509Certificate(readFileSync(certificate.path))
    await certificate.install(Date.UTC(2030, 0, 1, 1))
    hours.push([])
    for (let hour = 4; hour <= 48; hour += 4) {
      const before = read()
      await certificate.renew(Date.UTC(2030, 0, 1, hour, 0, 1))
      if (read().serialNumber !== before.serialNumber) hours.at(-1)!.push(hour)
      expect(read().publicKey.equals(before.publicKey)).toBe(true)
    }
  }
  expect(hours).toEqual([
    [24, 48],
    [8, 32],
    [16, 40],
  ])
})

test('memory - a plan that does not fit the machine gives a warning', () => {
  expect(memoryWarning(2_048 * MIB, 1_024 * MIB)).toMatch(/is 2048 MiB, .* only 1024 MiB/)
  expect(memoryWarning(2_048 * MIB, 1_800 * MIB)).toBeUndefined()
  expect(memoryWarning(65_536 * MIB, 16_384 * MIB)).toBeUndefined()
})

test('memory - the limits follow it from 1.5 to 10 GiB', () => {
  expect(planMemory(2_048 * MIB)).toEqual({
    heapMib: 819,
    znodeBytes: 256 * MIB,
    queueBytes: 128 * MIB,
    valueBytes: 32 * MIB,
  })
  expect([1_536, 10_240, 65_536].map(mib => planMemory(mib * MIB).heapMib)).toEqual([614, 4_096, 4_096])
  expect(() => planMemory(1_536 * MIB - 1)).toThrow('needs 1536 MiB')
})
