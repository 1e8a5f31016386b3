import { ReplicaDirectory } from '@conclave/cluster'
import { expect, test } from 'vitest'
import {
  describeNoUndo,
  joinName,
  targetToDrain,
  targetToUndrain,
} from '../../src/commands/drain/drain-target.ts'

const agent = (host: string, ...ids: string[]) => ({
  program: 'shop',
  host,
  copies: ids.map((name, place) => ({ name, place })),
})
const status = {
  leader: null,
  workers: [{ nodeId: 'shop.2', host: 'c' }],
  agents: [agent('a', 'a0', 'a1', 'a2'), agent('b', 'b0')],
  drained: [{ name: 'b0' }],
}
const directory = new ReplicaDirectory(status)

test.each([
  ['a', 'a'],
  ['a0', 'a0'],
  ['shop.1', 'a1'],
  ['shop.0 on b', 'b0'],
  ['shop.2', 'shop.2'],
])('drain - %s means %s', (name, id) => {
  expect(targetToDrain(name, status, directory).id).toBe(id)
})

test.each([
  ['shop.0', '2 replicas have the name shop.0, so give one of their IDs: a0 (on a), b0 (on b)'],
  [
    'shop.9',
    'there is no node, replica or host shop.9 in this cluster; there are: c, a, b, shop.2, shop.0 on a,',
  ],
])('drain - refuses %s', (name, message) => {
  expect(() => targetToDrain(name, status, directory, true)).toThrow(message)
})

test('drain - lists the IDs in a pipe', () => {
  expect(() => targetToDrain('x', status, directory, false)).toThrow(/: c, a, b, shop\.2, a0, a1, a2, b0$/)
})

test('drain - --undo considers only drained replicas', () => {
  expect(['shop.0', 'shop.1', 'gone'].map(name => targetToUndrain(name, status, directory).id)).toEqual([
    'b0',
    'shop.1',
    'gone',
  ])
})

test('drain - takes a name without quotes, but not two names', () => {
  for (const name of ['a', 'shop.2 on a', 'replica 2', 'replica 2 on a'])
    expect(joinName(name.split(' '))).toBe(name)
  expect(() => joinName(['a', 'b'])).toThrow('drain takes one name')
})

test.each([
  [['a'], true, 'the whole host of shop.1 is drained, so pass a instead.'],
  [['b0', 'gone'], true, 'shop.1 was not drained. These are drained: shop.0 on b, gone.'],
  [['b0', 'gone'], false, 'shop.1 was not drained.'],
  [[], true, 'shop.1 was not drained.'],
])('drain - a futile --undo explains itself while %j are drained (terminal: %s)', (ids, usesNames, text) => {
  const drained = ids.map(name => ({ name }))
  expect(describeNoUndo('shop.1', { drained }, directory, usesNames)).toBe(`Nothing has changed: ${text}`)
})
