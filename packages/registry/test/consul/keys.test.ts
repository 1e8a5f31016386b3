import { eventually } from '@conclave/testing'
import { expect, test } from 'vitest'
import { consulFixture, type Served } from './consul-fixture.ts'

async function twoProcesses(): Promise<[Served, Served]> {
  const serve = await consulFixture()
  return Promise.all([serve(), serve()])
}

async function session(through: Served, body: object = {}): Promise<string> {
  return (await through.put('session/create', body)).json.ID
}

test('consul keys - another process reads a write at once, with all 64 bits of its flags', async () => {
  const [a, b] = await twoProcesses()
  const key = 'a/../ü %\n\u0000/'
  const path = `kv/${encodeURIComponent(key)}`
  const value = Buffer.from([0, 255, 10, 1])
  expect((await a.put(`${path}?flags=18446744073709551615`, value)).json).toBe(true)
  const { text, json, index } = await b.get(path)
  expect(text).toContain('"Flags":18446744073709551615,')
  expect(json).toMatchObject([
    { Key: key, Value: value.toString('base64'), CreateIndex: index, ModifyIndex: index },
  ])
  expect((await a.put(`${path}?flags=18446744073709551616`)).status).toBe(400)
})

test('consul keys - a value may have 512 KiB', async () => {
  const [a, b] = await twoProcesses()
  expect((await a.put('kv/big', 'x'.repeat(512 << 10))).json).toBe(true)
  expect((await a.put('kv/big', 'y'.repeat((512 << 10) + 1))).status).toBe(413)
  expect((await b.get('kv/big?raw')).text).toBe('x'.repeat(512 << 10))
})

test(
  'consul keys - concurrent increments with cas through two processes lose nothing',
  { tags: ['ci'] },
  async () => {
    const both = await twoProcesses()
    await both[0].put('kv/n', '0')
    const increment = async (through: Served): Promise<void> => {
      const [{ Value, ModifyIndex }] = (await through.get('kv/n')).json
      const next = String(Number(atob(Value)) + 1)
      if (!(await through.put(`kv/n?cas=${ModifyIndex}`, next)).json) await increment(through)
    }
    await Promise.all(Array.from({ length: 10 }, (_, n) => increment(both[n % 2]!)))
    expect((await both[1].get('kv/n?raw')).text).toBe('10')
  },
)

test('consul keys - of many sessions that acquire at once, one wins', async () => {
  const both = await twoProcesses()
  const ids = await Promise.all(Array.from({ length: 8 }, (_, n) => session(both[n % 2]!)))
  const replies = await Promise.all(ids.map((id, n) => both[(n + 1) % 2]!.put(`kv/lock?acquire=${id}`)))
  const winners = ids.filter((_, n) => replies[n]!.json)
  expect(winners).toEqual([(await both[0].get('kv/lock')).json[0].Session])
})

test.each(['kv/app/a', 'kv/app/?recurse', 'kv/app/?keys'])(
  'consul keys - a deletion wakes %s with a higher index, and other keys do not',
  async path => {
    const [a, b] = await twoProcesses()
    await a.put('kv/app/a', '1')
    const { index } = await b.get(path)
    const waiting = b.get(`${path}${path.includes('?') ? '&' : '?'}index=${index}`)
    await eventually(() => b.server.waitingQueries === 1)
    await b.put('kv/other', '1')
    await b.delete('kv/other')
    expect(b.server.waitingQueries).toBe(1)
    await a.delete('kv/app?recurse')
    const woken = await waiting
    expect(woken.status).toBe(404)
    expect(woken.index).toBeGreaterThan(index)
    expect((await a.get(path)).index).toBe(woken.index)
  },
)

test('consul keys - locks and deletions elsewhere do not move the index of a prefix', async () => {
  const [a, b] = await twoProcesses()
  await a.put('kv/config/app/size', '1')
  const { index } = await b.get('kv/config/app/?recurse')
  const id = await session(a, { Behavior: 'delete' })
  await a.put(`kv/config/lock?acquire=${id}`)
  await a.put(`session/destroy/${id}`)
  await a.put('kv/config/apple', '1')
  await a.delete('kv/config/apple')
  expect(await b.get(`kv/config/app/?recurse&index=${index}&wait=1ms`)).toMatchObject({ index })
  expect((await b.get('kv/config/?recurse')).index).toBeGreaterThan(index)
})

test('consul keys - keys are sorted by their bytes', async () => {
  const a = await (await consulFixture())()
  const keys = ['B', 'a', 'a/', 'ü', '\uFF21', '😀', '😁']
  for (const key of keys.toReversed()) await a.put(`kv/${key}`)
  expect((await a.get('kv/?keys')).json).toEqual(keys)
})

test('consul keys - a blocking query gives the usual answer when its time is over', async () => {
  const a = await (await consulFixture())()
  const { index } = await a.get('kv/none')
  expect(index).toBeGreaterThan(0)
  expect(await a.get(`kv/none?index=${index}&wait=20ms`)).toMatchObject({ status: 404, index })
})

test('consul sessions - the end of a session wakes the queries for it and for its keys', async () => {
  const [a, b] = await twoProcesses()
  const id = await session(a, { behavior: 'delete', ttl: '15.0s' })
  await a.put(`kv/lock?acquire=${id}`)
  const paths = ['kv/lock', `session/info/${id}`]
  const indexes = await Promise.all(paths.map(async path => (await b.get(path)).index))
  const waiting = Promise.all(paths.map((path, n) => b.get(`${path}?index=${indexes[n]}`)))
  await eventually(() => b.server.waitingQueries === 2)
  await a.put(`session/destroy/${id}`)
  expect(await waiting).toMatchObject([{ status: 404 }, { json: [] }])
  expect((await b.put(`session/renew/${id}`)).status).toBe(404)
  expect((await b.put(`kv/lock?acquire=${await session(b)}`)).json).toBe(false)
  expect(await b.put(`kv/other?acquire=${id}`)).toMatchObject({
    status: 500,
    text: `invalid session "${id}"`,
  })
})

test.each(['agent/check/fail/service:web', 'agent/service/deregister/web'])(
  'consul sessions - a session ends with its check, also without the process that has created it (%s)',
  async path => {
    const [a, b] = await twoProcesses()
    await a.put('agent/service/register', { Name: 'web', Check: { TTL: '1h', Status: 'passing' } })
    const [bound, free] = [await session(a, { ServiceChecks: [{ ID: 'service:web' }] }), await session(a)]
    await a.server.close()
    await b.put('agent/check/warn/service:web')
    expect((await b.put(`kv/lock?acquire=${bound}`)).json).toBe(true)
    const { index } = await b.get('kv/lock')
    await b.put(path)
    expect((await b.get(`kv/lock?index=${index}`)).json[0].Session).toBeUndefined()
    expect((await b.get('session/list')).json).toMatchObject([{ ID: free }])
  },
)

test.each([
  [{ TTL: 10 }, 'TTL must be a string'],
  [{ Behavior: 'keep' }, 'Behavior must be "release" or "delete"'],
  [{ Checks: ['service:web'] }, 'The check "service:web" is critical or does not exist'],
  [{ Namespace: 'other' }, 'Conclave does not support the field Namespace'],
])('consul sessions - %j is refused', async (body, text) => {
  const a = await (await consulFixture())()
  expect(await a.put('session/create', body)).toMatchObject({ status: 400, text })
})
