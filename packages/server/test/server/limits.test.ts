// @module-tag ci

import { readdirSync } from 'node:fs'
import { join } from 'node:path'
import { nodeClock, type Clock } from '@conclave/core'
import {
  addWatch,
  AddWatchMode,
  auth,
  closeSession,
  create,
  createModeToFlags,
  exists,
  getAllChildrenNumber,
  getData,
  JuteWriter,
  multi,
  multiRead,
  OPEN_ACL,
  OpCode,
  ping,
  setData,
  setWatches,
  type Acl,
  type MultiOp,
} from '@conclave/protocol'
import { EmbeddedServer } from '@conclave/server'
import {
  eventually,
  fourLetterWord,
  RawSession,
  SimulatedDisk,
  temporaryFolder,
  type CallResult,
} from '@conclave/testing'
import { afterEach, expect, test, vi } from 'vitest'
import {
  MAX_ACL_ENTRIES,
  MAX_DELETED_AT_ONCE,
  MAX_IDENTITIES,
  MAX_IDENTITY_LENGTH,
  MAX_MULTI_READ_BYTES,
  MAX_PATH_LENGTH,
  MAX_PATH_LEVELS,
  MAX_WATCH_BYTES,
} from '../../src/limits.ts'
import { apachePassword } from '../../src/state/apache-password.ts'
import { DataTree } from '../../src/state/data-tree.ts'
import { startServer } from '../support/embedded.ts'
import { ScriptedServer, SESSION } from '../support/scripted-server.ts'

const BAD_ARGUMENTS = -8
const AUTH_FAILED = -115
const INVALID_ACL = -114
const QUOTA_EXCEEDED = -125
const ephemeral = createModeToFlags('ephemeral')

afterEach(() => vi.restoreAllMocks())

/**
 * Each call advances this clock by an extra millisecond, so that everything with more than a few steps takes
 * long.
 */
function slowClock(): Clock {
  let looks = 0
  return { ...nodeClock, nowMs: () => nodeClock.nowMs() + ++looks }
}

function creation(path: string, flags = 0): MultiOp {
  return { op: 'create', path, data: null, acl: OPEN_ACL, flags }
}

async function make(session: RawSession, path: string, data?: Buffer): Promise<number> {
  return (await session.call(create, { path, data: data ?? null, acl: OPEN_ACL, flags: 0 })).errorCode
}

async function makeMany(session: RawSession, count: number, path: (i: number) => string): Promise<void> {
  const ops = Array.from({ length: count }, (_, i) => creation(path(i), ephemeral))
  expect((await session.call(multi, { ops })).errorCode).toBe(0)
}

test('limits - the length and depth of paths are limited', async () => {
  await using running = await startServer()
  await using session = await RawSession.connect(running.server.endpoint)
  expect(await make(session, '/' + 'x'.repeat(MAX_PATH_LENGTH - 1))).toBe(0)
  expect(await make(session, '/' + 'x'.repeat(MAX_PATH_LENGTH))).toBe(BAD_ARGUMENTS)
  const paths = Array.from({ length: MAX_PATH_LEVELS }, (_, i) => '/x'.repeat(i + 1))
  expect((await session.call(multi, { ops: paths.map(path => creation(path)) })).errorCode).toBe(0)
  expect(await make(session, '/x'.repeat(MAX_PATH_LEVELS + 1))).toBe(BAD_ARGUMENTS)
})

test('limits - a multi may have as many operations as fit into a request', async () => {
  await using running = await startServer()
  await using session = await RawSession.connect(running.server.endpoint)
  const ops = (count: number): MultiOp[] =>
    Array.from({ length: count }, () => ({ op: 'check', path: '/', version: -1 }))
  const reads = (count: number): MultiOp[] =>
    Array.from({ length: count }, () => ({ op: 'getData', path: '/', watch: false }))
  expect((await session.call(multi, { ops: ops(58_000) })).response?.results).toHaveLength(58_000)
  expect((await session.call(multiRead, { ops: reads(5_200) })).response?.results).toHaveLength(5_200)
})

test('limits - the log names each refusal that Apache would not make, and no other', async () => {
  const refusals: string[] = []
  const log = (_: string, message: string) => void (message.startsWith('refused') && refusals.push(message))
  await using running = await startServer({ logger: { log } })
  await using session = await RawSession.connect(running.server.endpoint)
  await make(session, '/no/parent')
  await session.call(multi, { ops: [creation('/' + 'x'.repeat(MAX_PATH_LENGTH))] })
  await session.call(create, {
    path: '/a',
    data: null,
    acl: Array(MAX_ACL_ENTRIES + 1).fill(OPEN_ACL[0]),
    flags: 0,
  })
  await make(session, '/large', Buffer.alloc(1_000_000))
  await session.call(multiRead, { ops: Array(17).fill({ op: 'getData', path: '/large', watch: false }) })
  expect(refusals).toEqual([
    'refused: a path may have 4096 characters and 128 levels',
    'refused: an access list may have 1000 entries',
    'refused: the reply to a multiRead may have 16777216 bytes',
  ])
})

test('limits - a multiRead whose reply would be too large is refused', async () => {
  await using running = await startServer()
  await using session = await RawSession.connect(running.server.endpoint)
  const length = 1_000_000
  await make(session, '/large', Buffer.alloc(length))
  const fitting = Math.floor(MAX_MULTI_READ_BYTES / (length + 100))
  const reads = (count: number): MultiOp[] =>
    Array.from({ length: count }, () => ({ op: 'getData', path: '/large', watch: false }))
  const { response } = await session.call(multiRead, { ops: reads(fitting) })
  expect(response?.results).toHaveLength(fitting)
  expect((await session.call(multiRead, { ops: reads(fitting + 1) })).errorCode).toBe(BAD_ARGUMENTS)
})

test('limits - an access list has a limited number of entries', async () => {
  await using running = await startServer()
  await using session = await RawSession.connect(running.server.endpoint)
  const acl = (count: number): Acl[] =>
    Array.from({ length: count }, (_, i) => ({ perms: 1, scheme: 'ip', id: `10.0.${i >> 8}.${i & 255}` }))
  const createWith = async (path: string, count: number): Promise<number> =>
    (await session.call(create, { path, data: null, acl: acl(count), flags: 0 })).errorCode
  expect(await createWith('/most', MAX_ACL_ENTRIES)).toBe(0)
  expect(await createWith('/more', MAX_ACL_ENTRIES + 1)).toBe(INVALID_ACL)
})

test("limits - the number and the length of a connection's identities are limited", async () => {
  await using running = await startServer()
  const { endpoint } = running.server
  await using session = await RawSession.connect(endpoint)
  const prove = (proof: string, on = session): Promise<CallResult<void>> =>
    on.call(auth, { type: 0, scheme: 'digest', auth: Buffer.from(proof) })
  // The first identity is the address.
  for (let i = 1; i < MAX_IDENTITIES; i++) expect((await prove(`user${i}:x`)).errorCode).toBe(0)
  expect((await prove('user1:x')).errorCode).toBe(0)
  expect((await prove('another:x')).errorCode).toBe(AUTH_FAILED)
  await session.ended
  await using second = await RawSession.connect(endpoint)
  expect((await prove('x'.repeat(MAX_IDENTITY_LENGTH), second)).errorCode).toBe(AUTH_FAILED)
})

test('limits - too many watches are refused, or close the connection if the client would ignore the error', async () => {
  await using running = await startServer()
  await using session = await RawSession.connect(running.server.endpoint)
  const path = (i: number): string => '/' + String(i).padEnd(1_000_000, 'x')
  const count = Math.ceil(MAX_WATCH_BYTES / 1_000_000)
  for (let i = 0; i < count; i++) {
    expect((await session.call(exists, { path: path(i), watch: true })).errorCode).toBe(-101)
  }
  expect((await session.call(exists, { path: '/', watch: true })).errorCode).toBe(QUOTA_EXCEEDED)
  const recursive = { path: '/', mode: AddWatchMode.persistentRecursive }
  expect((await session.call(addWatch, recursive)).errorCode).toBe(QUOTA_EXCEEDED)
  expect((await session.call(exists, { path: '/', watch: false })).errorCode).toBe(0)
  const watches = { relativeZxid: 100n, dataWatches: ['/'], existWatches: [], childWatches: [] }
  await expect(session.call(setWatches, watches)).rejects.toThrow()
})

test('long requests - other clients are served meanwhile, and later requests of the same client wait', async () => {
  await using running = await startServer({ platform: { clock: slowClock() } })
  const { endpoint } = running.server
  await using session = await RawSession.connect(endpoint, { timeoutMs: 40_000 })
  await using other = await RawSession.connect(endpoint, { timeoutMs: 40_000 })
  await make(session, '/many')
  for (let k = 0; k < 8; k++) await makeMany(session, 5_000, i => `/many/${k}-${i}`)
  const order: string[] = []
  const note = (what: string) => (): unknown => order.push(what)
  const counted = session.call(getAllChildrenNumber, { path: '/many' })
  const read = session.call(exists, { path: '/many', watch: false })
  await Promise.all([
    counted.then(note('counted')),
    read.then(note('read')),
    other.call(ping, undefined).then(note('served')),
  ])
  expect(order).toEqual(['served', 'counted', 'read'])
  expect((await counted).response).toEqual({ totalNumber: 40_000 })
})

test('long requests - a client that disconnects early leaves nothing behind', async () => {
  await using running = await startServer({ platform: { clock: slowClock() } })
  const { endpoint } = running.server
  const session = await RawSession.connect(endpoint, { timeoutMs: 40_000 })
  await using other = await RawSession.connect(endpoint, { timeoutMs: 40_000 })
  const existWatches = Array.from({ length: 20_000 }, (_, i) => `/not-there-${i}`)
  const watches = { relativeZxid: 100n, dataWatches: [], existWatches, childWatches: [] }
  session.call(setWatches, watches).catch(() => {})
  // This request waits behind the long one, but the server still completes it.
  make(session, '/last-words').catch(() => {})
  await other.call(ping, undefined)
  await session.close()
  await eventually(
    async () => (await other.call(exists, { path: '/last-words', watch: false })).errorCode === 0,
  )
  await eventually(async () => /^zk_watch_count\t0$/m.test(await fourLetterWord(endpoint, 'mntr')))
})

test('unprocessed requests - nothing is left of a client that has not read its replies and disconnects', async () => {
  await using running = await startServer({ platform: { clock: slowClock() } })
  const { endpoint } = running.server
  await using session = await RawSession.connect(endpoint, { timeoutMs: 40_000 })
  await make(session, '/large', Buffer.alloc(1_000_000))
  session.pause()
  const writer = new JuteWriter()
  writer.int32(0)
  writer.int32(1)
  writer.int32(getData.opCode)
  writer.string('/large')
  writer.bool(false)
  writer.patchInt32(0, writer.length - 4)
  // All requests arrive at once.
  session.sendBytes(Buffer.concat(Array.from({ length: 200 }, () => writer.view())))
  const connections = async (): Promise<number> =>
    Number(/^zk_num_alive_connections\t(\d+)$/m.exec(await fourLetterWord(endpoint, 'mntr'))?.[1])
  // The connection that asks counts, too.
  expect(await connections()).toBe(2)
  await session.close()
  await eventually(async () => (await connections()) === 1)
})

test('large requests - other clients are served between them', async () => {
  await using running = await startServer({ platform: { clock: slowClock() } })
  const connect = (): Promise<RawSession> =>
    RawSession.connect(running.server.endpoint, { timeoutMs: 40_000 })
  const sessions = await Promise.all(Array.from({ length: 8 }, connect))
  await using other = await connect()
  const path = `/${'x'.repeat(20_000)}`
  const order: string[] = []
  const large = sessions.map(async session => {
    await session.call(exists, { path, watch: false })
    order.push('large')
    await session.close()
  })
  const small = other.call(ping, undefined).then(() => order.push('small'))
  await Promise.all([...large, small])
  expect(order[0]).toBe('small')
})

test('sessions - many ephemeral znodes are deleted in several transactions of limited size', async () => {
  await using running = await startServer()
  const { endpoint } = running.server
  const owner = await RawSession.connect(endpoint)
  await using other = await RawSession.connect(endpoint)
  await make(owner, '/crowd')
  const count = 3 * MAX_DELETED_AT_ONCE + 1
  await makeMany(owner, count, i => `/crowd/${i}`)
  const before = (await other.call(exists, { path: '/crowd', watch: false })).response!.stat
  expect((await owner.call(closeSession, undefined)).errorCode).toBe(0)
  const after = (await other.call(exists, { path: '/crowd', watch: false })).response!.stat
  expect(before.numChildren).toBe(count)
  expect(after.numChildren).toBe(0)
  // One transaction marks the session, three delete znodes, and the last one ends the session.
  expect(after.pzxid - before.pzxid).toBe(5n)
})

test('sessions - other clients are served while a session with many znodes ends', async () => {
  await using running = await startServer({ platform: { clock: slowClock() } })
  const owner = await RawSession.connect(running.server.endpoint, { timeoutMs: 40_000 })
  await using other = await RawSession.connect(running.server.endpoint, { timeoutMs: 40_000 })
  await make(owner, '/crowd')
  const count = 40 * MAX_DELETED_AT_ONCE
  for (let k = 0; k < 8; k++) await makeMany(owner, count / 8, i => `/crowd/${k}-${i}`)
  const closing = owner.call(closeSession, undefined)
  // A reply waits for the disk, so the reads do not wait for each other.
  const reads = []
  for (let turn = 0; turn < 10; turn++) {
    reads.push(other.call(exists, { path: '/crowd', watch: false }))
    await new Promise(resolve => setImmediate(resolve))
  }
  const seen = (await Promise.all(reads)).map(({ response }) => response!.stat.numChildren)
  expect(seen.filter(left => left > 0 && left < count)).not.toEqual([])
  expect((await closing).errorCode).toBe(0)
})

test.each([
  { was: 'being closed when the server died', isClosing: true },
  { was: 'alive when the server died', isClosing: false },
])('sessions - whether a client can attach to one that was $was', async ({ isClosing }) => {
  const disk = new SimulatedDisk()
  const before = await ScriptedServer.start(disk)
  before.execute({ type: OpCode.createSession, timeoutMs: 30_000 })
  if (isClosing) before.execute({ type: OpCode.createSession, timeoutMs: 0 })
  await before.commit.drain()
  await before.log.close()
  await using server = await EmbeddedServer.start({ dataDir: 'data', port: 0, platform: { disk } })
  const password = apachePassword(SESSION)
  await using session = await RawSession.connect(server.endpoint, { sessionId: SESSION, password })
  expect(session.granted.timeoutMs === 0).toBe(isClosing)
})

test('sessions - 150,000 can expire at once while other clients are served', async () => {
  const disk = new SimulatedDisk()
  const before = await ScriptedServer.start(disk)
  const count = 150_000
  for (let i = 1; i <= count; i++) {
    before.execute({ type: OpCode.createSession, timeoutMs: 1 }, SESSION + BigInt(i))
    // The disk takes its part of the log now and then.
    if (i % 10_000 === 0) await before.commit.drain()
  }
  await before.commit.drain()
  await before.log.close()
  await using server = await EmbeddedServer.start({
    dataDir: 'data',
    port: 0,
    platform: { disk },
    tickTimeMs: 100,
    maxSessionTimeoutMs: 40_000,
  })
  await using session = await RawSession.connect(server.endpoint, { timeoutMs: 40_000 })
  const expired = async (): Promise<number> => {
    const text = await fourLetterWord(server.endpoint, 'mntr')
    return Number(/^zk_stale_sessions_expired\t(\d+)$/m.exec(text)?.[1])
  }
  let servedCount = 0
  while ((await expired()) < count) {
    expect((await session.call(exists, { path: '/', watch: false })).errorCode).toBe(0)
    servedCount++
  }
  expect(servedCount).toBeGreaterThan(1)
})

test(
  'setWatches - reveals no changes of a znode that the client may not read',
  { tags: ['quick'] },
  async () => {
    await using running = await startServer()
    await using owner = await RawSession.connect(running.server.endpoint)
    await using stranger = await RawSession.connect(running.server.endpoint)
    const acl = [{ perms: 31, scheme: 'digest', id: 'owner:password' }]
    await owner.call(create, { path: '/secret', data: null, acl, flags: 0 })
    await make(owner, '/open')
    const paths = ['/secret', '/open']
    const watches = { relativeZxid: 0n, dataWatches: paths, existWatches: paths, childWatches: paths }
    expect((await stranger.call(setWatches, watches)).errorCode).toBe(0)
    expect(stranger.events.map(({ path }) => path)).toEqual(['/open', '/open', '/open'])
  },
)

test('unexpected errors - an error during a read closes only its connection', async () => {
  const logged: string[] = []
  const logger = { log: (level: string, message: string) => void logged.push(`${level}: ${message}`) }
  await using running = await startServer({ logger })
  await using victim = await RawSession.connect(running.server.endpoint)
  await using other = await RawSession.connect(running.server.endpoint)
  vi.spyOn(DataTree.prototype, 'dataOf').mockImplementationOnce(() => {
    throw new RangeError('a defect of the server')
  })
  await expect(victim.call(getData, { path: '/', watch: false })).rejects.toThrow()
  expect(logged).toContain('error: unexpected error while serving a client, its connection is closed')
  expect((await other.call(getData, { path: '/', watch: false })).errorCode).toBe(0)
})

test('unexpected errors - an error during a write loses nothing, and nobody sees a partial write', async () => {
  await using running = await startServer({ tickTimeMs: 50 })
  const { endpoint } = running.server
  await using victim = await RawSession.connect(endpoint)
  await using other = await RawSession.connect(endpoint)
  await make(other, '/acknowledged')
  const watch = vi.spyOn(DataTree.prototype, 'setData').mockImplementationOnce(() => {
    throw new RangeError('a defect of the server')
  })
  const ops: MultiOp[] = [
    creation('/half'),
    { op: 'setData', path: '/acknowledged', data: null, version: -1 },
  ]
  await expect(victim.call(multi, { ops })).rejects.toThrow()
  expect(watch).toHaveBeenCalledOnce()
  await other.ended
  const paths = ['/acknowledged', '/half', '/later']
  const codes = async (): Promise<number[]> => {
    await using later = await RawSession.connect(endpoint)
    await make(later, '/later')
    return await Promise.all(
      paths.map(async path => (await later.call(exists, { path, watch: false })).errorCode),
    )
  }
  await eventually(async () => String(await codes()) === '0,-101,0')
})

test('disk - large writes cause an early snapshot, so that old logs can be removed', async () => {
  const disk = new SimulatedDisk()
  await using server = await EmbeddedServer.start({
    dataDir: 'data',
    port: 0,
    platform: { disk },
    snapLogBytes: 1_000_000,
    snapRetainCount: 1,
    preAllocBytes: 64 << 10,
  })
  await using session = await RawSession.connect(server.endpoint)
  await make(session, '/large')
  const write = (): Promise<unknown> =>
    session.call(setData, { path: '/large', data: Buffer.alloc(400_000), version: -1 })
  const names = async (): Promise<string> => [...(await disk.list('data/version-2'))].sort().join(' ')
  const before = await names()
  expect(before).toMatch(/^log\.1 snapshot\.0/)
  for (let i = 0; i < 3; i++) await write()
  await eventually(async () => {
    await write()
    return !(await names()).includes('log.1 ')
  })
})

test.each([
  ['by default', {}, 2],
  ['not if snapCount is set', { snapCount: 100_000 }, 1],
])('disk - a log of 128 MiB over small data causes a snapshot: %s', async (_name, options, snapshots) => {
  await using folder = temporaryFolder()
  const server = await EmbeddedServer.start({ dataDir: folder.path, port: 0, ...options })
  await using session = await RawSession.connect(server.endpoint)
  await make(session, '/large')
  const data = Buffer.alloc(1_000_000)
  for (let i = 0; i < 136; i++) await session.call(setData, { path: '/large', data, version: -1 })
  await server.close()
  const names = readdirSync(join(folder.path, 'version-2'))
  expect(names.filter(name => name.startsWith('snapshot.'))).toHaveLength(snapshots)
})
