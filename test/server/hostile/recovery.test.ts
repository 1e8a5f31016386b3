import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import {
  auth,
  closeSession,
  create,
  CREATOR_ALL_ACL,
  getChildren,
  JuteWriter,
  multi,
  OPEN_ACL,
  OpCode,
  setAcl,
  setData,
  TXN_END,
  TxnHeader,
  writeTxn,
  type Acl,
  type CreateRequest,
} from '@conclave/protocol'
import { EmbeddedServerProcess, leakGuard, RawSession } from '@conclave/testing'
import { expect, test } from 'vitest'

const KILLED_WHILE_WRITING = fileURLToPath(new URL('./support/killed-while-writing.cjs', import.meta.url))
const EPHEMERAL = 1

function znode(path: string, acl: readonly Acl[] = OPEN_ACL, flags = 0): CreateRequest {
  return { path, data: Buffer.from('x'), acl, flags }
}

/** Another client, whose acknowledged writes must survive each restart. */
class Bystander {
  readonly #server: EmbeddedServerProcess
  readonly #written: string[] = []

  constructor(server: EmbeddedServerProcess) {
    this.#server = server
  }

  async write(): Promise<void> {
    await using session = await RawSession.connect(this.#server.endpoint)
    for (let i = 0; i < 20; i++) {
      const name = `written-${this.#written.length}`
      expect((await session.call(create, znode(`/${name}`))).errorCode).toBe(0)
      this.#written.push(name)
    }
  }

  async expectAll(): Promise<void> {
    await using session = await RawSession.connect(this.#server.endpoint)
    const { response } = await session.call(getChildren, { path: '/', watch: false })
    const present = new Set(response!.children)
    expect(this.#written.filter(name => !present.has(name))).toEqual([])
  }
}

/** Authenticates with the maximum number and length of identities. The first identity is the address. */
async function connectWithIdentities(server: EmbeddedServerProcess): Promise<RawSession> {
  const session = await RawSession.connect(server.endpoint)
  for (let i = 1; i < 100; i++) {
    const password = Buffer.from(`${'x'.repeat(4_000)}${i}:password`)
    expect((await session.call(auth, { type: 0, scheme: 'digest', auth: password })).errorCode).toBe(0)
  }
  return session
}

/** Each entry stands for all identities of the client. */
const MANY_CREATORS: readonly Acl[] = Array.from({ length: 1_000 }, (_, i) => {
  return { perms: i + 1, scheme: 'auth', id: '' }
})

const EXPANSIONS: Readonly<Record<string, (session: RawSession) => Promise<unknown>>> = {
  'a multi whose znodes are for their creator': session => {
    const ops = Array.from({ length: 5_000 }, (_, i) => {
      return { op: 'create' as const, ...znode(`/for-creator-${i}`, CREATOR_ALL_ACL) }
    })
    return session.call(multi, { ops })
  },
  'a znode with many creators': session => session.call(create, znode('/many-creators', MANY_CREATORS)),
  'a change to many creators': async session => {
    await session.call(create, znode('/changed'))
    return session.call(setAcl, { path: '/changed', acl: MANY_CREATORS, version: -1 })
  },
  'the end of a session with ephemeral znodes of long names': async session => {
    const paths = Array.from({ length: 500 }, (_, i) => `/${'水'.repeat(4_000)}-${i}`)
    await Promise.all(paths.map(path => session.call(create, znode(path, OPEN_ACL, EPHEMERAL))))
    return session.call(closeSession, undefined)
  },
}

test.for(Object.entries(EXPANSIONS))(
  'recovery - %s makes no transaction that cannot be read',
  async ([, attack]) => {
    const assertClean = leakGuard()
    await using server = await EmbeddedServerProcess.start()
    const bystander = new Bystander(server)
    await bystander.write()
    const attacker = await connectWithIdentities(server)
    await attack(attacker)
    await bystander.write()
    await server.restart()
    await bystander.expectAll()
    await attacker.close()
    await server.close()
    await assertClean()
  },
)

function adler32(bytes: Uint8Array): number {
  let [a, b] = [1, 0]
  for (const byte of bytes) {
    a = (a + byte) % 65_521
    b = (b + a) % 65_521
  }
  return b * 65_536 + a
}

/** Returns a record in the server's format. Its batch seems to begin after everything else. */
function forgedRecord(logKeys: readonly number[]): Buffer {
  const writer = new JuteWriter()
  const type = OpCode.delete
  TxnHeader.write(writer, { sessionId: 1n, cxid: 1, zxid: 2 ** 40, timeMs: 1, type })
  writeTxn(writer, { type, path: '/written-0' })
  // The digest of the tree.
  for (const value of [2, 0, 0]) writer.int32(value)
  writer.safeInt64(2 ** 40)
  for (const key of logKeys) writer.safeInt64(key)
  const payload = writer.copy()
  writer.reset()
  writer.safeInt64(adler32(payload))
  writer.bytes(payload)
  writer.byte(TXN_END)
  return writer.copy()
}

/** Returns everything that the server has logged, like a backup that somebody stores in a znode. */
function copyOfLogs({ dataDir }: EmbeddedServerProcess): Buffer {
  const folder = join(dataDir, 'version-2')
  const logs = readdirSync(folder).filter(name => name.startsWith('log.'))
  return Buffer.concat(logs.map(name => readFileSync(join(folder, name)).subarray(0, 10_000)))
}

test('recovery - after a kill in the middle of a write, no data are taken for records', async () => {
  const assertClean = leakGuard()
  await using server = await EmbeddedServerProcess.start({
    env: { NODE_OPTIONS: `--require=${KILLED_WHILE_WRITING}` },
  })
  const bystander = new Bystander(server)
  const forgeries = [
    () => forgedRecord([]),
    () => forgedRecord([0]),
    () => forgedRecord([1]),
    () => copyOfLogs(server),
  ]
  for (const forge of forgeries) {
    await bystander.write()
    const part = forge()
    const data = Buffer.concat(Array.from({ length: Math.ceil(200_000 / part.length) }, () => part))
    const attacker = await RawSession.connect(server.endpoint)
    const written = attacker.call(setData, { path: '/written-0', data, version: -1 })
    await expect(written).rejects.toThrow()
    await server.restart()
    await bystander.expectAll()
  }
  await server.close()
  await assertClean()
})
