import {
  auth,
  closeSession,
  create,
  CREATOR_ALL_ACL,
  ErrorCode,
  getChildren,
  multi,
  OPEN_ACL,
  setAcl,
  type Acl,
  type MultiOp,
} from '@conclave/protocol'
import { EmbeddedServer, inspectLog, type LoggedChange } from '@conclave/server'
import { RawSession } from '@conclave/testing'
import { expect, test } from 'vitest'
import { MAX_IDENTITY_LENGTH, maxTransactionBytes } from '../../src/limits.ts'
import { startServer, type TestServer } from '../support/embedded.ts'

const MAX_FRAME_BYTES = 10_000
const EPHEMERAL = 1

const creation = (path: string, acl: readonly Acl[] = OPEN_ACL, flags = 0) => ({
  op: 'create' as const,
  path,
  data: null,
  acl,
  flags,
})

/** The children of the root after a restart. */
async function childrenAfterRestart({ server, dataDir }: TestServer): Promise<readonly string[]> {
  await server.close()
  const restarted = await EmbeddedServer.start({ dataDir, port: 0 })
  await using session = await RawSession.connect(restarted.endpoint)
  const { response } = await session.call(getChildren, { path: '/', watch: false })
  await session.close()
  await restarted.close()
  return response!.children.filter(name => name !== 'zookeeper')
}

/** Creates a session with an identity of nearly the maximum length. */
async function connectWithLongName({ server }: TestServer): Promise<RawSession> {
  const session = await RawSession.connect(server.endpoint)
  const name = 'x'.repeat(MAX_IDENTITY_LENGTH - 40)
  await session.call(auth, { type: 0, scheme: 'digest', auth: Buffer.from(`${name}:password`) })
  return session
}

test('transaction size - a transaction with too large access lists is refused and changes nothing', async () => {
  await using running = await startServer({ maxFrameBytes: MAX_FRAME_BYTES })
  await using session = await connectWithLongName(running)
  const ops: MultiOp[] = Array.from({ length: 6 }, (_, i) => creation(`/refused-${i}`, CREATOR_ALL_ACL))
  expect((await session.call(multi, { ops })).errorCode).toBe(ErrorCode.badArguments)
  // Each of these entries also stands for the identity.
  const acl = Array.from({ length: 300 }, (_, perms) => ({ perms, scheme: 'auth', id: '' }))
  expect((await session.call(create, creation('/refused', acl))).errorCode).toBe(ErrorCode.badArguments)
  expect((await session.call(create, creation('/accepted', CREATOR_ALL_ACL))).errorCode).toBe(0)
  const request = { path: '/accepted', acl, version: -1 }
  expect((await session.call(setAcl, request)).errorCode).toBe(ErrorCode.badArguments)
  const { response } = await session.call(getChildren, { path: '/', watch: false })
  expect([...response!.children].sort()).toEqual(['accepted', 'zookeeper'])
  expect(await childrenAfterRestart(running)).toEqual(['accepted'])
})

test(
  'transaction size - the largest multi is accepted, even with the creator in each access list',
  { tags: ['ci'] },
  async () => {
    await using running = await startServer()
    await using session = await RawSession.connect(running.server.endpoint)
    await session.call(auth, { type: 0, scheme: 'digest', auth: Buffer.from('somebody:password') })
    // The operations have slightly less than 1,048,575 bytes.
    const ops: MultiOp[] = Array.from({ length: 5_000 }, (_, i) => {
      return creation(`/${String(i).padStart(162, '0')}`, CREATOR_ALL_ACL)
    })
    expect((await session.call(multi, { ops })).errorCode).toBe(0)
    expect(await childrenAfterRestart(running)).toHaveLength(ops.length)
  },
)

function namesIn({ paths = [], path, changes = [] }: LoggedChange): string[] {
  return [...paths, ...(path === undefined ? [] : [path]), ...changes.flatMap(namesIn)]
}

test('transaction size - a session with very many ephemeral znodes can end', { tags: ['ci'] }, async () => {
  await using running = await startServer()
  await using session = await RawSession.connect(running.server.endpoint)
  // Each character takes three bytes in UTF-8.
  const paths = Array.from({ length: 300 }, (_, i) => `/${'水'.repeat(4_000)}-${i}`)
  await Promise.all(paths.map(path => session.call(create, creation(path, OPEN_ACL, EPHEMERAL))))
  await session.call(closeSession, undefined)
  expect(await childrenAfterRestart(running)).toEqual([])
  // A recovery needs all names, because its snapshot may lack the znodes while their parent still counts
  // them.
  const offsets: number[] = []
  const deleted: string[] = []
  await inspectLog(running.dataDir, ({ offset, change }) => {
    offsets.push(offset)
    if (change.type === 'closeSession' || change.type === 'multi') deleted.push(...namesIn(change))
  })
  expect(deleted.sort()).toEqual([...paths].sort())
  const sizes = offsets.slice(1).map((offset, i) => offset - offsets[i]!)
  expect(Math.max(...sizes)).toBeLessThan(maxTransactionBytes(0xfffff))
})
