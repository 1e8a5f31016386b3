import { create, deleteNode, multi, OPEN_ACL, setData, type MultiOp } from '@conclave/protocol'
import { EmbeddedServerProcess, eventually, RawSession } from '@conclave/testing'
import { expect, test } from 'vitest'

const QUOTA_EXCEEDED = -125
const OPS = 5_000

async function make(session: RawSession, path: string): Promise<number> {
  return (await session.call(create, { path, data: null, acl: OPEN_ACL, flags: 0 })).errorCode
}

/** Changes many znodes in one transaction. Returns the first error code. */
async function change(session: RawSession, opOf: (i: number) => MultiOp): Promise<number> {
  const { response } = await session.call(multi, { ops: Array.from({ length: OPS }, (_, i) => opOf(i)) })
  const first = response!.results[0]!
  return first.op === 'error' ? first.errorCode : 0
}

test('memory - a full server refuses new znodes, also after a restart, and accepts them after deletions', async () => {
  await using server = await EmbeddedServerProcess.start({
    env: { NODE_OPTIONS: '--max-old-space-size=64' },
  })
  const session = await RawSession.connect(server.endpoint)
  await make(session, '/filled')
  let rounds = 0
  let errorCode = 0
  for (; errorCode === 0; rounds++) {
    const creation = (i: number): MultiOp => ({
      op: 'create',
      path: `/filled/${rounds}-${i}`,
      data: null,
      acl: OPEN_ACL,
      flags: 0,
    })
    errorCode = await change(session, creation)
  }
  expect(errorCode).toBe(QUOTA_EXCEEDED)
  expect(await make(session, '/filled/more')).toBe(QUOTA_EXCEEDED)
  expect((await session.call(setData, { path: '/filled', data: null, version: -1 })).errorCode).toBe(0)
  await session.close()

  await server.kill()
  await server.restart()
  await using later = await RawSession.connect(server.endpoint, { timeoutMs: 40_000 })
  for (let round = 0; round < rounds - 1; round++) {
    const deletion = (i: number): MultiOp => ({ op: 'delete', path: `/filled/${round}-${i}`, version: -1 })
    expect(await change(later, deletion)).toBe(0)
  }
  expect((await later.call(deleteNode, { path: '/filled', version: -1 })).errorCode).toBe(0)
  await eventually(async () => (await make(later, '/room')) === 0)
})
