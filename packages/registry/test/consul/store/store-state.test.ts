// @module-tag ci

import fc from 'fast-check'
import { expect, test } from 'vitest'
import type { KeyWrite, PutCondition } from '../../../src/consul/store/key-writes.ts'
import { byKey, type StoreState } from '../../../src/consul/store/store-state.ts'
import type { Command } from '../../../src/consul/store/write-machine.ts'
import { put, settings } from './commands.ts'
import { LoggedStore } from './logged-store.ts'

const KEYS = ['a', 'a/1', 'a/2', 'a/2/x', 'ab', 'b', 'c/1', 'c/2']
const PREFIXES = [...KEYS, 'a/', 'c', 'c/', 'none']

const key = fc.constantFrom(...KEYS)
const session = fc.constantFrom('s', 't', 'u')
const condition: fc.Arbitrary<PutCondition> = fc.oneof(
  fc.constant({ type: 'always' as const }),
  fc.constant({ type: 'cas' as const, index: 0 }),
  fc.record({ type: fc.constantFrom('acquire' as const, 'release' as const), session }),
)
const write: fc.Arbitrary<KeyWrite> = fc.oneof(
  { weight: 5, arbitrary: fc.tuple(key, fc.string(), condition).map(parts => put(...parts)) },
  { weight: 2, arbitrary: fc.record({ type: fc.constant('delete' as const), key }) },
  fc.record({ type: fc.constant('deleteTree' as const), prefix: key }),
)
const command: fc.Arbitrary<Command> = fc.oneof(
  { weight: 5, arbitrary: write },
  fc.record({ type: fc.constant('transaction' as const), operations: fc.array(write, { maxLength: 4 }) }),
  fc.record({ type: fc.constant('end' as const), id: session }),
  fc
    .tuple(session, fc.constantFrom('release' as const, 'delete' as const), fc.constantFrom(0, 5_000))
    .map(([id, behavior, lockDelayMs]) => ({
      type: 'open' as const,
      session: settings(id, { behavior, lockDelayMs }),
    })),
)
const step = fc.record({ command, fillers: fc.constantFrom(0, 0, 0, 40), pauseMs: fc.nat(2_000) })
const steps = fc.array(step, { minLength: 30, maxLength: 60 })

function run(store: LoggedStore, command: Command): void {
  if (command.type !== 'open' || !store.state.sessions.has(command.session.id)) store.run(command)
}

/** Writes and deletes other keys, so that the log drops records. */
function fill(store: LoggedStore, count: number): void {
  for (let n = 0; n < count; n += 2) {
    const filler = `filler/${store.state.index}`
    store.run(put(filler, ''))
    store.run({ type: 'delete', key: filler })
  }
}

test('store - the compacted log gives the same state and indexes as the whole log, and stays short', () => {
  const view = (state: StoreState, nowMs: number) => ({
    indexes: [state.index, state.sessionsIndex, PREFIXES.map(each => state.indexOfPrefix(each))],
    keyIndexes: KEYS.map(each => state.indexOfKey(each)),
    entries: new Map(state.entries),
    sessions: new Map(state.sessions),
    delayed: KEYS.filter(each => state.isDelayed(each, nowMs)),
  })
  const property = fc.property(steps, all => {
    const store = new LoggedStore()
    for (const { command, fillers, pauseMs } of all) {
      store.nowMs += pauseMs
      run(store, command)
      fill(store, fillers)
      if (fillers > 0) expect(view(store.replay(), store.nowMs)).toEqual(view(store.state, store.nowMs))
    }
    expect(store.log.size).toBeLessThan(170)
  })
  fc.assert(property, { numRuns: 30 })
})

test('store - the index of a prefix rises with each change below it, and stays while its keys do', () => {
  const property = fc.property(steps, all => {
    const store = new LoggedStore()
    const look = () =>
      PREFIXES.map(prefix => {
        const entries = store.state.entriesBelow(prefix).sort(byKey)
        const answer = entries.map(({ key, modifyIndex }) => `${key}@${modifyIndex}`).join()
        return { prefix, answer, index: store.state.indexOfPrefix(prefix) }
      })
    const check = (act: () => void, mayHideChanges = false) => {
      const before = look()
      act()
      const wrong = look().filter(({ answer, index }, n) => {
        const old = before[n]!
        if (answer !== old.answer) return index <= old.index
        return answer === '' || mayHideChanges ? index < old.index : index !== old.index
      })
      expect(wrong).toEqual([])
    }
    for (const { command, fillers } of all) {
      // A transaction can delete a key that it has just written.
      check(() => run(store, command), command.type === 'transaction')
      check(() => fill(store, fillers))
    }
  })
  fc.assert(property, { numRuns: 40 })
})

test('store - only the start or the end of a session moves the index of the sessions', () => {
  const store = new LoggedStore()
  store.run({ type: 'open', session: settings('a') })
  store.run({ type: 'open', session: settings('b') })
  expect(store.state.sessionsIndex).toBe(3)
  store.run({ type: 'end', id: 'b' })
  fill(store, 300)
  expect([store.state.sessionsIndex, store.replay().sessionsIndex]).toEqual([4, 4])
})

test('store - a key that the end of a session has released stays free in the compacted log', () => {
  const store = new LoggedStore()
  for (const id of ['a', 'b']) store.run({ type: 'open', session: settings(id) })
  store.run(put('lock', 'v', { type: 'acquire', session: 'a' }))
  for (const id of ['a', 'b']) store.run({ type: 'end', id })
  fill(store, 300)
  expect(store.replay().entries.get('lock')).toMatchObject({ session: undefined, modifyIndex: 5 })
})

test('store - the log stays short under transactions of any one size', () => {
  for (const size of [2, 64, 128]) {
    const store = new LoggedStore()
    for (let n = 0; n < 2_000; n += size) {
      const operations = Array.from({ length: size }, (_, k) => put(`k${k}`, String(n)))
      store.run({ type: 'transaction', operations })
    }
    expect(store.log.size).toBeLessThanOrEqual(128 + 2 * size)
  }
})
