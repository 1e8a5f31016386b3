import type { Endpoint } from '@conclave/core'
import { create, exists, OPEN_ACL, ping } from '@conclave/protocol'
import { inMemoryServer, RawSession, SimulatedDisk } from '@conclave/testing'
import { expect, test } from 'vitest'
import { apachePassword } from '../../src/state/apache-password.ts'

const MINE = { path: '/mine', data: null, acl: OPEN_ACL, flags: 1 }

interface Credentials {
  readonly sessionId: bigint
  readonly password: Uint8Array
}

/** Connects and does nothing else, so the server cannot know whether its reply has arrived. */
async function greet(endpoint: Endpoint, credentials: Credentials): Promise<Credentials> {
  await using session = await RawSession.connect(endpoint, credentials)
  return session.granted
}

/** Connects and sends a request. */
async function use(endpoint: Endpoint, credentials: Credentials): Promise<Credentials> {
  await using session = await RawSession.connect(endpoint, credentials)
  expect((await session.call(ping, undefined)).errorCode).toBe(0)
  return session.granted
}

test('session - wrong passwords do not disturb the owner', async () => {
  await using server = await inMemoryServer()
  await using owner = await RawSession.connect(server.endpoint)
  await owner.call(create, MINE)
  await owner.call(exists, { path: '/awaited', watch: true })
  const { sessionId } = owner
  for (const password of [
    Buffer.alloc(16),
    Buffer.alloc(0),
    apachePassword(sessionId),
    Buffer.alloc(16, 1),
  ]) {
    await using thief = await RawSession.connect(server.endpoint, { sessionId, password, timeoutMs: 1 })
    expect(thief.granted).toMatchObject({ sessionId: 0n, timeoutMs: 0 })
    await thief.ended
    expect((await owner.call(ping, undefined)).errorCode).toBe(0)
  }
  await owner.call(create, { ...MINE, path: '/awaited' })
  expect(owner.events).toMatchObject([{ path: '/awaited' }])
  expect(owner.isEnded).toBe(false)
})

test("session - a wrong password does not change the session's timeout", async () => {
  await using server = await inMemoryServer({ tickTimeMs: 1_000 })
  await using watcher = await RawSession.connect(server.endpoint, { timeoutMs: 20_000 })
  await using owner = await RawSession.connect(server.endpoint, { timeoutMs: 10_000 })
  await owner.call(create, MINE)
  const { sessionId } = owner
  const znodeExists = async (): Promise<boolean> =>
    (await watcher.call(exists, { path: '/mine', watch: false })).errorCode === 0
  server.stopClock()
  const attack = async (timeoutMs: number): Promise<void> => {
    await using thief = await RawSession.connect(server.endpoint, { sessionId, timeoutMs })
    await thief.ended
  }
  await server.advance(5_000)
  await attack(1)
  await owner.call(ping, undefined)
  await server.advance(9_000)
  expect(await znodeExists()).toBe(true)
  await attack(20_000)
  await server.advance(2_000)
  expect(await znodeExists()).toBe(false)
})

test("session - a wrong password is logged with the client's address", async () => {
  const entries: unknown[] = []
  const logger = {
    log: (level: string, message: string, fields?: object) =>
      void entries.push({ level, message, ...fields }),
  }
  await using server = await inMemoryServer({ logger })
  await using owner = await RawSession.connect(server.endpoint)
  const { sessionId } = owner
  await greet(server.endpoint, { sessionId, password: Buffer.alloc(16) })
  expect(entries).toContainEqual({
    level: 'warn',
    message: 'wrong session password',
    remote: expect.stringMatching(/^127\.0\.0\.1:\d+$/) as string,
    session: sessionId,
  })
})

test("session - before a move to Apache ZooKeeper clients get Apache's passwords, with their next connection", async () => {
  const disk = new SimulatedDisk()
  let old: Credentials
  {
    await using server = await inMemoryServer({ disk })
    old = await use(server.endpoint, { sessionId: 0n, password: Buffer.alloc(16) })
  }
  const { sessionId } = old
  const password = apachePassword(sessionId)
  {
    await using server = await inMemoryServer({ disk, apachePasswords: true })
    expect(await use(server.endpoint, old)).toMatchObject({ sessionId, password })
    expect(await use(server.endpoint, { sessionId, password })).toMatchObject({ sessionId, password })
    const fresh = await greet(server.endpoint, { sessionId: 0n, password: Buffer.alloc(16) })
    expect(fresh.password).toEqual(apachePassword(fresh.sessionId))
  }
  // The move may not happen, or the data may come back.
  await using server = await inMemoryServer({ disk })
  expect(await use(server.endpoint, { sessionId, password })).toEqual(old)
})

test("session - with Apache's password it goes on, and gets one that nobody can calculate", async () => {
  const disk = new SimulatedDisk()
  let old: Credentials
  {
    await using server = await inMemoryServer({ disk, apachePasswords: true })
    old = await use(server.endpoint, { sessionId: 0n, password: Buffer.alloc(16) })
  }
  const { sessionId } = old
  let next: Credentials
  {
    await using server = await inMemoryServer({ disk })
    next = await greet(server.endpoint, old)
    expect(next).toMatchObject({ sessionId })
    expect(next.password).not.toEqual(old.password)
    // The reply may have been lost. Then the client returns with the old password.
    expect(await use(server.endpoint, old)).toEqual(next)
    expect((await greet(server.endpoint, old)).sessionId).toBe(0n)
    expect(await use(server.endpoint, next)).toEqual(next)
  }
  await using server = await inMemoryServer({ disk })
  expect(await use(server.endpoint, next)).toEqual(next)
  expect((await greet(server.endpoint, old)).sessionId).toBe(0n)
})
