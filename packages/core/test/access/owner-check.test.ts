// @module-tag linux

import { once } from 'node:events'
import { connect, createServer, type AddressInfo, type Socket } from 'node:net'
import { endianness } from 'node:os'
import { silentLogger } from '@conclave/core'
import { expect, onTestFinished, test, vi } from 'vitest'
import { OwnerCheck } from '../../src/platform/access/owner-check.ts'
import {
  parseLsof,
  parseProc,
  socketTableOf,
  type SocketTable,
} from '../../src/platform/access/socket-tables.ts'

const table = socketTableOf(process.platform)!

/** Listens on the loopback address. `call` returns both ends of a new connection. */
async function listen() {
  const server = createServer({ allowHalfOpen: true })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  onTestFinished(() => void server.close())
  const { port } = server.address() as AddressInfo
  const call = async () => {
    const client = connect(port, '127.0.0.1')
    const [[accepted]] = await Promise.all([once(server, 'connection'), once(client, 'connect')])
    onTestFinished(() => [client, accepted as Socket].forEach(socket => socket.destroy()))
    return { client, accepted: accepted as Socket }
  }
  return { port, call }
}

test('owner - the system recognizes a connection of this user', async () => {
  const { port, call } = await listen()
  const check = await OwnerCheck.open(table, port, silentLogger)
  expect(await check!.isOwner((await call()).accepted)).toBe(true)
})

test('owner - a client that has closed its socket is nobody, although Linux lists it as root', async () => {
  const { port, call } = await listen()
  const check = await OwnerCheck.open(table, port, silentLogger)
  const { client, accepted } = await call()
  await once(client.destroy(), 'close')
  expect(await check!.isOwner(accepted)).toBe(false)
})

test('owner - connections that arrive together share one read, and none is checked twice', async () => {
  const { port, call } = await listen()
  let reads = 0
  const counting: SocketTable = wanted => (reads++, table(wanted))
  const check = await OwnerCheck.open(counting, port, silentLogger)
  const sockets: Socket[] = []
  while (sockets.length < 20) sockets.push((await call()).accepted)
  expect(await Promise.all(sockets.map(socket => check!.isOwner(socket)))).not.toContain(false)
  const readsAtFirst = reads
  await Promise.all(sockets.map(socket => check!.isOwner(socket)))
  expect(readsAtFirst).toBeLessThan(sockets.length)
  expect(reads).toBe(readsAtFirst)
})

test('owner - a system that does not tell recognizes nobody', async () => {
  const { port, call } = await listen()
  expect(socketTableOf('win32')).toBeUndefined()
  expect(await OwnerCheck.open(() => Promise.resolve([]), port, silentLogger)).toBeUndefined()
  let isBroken = false
  const breaking: SocketTable = wanted => (isBroken ? Promise.reject(new Error('EMFILE')) : table(wanted))
  const log = vi.fn<() => void>()
  const check = await OwnerCheck.open(breaking, port, { log })
  isBroken = true
  expect(await check!.isOwner((await call()).accepted)).toBe(false)
  expect(log).toHaveBeenCalledWith('warn', 'the system does not tell who connects', { reason: 'EMFILE' })
})

test('socket table - /proc lists IPv6, and IPv4 in the IPv6 sockets that Java uses', () => {
  const hex = (address: string): string => {
    const bytes = Buffer.from(address.padStart(32, '0'), 'hex')
    return (endianness() === 'LE' ? bytes.swap32() : bytes).toString('hex').toUpperCase()
  }
  const row = (address: string, port: string): string =>
    `   3: ${hex(address)}:9C40 ${hex(address)}:${port} 01 00000000:00000000 00:00000000 00000000  1000        0 77 1\n`
  expect(parseProc(row('01', '1CE8') + row('ffff7f000001', '1CE8') + row('01', '0050'), 7400)).toEqual(
    ['::1', '127.0.0.1'].map(host => ({
      local: { host, port: 40_000 },
      remote: { host, port: 7400 },
      uid: 1000,
    })),
  )
})

test('socket table - lsof names the user once for all sockets of a process', () => {
  const output =
    'p7\nu501\nf20\nn[::1]:7400\nf21\nn[::1]:7400->[::1]:40000\np9\nu502\nf3\nn[::1]:40000->[::1]:7400\n'
  const [server, client] = [7400, 40_000].map(port => ({ host: '::1', port }))
  expect(parseLsof(output)).toEqual([
    { local: server, uid: 501 },
    { local: server, remote: client, uid: 501 },
    { local: client, remote: server, uid: 502 },
  ])
})

const [SERVER, CLIENT] = [7400, 40_000].map(port => ({ host: '127.0.0.1', port }))
const OWN = { local: CLIENT, remote: SERVER, uid: 501 }

test.each([
  ['this user', [OWN], {}, true],
  ['root', [{ ...OWN, uid: 0 }], {}, true],
  ['another user', [{ ...OWN, uid: 502 }], {}, false],
  ['two users', [OWN, { ...OWN, uid: 502 }], {}, false],
  ['another port', [OWN], { remotePort: 40_001 }, false],
  ['another address', [OWN], { remoteAddress: '127.0.0.2' }, false],
  ['another server', [OWN], { localAddress: '127.0.0.2' }, false],
  ['a listener', [{ local: CLIENT, uid: 501 }], {}, false],
  [
    'another host',
    [{ ...OWN, local: { ...CLIENT, host: '192.0.2.1' } }],
    { remoteAddress: '192.0.2.1' },
    false,
  ],
  ['a connection that was reset', [OWN], { destroyed: true }, false],
])('owner - a socket of %s', async (_, rows, change, isOwner) => {
  using _user = vi.spyOn(process, 'geteuid').mockReturnValue(501)
  // A table can miss a socket, so the check reads it three times.
  const reads = [
    [
      { local: SERVER, uid: 502 },
      { local: SERVER, uid: 501 },
    ],
    [],
    [],
    rows,
  ]
  const check = await OwnerCheck.open(async () => reads.shift() ?? [OWN], 7400, silentLogger)
  const socket = {
    remoteAddress: '::ffff:127.0.0.1',
    remotePort: 40_000,
    localAddress: '127.0.0.1',
    ...change,
  }
  expect(await check!.isOwner(socket as Socket)).toBe(isOwner)
})

test('owner - a table that does not show the own listener is not trusted', async () => {
  const uid = process.geteuid!()
  const rows = [
    { local: SERVER, uid: uid + 1 },
    { local: CLIENT, uid },
    { local: SERVER, remote: CLIENT, uid },
  ]
  expect(await OwnerCheck.open(async () => rows, 7400, silentLogger)).toBeUndefined()
})
