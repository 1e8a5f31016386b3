import { expect, test } from 'vitest'
import { decodeRecord } from '../../../src/consul/store/change.ts'
import { STORE_LIMITS } from '../../../src/consul/store/key-writes.ts'
import { StoreState } from '../../../src/consul/store/store-state.ts'
import { decide, type Command } from '../../../src/consul/store/write-machine.ts'
import { put, settings } from './commands.ts'
import { LoggedStore } from './logged-store.ts'

const acquire = (key: string, session: string) => put(key, '', { type: 'acquire', session })

test('store - a lock has one holder, and a plain write or a stranger does not take it away', () => {
  const store = new LoggedStore()
  for (const id of ['a', 'b']) store.run({ type: 'open', session: settings(id) })
  expect(store.run(acquire('k', 'nobody'))).toBe('unknownSession')
  expect(store.run(acquire('k', 'a'))).toBe('done')
  expect(store.run(acquire('k', 'a'))).toBe('done')
  expect(store.run(acquire('k', 'b'))).toBe('refused')
  expect(store.run(put('k', '', { type: 'release', session: 'b' }))).toBe('refused')
  expect(store.run(put('k', 'plain'))).toBe('done')
  expect(store.state.entries.get('k')).toMatchObject({ session: 'a', lockIndex: 1 })
  expect(store.run(put('k', '', { type: 'release', session: 'a' }))).toBe('done')
  expect(store.run(acquire('k', 'b'))).toBe('done')
  expect(store.state.entries.get('k')).toMatchObject({ session: 'b', lockIndex: 2 })
})

test.each(['release', 'delete'] as const)('store - the end of a session delays its keys (%s)', behavior => {
  const store = new LoggedStore()
  store.run({ type: 'open', session: settings('a', { behavior, lockDelayMs: 15_000 }) })
  store.run({ type: 'open', session: settings('b') })
  store.run(acquire('k', 'a'))
  store.run({ type: 'end', id: 'a' })
  expect(store.state.entries.has('k')).toBe(behavior === 'release')
  for (let n = 0; n < 300; n++) store.run(put('other', String(n)))
  store.nowMs = 14_999
  expect(store.run(acquire('k', 'b'))).toBe('refused')
  expect(decide(store.replay(), acquire('k', 'b'), 14_999).verdict.type).toBe('refused')
  store.nowMs = 15_000
  expect(store.run(acquire('k', 'b'))).toBe('done')
})

test('store - the record that ends a session fits into a znode, however many keys it tries to hold', () => {
  const store = new LoggedStore()
  store.run({ type: 'open', session: settings('a') })
  let n = 0
  while (store.run(acquire(`${n}`.padEnd(STORE_LIMITS.maxKeyBytes, '\u0001'), 'a')) === 'done') n++
  store.run({ type: 'end', id: 'a' })
  expect(n).toBeGreaterThan(10)
  expect(store.log.get(store.state.index)!.data.length).toBeLessThan(512 * 1024)
})

test('store - a full store refuses growth, and accepts deletions and smaller values', () => {
  const state = new StoreState()
  const value = Buffer.alloc(STORE_LIMITS.maxValueBytes)
  const run = (command: Command) => {
    const { changes, verdict } = decide(state, command, 0)
    for (const change of changes) state.apply(state.index + 1, { change, drops: [] }, 0)
    return verdict.type
  }
  const grow = (key: string) => run({ type: 'put', key, value, flags: '0', condition: { type: 'always' } })
  for (let n = 0; n < 127; n++) expect(grow(`k${n}`)).toBe('done')
  expect(grow('last')).toBe('full')
  expect(run(put('k0', 'small'))).toBe('done')
  expect(grow('last')).toBe('done')
  const [half, other] = ['x', 'y'].map(key => put(key, 'v'.repeat(300 << 10)))
  expect(run({ type: 'transaction', operations: [half!, other!] })).toBe('rolledBack')
  expect(run({ type: 'transaction', operations: [{ type: 'delete', key: 'k1' }, half!, other!] })).toBe(
    'committed',
  )
  const readAll = { type: 'get-tree', key: '' } as const
  expect(run({ type: 'transaction', operations: [readAll, readAll] })).toBe('committed')
  expect(run({ type: 'transaction', operations: [readAll, readAll, readAll] })).toBe('rolledBack')
  expect(run({ type: 'deleteTree', prefix: '' })).toBe('done')
  expect(state.totalBytes).toBe(0)
})

test.each([
  ['keys', STORE_LIMITS.maxKeys, (id: string): Command => put(id, '')],
  ['sessions', STORE_LIMITS.maxSessions, (id: string): Command => ({ type: 'open', session: settings(id) })],
])('store - it takes %s up to the limit of %d', { tags: ['ci'] }, (_, limit, add) => {
  const state = new StoreState()
  let count = 0
  for (; count <= limit; count++) {
    const { changes, verdict } = decide(state, add(String(count)), 0)
    if (verdict.type === 'full') break
    state.apply(state.index + 1, { change: changes[0]!, drops: [] }, 0)
  }
  expect(count).toBe(limit)
})

test('store - a record of a newer format is refused', () => {
  expect(() => decodeRecord(Buffer.from('{"format":2}\n'), '/log/7')).toThrow(/\/log\/7 has format version 2/)
})

test('store - a write is dropped only if it changes neither the value, the flags nor the holder', () => {
  const store = new LoggedStore()
  store.run({ type: 'open', session: settings('a') })
  store.run(put('k', ''))
  const isWritten = (command: Command) => {
    const { index } = store.state
    store.run(command)
    return store.state.index > index
  }
  const withFlags = { ...put('k', 'v'), flags: '1' }
  const commands = [put('k', ''), acquire('k', 'a'), acquire('k', 'a'), put('k', 'v'), withFlags, withFlags]
  expect(commands.map(isWritten)).toEqual([false, true, false, true, true, false])
  expect(store.replay().entries.get('k')).toMatchObject({
    flags: '1',
    session: 'a',
    createIndex: 3,
    modifyIndex: 6,
  })
})
