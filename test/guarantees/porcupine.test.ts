// @module-tag porcupine

import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { temporaryFolder } from '@conclave/testing'
import { expect, test } from 'vitest'
import { checkJournal } from './porcupine.ts'

/** An operation that returns before the next begins. */
const done = (id, op, fields = {}, outcome = 'ok') => [
  { id, op, ...fields },
  { id, outcome },
]
const acquire = token => done(`acquire ${token}`, 'acquire', { token })
const hold = token => done(`hold ${token}`, 'hold', { token })
const write = (value, token, outcome?) => done(value, 'write', { value, token }, outcome)
const update = (old, value, outcome?) => done(value, 'update', { old, value }, outcome)
const read = value => done(`read ${value}`, 'read', { value })

const LEGAL = {
  'holders in turn': [acquire('1'), hold('1'), acquire('2'), hold('2')],
  'a holder while its successor still waits': [acquire('1'), acquire('2')[0], hold('1'), acquire('2')[1]],
  'a late write that was refused': [acquire('1'), acquire('2'), write('a', '1', 'not-applied'), read('')],
  'an unknown write that takes effect late': [write('a', '0', 'unknown'), read(''), read('a')],
  'an unknown write that never takes effect': [
    acquire('1'),
    acquire('2'),
    write('a', '1', 'unknown'),
    read(''),
  ],
  'a chain of unknown updates': [update('', 'a', 'unknown'), update('a', 'b', 'unknown'), read('b')],
  'a write whose process died': [write('a', '0')[0], read('a')],
}
const ILLEGAL = {
  'two holders': [acquire('1'), acquire('2'), hold('1')],
  'a falling token': [acquire('9007199254740993'), acquire('9007199254740992')],
  'a write that passed the fence': [acquire('1'), acquire('2'), write('a', '1')],
  'an unknown write that passed the fence': [
    acquire('1'),
    acquire('2'),
    write('a', '1', 'unknown'),
    read('a'),
  ],
  'a stale read': [write('a', '0'), write('b', '0'), read('a')],
  'a lost update': [update('', 'a'), update('', 'b')],
  'a refused write that took effect': [write('a', '0', 'not-applied'), read('a')],
  'a write that took effect twice': [
    write('a', '0', 'unknown'),
    read('a'),
    update('a', 'b'),
    update('a', 'c'),
  ],
}

test('porcupine - accepts the histories that Conclave may produce, and rejects each broken promise', async () => {
  await using folder = temporaryFolder()
  const journal = join(folder.path, 'journal')
  const lines = Object.entries({ ...LEGAL, ...ILLEGAL }).flatMap(([object, history]) =>
    history.flat().map(line => {
      const unique = name => name && `${object}: ${name}`
      return { ...line, object, id: unique(line.id), value: unique(line.value), old: unique(line.old) }
    }),
  )
  writeFileSync(journal, lines.map(line => `${JSON.stringify(line)}\n`).join(''))

  expect(await checkJournal(journal)).toEqual({
    ...Object.fromEntries(Object.keys(LEGAL).map(name => [name, 'Ok'])),
    ...Object.fromEntries(Object.keys(ILLEGAL).map(name => [name, 'Illegal'])),
  })
}, 300_000)
