import {
  create,
  createModeToFlags,
  exists,
  getAllChildrenNumber,
  getData,
  multi,
  multiRead,
  OPEN_ACL,
  OpCode,
  Permission,
  setWatches,
  type MultiOp,
} from '@conclave/protocol'
import { ZooKeeper } from '@conclave/client'
import { EmbeddedServerProcess, eventually, fourLetterWord, leakGuard, RawSession } from '@conclave/testing'
import { afterAll, beforeAll, beforeEach, expect, test } from 'vitest'

// Valid requests that are designed to do harm. Each would stop a server without limits.

const SESSION_TIMEOUT_MS = 40_000
const ephemeral = createModeToFlags('ephemeral')

let assertClean: () => Promise<void>
let server: EmbeddedServerProcess
/** Another client, whose writes must not be lost. */
let bystander: ZooKeeper
let acknowledged = 0

beforeAll(async () => {
  assertClean = leakGuard()
  // With a small heap, unlimited growth soon ends the process.
  server = await EmbeddedServerProcess.start({ env: { NODE_OPTIONS: '--max-old-space-size=160' } })
  bystander = await ZooKeeper.connect(server.connectString, { sessionTimeoutMs: SESSION_TIMEOUT_MS })
  await bystander.create('/acknowledged')
  await bystander.create('/large', Buffer.alloc(1_000_000))
})

beforeEach(() => {
  const { pid } = server
  return async () => {
    await write()
    expect(server.process.isRunning).toBe(true)
    expect(server.pid).toBe(pid)
  }
})

afterAll(async () => {
  await bystander.close()
  await server.kill()
  await server.restart()
  const session = await connect()
  const { response } = await session.call(getAllChildrenNumber, { path: '/acknowledged' })
  expect(response).toEqual({ totalNumber: acknowledged })
  await session.close()
  await server.close()
  await assertClean()
})

function connect(): Promise<RawSession> {
  return RawSession.connect(server.endpoint, { timeoutMs: SESSION_TIMEOUT_MS })
}

async function make(session: RawSession, path: string): Promise<number> {
  return (await session.call(create, { path, data: null, acl: OPEN_ACL, flags: 0 })).errorCode
}

/** Sends one more write, which the server must not lose. */
async function write(): Promise<void> {
  await bystander.create(`/acknowledged/${acknowledged}`)
  acknowledged++
}

/**
 * Keeps sending writes of the bystander until the attack is over, and resolves to its result. Their number depends on the
 * disk and the scheduler, so the server's `limits.test.ts` shows that long requests yield.
 */
async function writeDuring<Result>(attack: Promise<Result>): Promise<Result> {
  let isOver = false
  const end = (): void => void (isOver = true)
  attack.then(end, end)
  while (!isOver) await write()
  return attack
}

function creations(count: number, path: (i: number) => string, flags = 0): MultiOp[] {
  return Array.from({ length: count }, (_, i) => ({
    op: 'create',
    path: path(i),
    data: null,
    acl: OPEN_ACL,
    flags,
  }))
}

/** Creates znodes in transactions of a permitted size. */
async function makeMany(session: RawSession, count: number, path: (i: number) => string, flags = 0) {
  const step = 5_000
  for (let from = 0; from < count; from += step) {
    const ops = creations(Math.min(step, count - from), i => path(from + i), flags)
    expect((await session.call(multi, { ops })).errorCode).toBe(0)
  }
}

test('a reply of gigabytes - 5,000 reads of a large znode in one request are refused', async () => {
  await using session = await connect()
  const ops = Array.from({ length: 5_000 }, () => ({ op: 'getData' as const, path: '/large', watch: false }))
  for (let i = 0; i < 3; i++) expect((await session.call(multiRead, { ops })).errorCode).toBe(-8)
})

test('unread replies - 150 connections ask for a large znode and stop reading', async () => {
  const sessions: RawSession[] = []
  for (let i = 0; i < 150; i++) {
    const session = await connect()
    sessions.push(session)
    session.pause()
    for (let k = 0; k < 5; k++) session.call(getData, { path: '/large', watch: false }).catch(() => {})
  }
  await write()
  for (const session of sessions) await session.close()
})

test('requests that never end - 150 connections send most of a large request', async () => {
  const sessions: RawSession[] = []
  const head = Buffer.alloc(1_000_000)
  head.writeInt32BE(1_000_001)
  for (let i = 0; i < 150; i++) {
    const session = await connect()
    sessions.push(session)
    session.sendBytes(head)
  }
  await write()
  for (const session of sessions) await session.close()
})

test('an expensive access list - can be checked 5,000 times in one request', async () => {
  await using session = await connect()
  const acl = Array.from({ length: 1_000 }, (_, i) => ({
    perms: Permission.all,
    scheme: 'ip',
    id: `10.0.${i >> 8}.${i & 255}/${(i % 32) + 1}`,
  }))
  await session.call(create, { path: '/guarded', data: null, acl, flags: 0 })
  const ops = Array.from({ length: 5_000 }, () => ({
    op: 'getData' as const,
    path: '/guarded',
    watch: false,
  }))
  const reads = Array.from({ length: 10 }, () => session.call(multiRead, { ops }))
  for (const { response } of await writeDuring(Promise.all(reads)))
    expect(response?.results).toHaveLength(ops.length)
})

test('a large subtree - can be counted 20 times at once while other clients are served', async () => {
  await using session = await connect()
  await make(session, '/many')
  await makeMany(session, 100_000, i => `/many/${i}`)
  const counts = Array.from({ length: 20 }, () => session.call(getAllChildrenNumber, { path: '/many' }))
  for (const { response } of await writeDuring(Promise.all(counts)))
    expect(response).toEqual({ totalNumber: 100_000 })
})

test('unlimited watches - paths of a megabyte, from many connections', async () => {
  const sessions: RawSession[] = []
  for (let i = 0; i < 10; i++) {
    const session = await connect()
    sessions.push(session)
    for (let k = 0; k < 70 && !session.isEnded; k++) {
      const path = `/${i}-${k}`.padEnd(1_000_000, 'x')
      await session.call(exists, { path, watch: true }).catch(() => {})
    }
  }
  await write()
  for (const session of sessions) await session.close()
})

test('200,000 watches - can be set in one request, fire, and end with their connection', async () => {
  const session = await connect()
  for (let round = 0; round < 5; round++) {
    const existWatches = Array.from({ length: 40_000 }, (_, i) => `/missing-${round}-${i}`)
    const watches = { relativeZxid: 1_000_000n, dataWatches: [], existWatches, childWatches: [] }
    await session.call(setWatches, watches)
  }
  for (const word of ['wchc', 'wchp', 'wchs', 'cons', 'dump', 'mntr'])
    await fourLetterWord(server.endpoint, word)
  await session.close()
  await eventually(async () => /^zk_watch_count\t0$/m.test(await fourLetterWord(server.endpoint, 'mntr')))
})

test('150,000 ephemeral znodes - their session can end while other clients are served', async () => {
  await using session = await connect()
  await make(session, '/crowd')
  await makeMany(session, 150_000, i => `/crowd/${i}`, ephemeral)
  await fourLetterWord(server.endpoint, 'dump')
  expect((await writeDuring(session.request(OpCode.closeSession))).errorCode).toBe(0)
  expect(await bystander.exists('/crowd')).toMatchObject({ numChildren: 0 })
})
