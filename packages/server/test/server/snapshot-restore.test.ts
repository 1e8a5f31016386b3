// @module-tag ci

import { nodeDisk, type Disk } from '@conclave/core'
import {
  create,
  decodeTokenOffset,
  deleteNode,
  exists,
  getData,
  OPEN_ACL,
  setAcl,
  setData,
  TOKEN_OFFSET_PATH,
  type Acl,
} from '@conclave/protocol'
import type { AdminOptions, ServerOptions } from '@conclave/server'
import { eventually, RawSession } from '@conclave/testing'
import { readdir } from 'node:fs/promises'
import { expect, test } from 'vitest'
import { passwordDigest } from '../../src/state/access.ts'
import { startServer, type TestServer } from '../support/embedded.ts'

const SUPER = { authorization: 'digest super:secret' }
const superDigest = passwordDigest('super:secret')

function start(admin: Partial<AdminOptions> = {}, options: Partial<ServerOptions> = {}): Promise<TestServer> {
  return startServer({ superDigest, admin: { port: 0, rateLimitMs: 0, ...admin }, ...options })
}

function command({ server }: TestServer, name: string, options: RequestInit = {}): Promise<Response> {
  return fetch(`http://127.0.0.1:${server.adminEndpoint!.port}/commands/${name}`, options)
}

async function snapshotOf(running: TestServer): Promise<Buffer> {
  const response = await command(running, 'snapshot', { headers: SUPER })
  expect(response.status).toBe(200)
  return Buffer.from(await response.arrayBuffer())
}

function restore(running: TestServer, body: Uint8Array): Promise<Response> {
  return command(running, 'restore', { method: 'POST', headers: SUPER, body: new Uint8Array(body) })
}

async function put(session: RawSession, path: string, data: string, flags = 0): Promise<bigint> {
  const { errorCode, zxid } = await session.call(create, {
    path,
    data: Buffer.from(data),
    acl: OPEN_ACL,
    flags,
  })
  expect(errorCode).toBe(0)
  return zxid
}

async function read(session: RawSession, path: string): Promise<string | undefined> {
  return (await session.call(getData, { path, watch: false })).response?.data?.toString()
}

test('admin snapshot - returns the file, its zxid and its size, or only zxid and size without streaming', async () => {
  await using running = await start()
  await using session = await RawSession.connect(running.server.endpoint)
  const zxid = await put(session, '/a', 'x')
  const response = await command(running, 'snap', { headers: SUPER })
  const bytes = Buffer.from(await response.arrayBuffer())
  expect(response.headers.get('content-type')).toBe('application/octet-stream')
  expect(response.headers.get('last_zxid')).toBe(`0x${zxid.toString(16)}`)
  expect(response.headers.get('snapshot_size')).toBe(String(bytes.length))
  expect(bytes.subarray(0, 4).toString()).toBe('ZKSN')
  expect(await readdir(`${running.dataDir}/version-2`)).toContain(`snapshot.${zxid.toString(16)}`)
  const told = await command(running, 'snapshot?streaming=false', { headers: SUPER })
  expect(told.headers.get('last_zxid')).toBe(`0x${zxid.toString(16)}`)
  expect(await told.json()).toEqual({ command: 'snapshot', error: null })
})

test.each(['none', 'gz', 'snappy'] as const)(
  'admin restore - the tree of the snapshot, with zxids that go on, on another server too (%s)',
  async snapshotCompression => {
    await using first = await startServer({ snapshotCompression, superDigest, admin: { port: 0 } })
    await using session = await RawSession.connect(first.server.endpoint)
    for (let i = 0; i < 5; i++) await put(session, `/old-${i}`, `old ${i}`)
    const bytes = await snapshotOf(first)
    await using second = await start()
    const other = await RawSession.connect(second.server.endpoint)
    let last = 0n
    for (let i = 0; i < 30; i++) last = await put(other, `/new-${i}`, `new ${i}`)
    const response = await restore(second, bytes)
    expect(await response.json()).toEqual({ last_zxid: Number(last) + 1, command: 'restore', error: null })
    await using after = await RawSession.connect(second.server.endpoint)
    expect(await read(after, '/old-4')).toBe('old 4')
    expect(await read(after, '/new-4')).toBeUndefined()
    expect(await put(after, '/later', '')).toBe(last + 3n)
    // The logs still contain the previous tree.
    expect((await second.server.treeAt(Number(last))).get('/new-4')?.data?.toString()).toBe('new 4')
    expect((await second.server.treeAt(Number(last) + 1)).get('/old-4')?.data?.toString()).toBe('old 4')
  },
)

test('admin restore - raises fencing tokens only on a server that is behind the snapshot, and never lowers them', async () => {
  const tokenOn = async (running: TestServer): Promise<bigint> => {
    await using session = await RawSession.connect(running.server.endpoint)
    const { response } = await session.call(getData, { path: TOKEN_OFFSET_PATH, watch: false })
    return (await put(session, '/lock-', '', 2)) + decodeTokenOffset(response?.data ?? null).offset
  }
  await using first = await start()
  await tokenOn(first)
  const bytes = await snapshotOf(first)
  await restore(first, bytes)
  let last = await tokenOn(first)
  expect(last).toBeLessThan(100n)
  await using second = await start()
  for (let round = 0; round < 2; round++) {
    await restore(second, bytes)
    const token = await tokenOn(second)
    expect(token).toBeGreaterThan(last)
    last = token
  }
})

test('admin restore - all sessions end, and no ephemeral znode remains', async () => {
  await using running = await start()
  const session = await RawSession.connect(running.server.endpoint)
  await put(session, '/ephemeral', 'then', 1)
  const bytes = await snapshotOf(running)
  await put(session, '/ephemeral-too', 'now', 1)
  expect((await restore(running, bytes)).status).toBe(200)
  const { sessionId, password } = session.granted
  const again = await RawSession.connect(running.server.endpoint, { sessionId, password })
  expect(again.granted.timeoutMs).toBe(0)
  await using other = await RawSession.connect(running.server.endpoint)
  for (const path of ['/ephemeral', '/ephemeral-too']) {
    expect((await other.call(exists, { path, watch: false })).errorCode).not.toBe(0)
  }
})

test('admin restore - an invalid snapshot changes nothing and ends no session', async () => {
  await using running = await start()
  await using session = await RawSession.connect(running.server.endpoint)
  await put(session, '/a', 'x')
  const bytes = await snapshotOf(running)
  const damaged = Buffer.from(bytes)
  damaged[damaged.length - 60]! ^= 1
  for (const body of [damaged, bytes.subarray(0, -1), Buffer.from('ZKSN'), Buffer.from([0x1f, 0x8b])]) {
    const response = await restore(running, body)
    expect(response.status).toBe(500)
    expect(await response.json()).toEqual({
      command: 'restore',
      error: 'the upload is not a complete snapshot',
    })
  }
  expect(await read(session, '/a')).toBe('x')
  expect(await readdir(`${running.dataDir}/version-2`)).not.toContain('tmp.received')
})

test('admin restore - after a disk error, the previous tree stays in use', async () => {
  let isFull = false
  const disk: Disk = {
    ...nodeDisk,
    rename: (from, to) =>
      isFull
        ? Promise.reject(Object.assign(new Error('no space'), { code: 'ENOSPC' }))
        : nodeDisk.rename(from, to),
  }
  await using running = await start({}, { platform: { disk } })
  await using session = await RawSession.connect(running.server.endpoint)
  await put(session, '/a', 'then')
  const bytes = await snapshotOf(running)
  await session.call(setData, { path: '/a', data: Buffer.from('now'), version: -1 })
  isFull = true
  expect((await restore(running, bytes)).status).toBe(500)
  isFull = false
  const { sessionId, password } = session.granted
  await using again = await RawSession.connect(running.server.endpoint, { sessionId, password })
  expect(again.sessionId).toBe(sessionId)
  expect(await read(again, '/a')).toBe('now')
  await put(again, '/b', 'x')
  expect((await restore(running, bytes)).status).toBe(200)
})

test('admin restore - a server that is closed meanwhile completes the restore first', async () => {
  await using running = await start()
  await using session = await RawSession.connect(running.server.endpoint)
  for (let i = 0; i < 300; i++) await put(session, `/then-${i}`, 'x'.repeat(1_000))
  const bytes = await snapshotOf(running)
  await put(session, '/now', 'x')
  const answer = restore(running, bytes).catch(() => undefined)
  await session.ended
  await running.server.close()
  await answer
  await using again = await startServer({ dataDir: running.dataDir })
  await using after = await RawSession.connect(again.server.endpoint)
  expect(await read(after, '/then-299')).toBe('x'.repeat(1_000))
  expect(await read(after, '/now')).toBeUndefined()
})

test('admin snapshot and restore - only the superuser may use them, whatever the access list of / grants', async () => {
  await using running = await start()
  await using session = await RawSession.connect(running.server.endpoint)
  const bytes = await snapshotOf(running)
  const ask = async (authorization?: string): Promise<number[]> => {
    const headers = authorization === undefined ? {} : { authorization }
    const restoring = { method: 'POST', headers, body: new Uint8Array(bytes) }
    return [
      (await command(running, 'snapshot?streaming=false', { headers })).status,
      (await command(running, 'restore', restoring)).status,
    ]
  }
  const everything: Acl[] = [
    { perms: 31, scheme: 'digest', id: passwordDigest('bob:secret') },
    { perms: 31, scheme: 'ip', id: '127.0.0.1' },
    { perms: 31, scheme: 'world', id: 'anyone' },
  ]
  expect((await session.call(setAcl, { path: '/', acl: everything, version: -1 })).errorCode).toBe(0)
  for (const authorization of [undefined, 'ip', 'kerberos bob', 'digest', 'digest super:secret and more']) {
    expect(await ask(authorization)).toEqual([401, 401])
  }
  for (const authorization of ['digest bob:secret', 'digest super:wrong', `digest ${superDigest}`]) {
    expect(await ask(authorization)).toEqual([403, 403])
  }
  expect(await ask('digest super:secret')).toEqual([200, 200])
  await using without = await startServer({ admin: { port: 0 } })
  expect((await command(without, 'snapshot', { headers: SUPER })).status).toBe(403)
})

test('admin snapshot - the server releases the file after the download or a disconnect', async () => {
  await using running = await start({}, { snapRetainCount: 1 })
  await using session = await RawSession.connect(running.server.endpoint)
  for (let i = 0; i < 8; i++) {
    await put(session, `/znode-${i}`, 'x'.repeat(500_000))
    const response = await command(running, 'snapshot', { headers: SUPER })
    if (i % 2 === 0) await response.body!.cancel()
    else await response.arrayBuffer()
  }
  await eventually(async () => {
    await put(session, '/later-', '', 2)
    await snapshotOf(running)
    const names = await readdir(`${running.dataDir}/version-2`)
    return names.filter(name => name.startsWith('snapshot.')).length <= 2
  })
})

test('admin snapshot and restore - check the method, the rate limit and the options that disable them', async () => {
  await using running = await start({ rateLimitMs: 60_000, restoreEnabled: false })
  expect((await command(running, 'snapshot', { method: 'POST', headers: SUPER })).status).toBe(405)
  expect((await command(running, 'snapshot', { method: 'HEAD', headers: SUPER })).status).toBe(405)
  expect((await command(running, 'restore', { headers: SUPER })).status).toBe(405)
  const disabled = await restore(running, Buffer.from('x'))
  expect(disabled.status).toBe(503)
  expect(await disabled.json()).toEqual({ command: 'restore', error: 'the command is disabled' })
  expect((await command(running, 'snapshot', { headers: SUPER })).status).toBe(200)
  expect((await command(running, 'snapshot', { headers: SUPER })).status).toBe(429)
})

test('admin snapshot - a snapshot of a changing tree contains exactly the changes up to its zxid', async () => {
  await using running = await start()
  await using session = await RawSession.connect(running.server.endpoint)
  for (let i = 0; i < 300; i++) await put(session, `/znode-${i}`, 'x'.repeat(1_000))
  let isDone = false
  const writing = (async () => {
    for (let i = 0; !isDone; i++) {
      const data = Buffer.from(String(i))
      // These znodes always change together, and are far apart in the file.
      await Promise.all(
        ['/znode-0', '/znode-299'].map(path => session.call(setData, { path, data, version: -1 })),
      )
    }
  })()
  const response = await command(running, 'snapshot', { headers: SUPER })
  const bytes = Buffer.from(await response.arrayBuffer())
  isDone = true
  await writing
  const zxid = Number(response.headers.get('last_zxid'))
  const then = await running.server.treeAt(zxid)
  expect((await restore(running, bytes)).status).toBe(200)
  await using after = await RawSession.connect(running.server.endpoint)
  for (const path of ['/znode-0', '/znode-299']) {
    expect(await read(after, path)).toBe(then.get(path)?.data?.toString())
  }
})

test('admin restore - sequential znodes continue where the saved server was', async () => {
  await using first = await start()
  await using session = await RawSession.connect(first.server.endpoint)
  await put(session, '/q', '')
  await put(session, '/q/', 'old', 2)
  await session.call(deleteNode, { path: '/q/0000000000', version: -1 })
  await using second = await start()
  await restore(second, await snapshotOf(first))
  await using after = await RawSession.connect(second.server.endpoint)
  await put(after, '/q/', 'new', 2)
  expect(await read(after, '/q/0000000001')).toBe('new')
})
