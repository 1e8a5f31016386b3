import { expect, test } from 'vitest'
import { reduceEvent } from '../src/http/figure-views.ts'
import { MAX_GONE_ALIASES, NameBook } from '../src/model/name-book.ts'
import { troublesOf } from '../src/troubles/troubles.ts'
import { node } from './support/views.ts'

const statusWith = (name: string) => ({
  workers: [],
  agents: [{ program: 'shop', host: 'a', copies: [{ name, place: 2 }] }],
})

test('replica names - outlast their processes, up to a limit', () => {
  const book = new NameBook()
  for (let run = 0; run <= MAX_GONE_ALIASES + 1; run++) book.onStatus(statusWith(`node-${run}`))
  expect(book.names['node-1']).toEqual({ name: 'shop.2 on a', shortName: 'shop.2', place: 2 })
  expect(book.names).not.toHaveProperty('node-0')
})

test('replica names - a trouble keeps its texts, and gains texts with names', () => {
  const book = new NameBook()
  book.onStatus(statusWith('node-1'))
  const facts = {
    nodes: [node('node-0', { role: 'leader', isSick: true }), node('node-1', { state: 'dead' })],
    programs: [{ name: 'shop', ready: 0, desired: 1, problem: 'on a, replica 2 is in a crash loop: x' }],
  }
  const [failing, dead, sick] = troublesOf(facts, book.names)
  expect(failing).toMatchObject({
    detail: expect.stringContaining('on a, replica 2 is'),
    withNames: { detail: 'shop has 0 of 1 replicas ready: shop.2 on a is in a crash loop: x.' },
  })
  expect(dead).toMatchObject({ title: 'node-1 has died', withNames: { title: 'shop.2 on a has died' } })
  expect(sick).not.toHaveProperty('withNames')
})

test('replica names - cover service instances, which the scope figures does not see', () => {
  const book = new NameBook()
  const copies = [{ name: 'node-1', place: 2, instances: ['shop/7f3a'] }]
  book.onStatus({ workers: [], agents: [{ program: 'shop', host: 'a', copies }] })
  expect(book.names['shop/7f3a']?.name).toBe('shop.2 on a')
  expect(Object.keys(reduceEvent('view', { replicaNames: book.names }).replicaNames)).toEqual(['node-1'])
})
