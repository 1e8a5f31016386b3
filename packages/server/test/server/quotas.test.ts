import { nodeClock, type Clock } from '@conclave/core'
import { create, deleteNode, getData, multi, OPEN_ACL, setData, type MultiOp } from '@conclave/protocol'
import { eventually, fourLetterWord, RawSession } from '@conclave/testing'
import { expect, test } from 'vitest'
import { parseQuota } from '../../src/state/quotas.ts'
import { startServer } from '../support/embedded.ts'

const QUOTA_EXCEEDED = -125

async function make(session: RawSession, path: string, data: string): Promise<number> {
  return (await session.call(create, { path, data: Buffer.from(data), acl: OPEN_ACL, flags: 0 })).errorCode
}

async function read(session: RawSession, path: string): Promise<string | undefined> {
  return (await session.call(getData, { path, watch: false })).response?.data?.toString()
}

async function limit(session: RawSession, limits: string): Promise<void> {
  for (const path of ['/zookeeper/quota/app']) await make(session, path, '')
  await make(session, '/zookeeper/quota/app/zookeeper_limits', limits)
  await make(session, '/zookeeper/quota/app/zookeeper_stats', 'count=0,bytes=0')
}

test('quota - counts a path with its descendants, also after a restart', async () => {
  await using running = await startServer()
  await using session = await RawSession.connect(running.server.endpoint)
  await make(session, '/app', 'four')
  await make(session, '/apple', 'is another')
  await limit(session, 'count=1,bytes=1')
  const stats = '/zookeeper/quota/app/zookeeper_stats'
  expect(await read(session, stats)).toBe('count=1,bytes=4')
  await make(session, '/app/a', '12345')
  await session.call(setData, { path: '/app/a', data: Buffer.from('12'), version: -1 })
  expect(await read(session, stats)).toBe('count=2,bytes=6')
  await session.call(deleteNode, { path: '/app/a', version: -1 })
  await make(session, '/app/b', '123')
  expect(await read(session, stats)).toBe('count=2,bytes=7')
  await running.server.close()
  await using again = await startServer({ dataDir: running.dataDir })
  await using later = await RawSession.connect(again.server.endpoint)
  expect(await read(later, stats)).toBe('count=2,bytes=7')
})

test('quota - the parts of a transaction count together', async () => {
  await using running = await startServer({ enforceQuota: true })
  await using session = await RawSession.connect(running.server.endpoint)
  await make(session, '/app', '')
  await limit(session, 'count=1,bytes=1=;byteHardLimit=10;countHardLimit=3')
  const creation = (path: string, data = ''): MultiOp => ({
    op: 'create',
    path,
    data: Buffer.from(data),
    acl: OPEN_ACL,
    flags: 0,
  })
  const codes = async (ops: readonly MultiOp[]): Promise<number[]> => {
    const { response } = await session.call(multi, { ops })
    return response!.results.map(result => (result.op === 'error' ? result.errorCode : 0))
  }
  const [a, b, c] = [creation('/app/a'), creation('/app/b'), creation('/app/c')]
  expect(await codes([a, b, c])).toEqual([0, 0, QUOTA_EXCEEDED])
  expect(await codes([a, { op: 'delete', path: '/app/a', version: -1 }, b, c])).toEqual([0, 0, 0, 0])
  const write = (data: string): MultiOp => ({
    op: 'setData',
    path: '/app/b',
    data: Buffer.from(data),
    version: -1,
  })
  expect(await codes([write('123456'), write('1234567890')])).toEqual([0, 0])
  expect(await codes([write('1'), write('12345678901')])).toEqual([0, QUOTA_EXCEEDED])
})

test('quota - a large subtree is counted exactly in steps while it changes', { tags: ['ci'] }, async () => {
  let looks = 0
  // Each look takes a millisecond, so the count takes many turns.
  const clock: Clock = { ...nodeClock, nowMs: () => nodeClock.nowMs() + ++looks / 10 }
  await using running = await startServer({ platform: { clock } })
  await using session = await RawSession.connect(running.server.endpoint, { timeoutMs: 40_000 })
  await make(session, '/app', '')
  const ops: MultiOp[] = Array.from({ length: 2_000 }, (_, i) => ({
    op: 'create',
    path: `/app/${i}`,
    data: Buffer.from('1'),
    acl: OPEN_ACL,
    flags: 0,
  }))
  await session.call(multi, { ops })
  await limit(session, 'count=1,bytes=1')
  await session.call(deleteNode, { path: '/app/0', version: -1 })
  await make(session, '/app/more', '22')
  const stats = '/zookeeper/quota/app/zookeeper_stats'
  await eventually(async () => (await read(session, stats)) === 'count=2001,bytes=2001')
})

test('quota - hard limits are enforced if the option is set, and soft limits never', async () => {
  await using running = await startServer({ enforceQuota: true })
  await using session = await RawSession.connect(running.server.endpoint)
  await make(session, '/app', '')
  await limit(session, 'count=1,bytes=1=;byteHardLimit=10;countHardLimit=3')
  expect(await make(session, '/app/a', '12345')).toBe(0)
  expect(await make(session, '/app/b', '123456')).toBe(QUOTA_EXCEEDED)
  expect(
    (await session.call(setData, { path: '/app/a', data: Buffer.alloc(11), version: -1 })).errorCode,
  ).toBe(QUOTA_EXCEEDED)
  expect(
    (await session.call(setData, { path: '/app/a', data: Buffer.alloc(10), version: -1 })).errorCode,
  ).toBe(0)
  expect(await make(session, '/app/b', '')).toBe(0)
  expect(await make(session, '/app/c', '')).toBe(QUOTA_EXCEEDED)
  expect(await make(session, '/elsewhere', '1234567890123')).toBe(0)
})

test.each([
  ['count=5,bytes=-1', { count: 5, bytes: -1, countHardLimit: -1, byteHardLimit: -1 }],
  [
    'count=5,bytes=7=;byteHardLimit=9;countHardLimit=-1',
    { count: 5, bytes: 7, countHardLimit: -1, byteHardLimit: 9 },
  ],
  ['', { count: -1, bytes: -1, countHardLimit: -1, byteHardLimit: -1 }],
  ['count=,bytes=x', { count: -1, bytes: -1, countHardLimit: -1, byteHardLimit: -1 }],
])('quota - is read from %j', (text, figures) => {
  expect(parseQuota(text)).toEqual(figures)
})

test('quota - the statistics belong to the reported data size', async () => {
  await using running = await startServer()
  await using session = await RawSession.connect(running.server.endpoint)
  const size = async (): Promise<number> =>
    Number(
      /zk_approximate_data_size\t(-?\d+)/.exec(await fourLetterWord(running.server.endpoint, 'mntr'))![1],
    )
  const before = await size()
  await make(session, '/app', 'four')
  await limit(session, 'count=1,bytes=1')
  await make(session, '/app/a', '0123456789')
  for (const path of [
    '/app/a',
    '/zookeeper/quota/app/zookeeper_limits',
    '/zookeeper/quota/app/zookeeper_stats',
    '/zookeeper/quota/app',
    '/app',
  ]) {
    expect((await session.call(deleteNode, { path, version: -1 })).errorCode).toBe(0)
  }
  expect(await size()).toBe(before)
})

test('quota - the log tells when a soft limit is passed and when a hard one refuses, and so do the figures', async () => {
  const logged: unknown[] = []
  const log = (_: string, message: string, fields?: object) =>
    void (message.includes('quota') && logged.push(fields))
  await using running = await startServer({ enforceQuota: true, logger: { log }, admin: { port: 0 } })
  await using session = await RawSession.connect(running.server.endpoint)
  await make(session, '/app', '')
  await limit(session, 'count=2,bytes=-1=;byteHardLimit=3;countHardLimit=-1')
  for (const name of 'abcd') await make(session, `/app/${name}`, 'x')
  expect(logged).toEqual([
    { path: '/app', quota: 'count', limit: 2, used: 3, isRefused: false },
    { path: '/app', quota: 'byteHardLimit', limit: 3, used: 4, isRefused: true },
  ])
  const mntr = await fourLetterWord(running.server.endpoint, 'mntr')
  const page = await (await fetch(`http://127.0.0.1:${running.server.adminEndpoint!.port}/metrics`)).text()
  for (const [name, value] of Object.entries({
    count_limit: 2,
    count_usage: 4,
    bytes_limit: 3,
    bytes_usage: 3,
    exceeded_error: 1,
  })) {
    expect(mntr).toContain(`zk_app_quota_${name}_per_namespace\t${value}\n`)
    expect(page).toContain(`quota_${name}_per_namespace{key="app"} ${value}\n`)
  }
})
