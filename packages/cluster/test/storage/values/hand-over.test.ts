// @module-tag ci

import { deferred } from '@conclave/core'
import { expect, test } from 'vitest'
import { CHUNK_BYTES } from '../../../src/storage/values/value-files.ts'
import { ValueScene, type ValueHolder } from '../../support/value-scene.ts'

const SEVERAL_CHUNKS = 'x'.repeat(2 * CHUNK_BYTES + 1)

/** Calls the function when the node gets the second chunk of a copy. */
function duringCopy(node: ValueHolder, act: () => unknown): void {
  let writes = 0
  node.onRequest = ({ type }) => type === 'write' && ++writes === 2 && act()
}

test('hand-over - two hosts that leave together do not rely on each other', async () => {
  await using scene = await ValueScene.start('a', 'b')
  for (const text of ['one', 'two']) await scene.store('a', text)
  for (const nodeId of ['c', 'd']) await scene.join(nodeId)
  await Promise.all([scene.node('a').leave(), scene.node('b').leave()])
  expect(await scene.holders()).toEqual(['cd', 'cd'])
})

test('hand-over - a host gets no copy if two others have the value', async () => {
  await using scene = await ValueScene.start('a', 'b')
  await scene.store('a', 'text')
  for (const nodeId of ['c', 'd', 'e']) await scene.join(nodeId)
  await scene.node('a').leave()
  expect(await scene.holders()).toEqual([expect.stringMatching(/^b[cde]$/)])
})

test('hand-over - only the last node of a host copies, or all if they leave together', async () => {
  await using scene = await ValueScene.start('a')
  await scene.store('a', 'text')
  const { disk } = scene.node('a')
  for (const nodeId of ['a2', 'a3']) await scene.join(nodeId, { disk })
  await scene.join('b')
  await scene.node('a').leave()
  expect(await scene.holders()).toEqual(['a'])
  await Promise.all([scene.node('a2').leave(), scene.node('a3').leave()])
  expect(await scene.holders()).toEqual(['b'])
})

test('hand-over - a node of the same host with another folder is the last resort', async () => {
  await using scene = await ValueScene.start('a', 'a2')
  await scene.store('a', 'text')
  await scene.node('a').leave()
  expect(await scene.holders()).toEqual(['a'])
  await scene.join('a4')
  await scene.join('b')
  await scene.node('a2').leave()
  expect(await scene.holders()).toEqual(['b'])
})

test('hand-over - includes the result of a task that ends meanwhile', async () => {
  await using scene = await ValueScene.start('a', 'b', 'c')
  await scene.store('a', 'early')
  const tasks = deferred()
  const leaving = scene.node('a').leave(tasks.promise)
  await scene.coordination.until(async () => (await scene.holders())[0] === 'abc', 'the first copies')
  await scene.store('a', 'late')
  tasks.resolve()
  await leaving
  expect(await scene.holders()).toEqual(['bc', 'bc'])
})

test('hand-over - a host that joins before the last task ends gets the values, too', async () => {
  await using scene = await ValueScene.start('a')
  await scene.store('a', 'text')
  const tasks = deferred()
  const leaving = scene.node('a').leave(tasks.promise)
  await scene.advance(100)
  await scene.join('b')
  tasks.resolve()
  await leaving
  expect(await scene.holders()).toEqual(['b'])
})

test.each([
  ['dies', (node: ValueHolder) => node.crash()],
  ['begins to leave', (node: ValueHolder) => node.leave(new Promise(() => {}))],
  ['runs out of space', (node: ValueHolder) => (node.disk.failure = 'ENOSPC')],
])('hand-over - if an heir %s in the middle of a copy, other hosts get the value', async (_, fault) => {
  await using scene = await ValueScene.start('a')
  await scene.store('a', SEVERAL_CHUNKS)
  const heirs = [await scene.join('b'), await scene.join('c'), await scene.join('d')]
  let victim: ValueHolder | undefined
  for (const heir of heirs) duringCopy(heir, () => victim === undefined && fault((victim = heir)))
  await scene.node('a').leave()
  expect(await scene.holders()).toEqual(['bcd'.replace(victim!.host, '')])
  await scene.advance(100)
  expect(await victim!.disk.list(victim!.values.folder)).toEqual([])
})

test('hand-over - the values of a removed job stay where they are', async () => {
  await using scene = await ValueScene.start('a')
  await scene.store('a', 'text')
  await scene.join('b')
  await scene.removeJob()
  await scene.node('a').leave()
  expect(await scene.holders()).toEqual([''])
})

test('hand-over - a value that is removed in the middle of its copy does not stop the others', async () => {
  await using scene = await ValueScene.start('a')
  const texts = [SEVERAL_CHUNKS, 'one', 'two', 'three']
  const [large] = await Promise.all(texts.map(text => scene.store('a', text)))
  const { disk, values } = scene.node('a')
  const heir = await scene.join('b')
  heir.disk.onOperation = operation => {
    if (operation.startsWith('open')) void disk.remove(`${values.folder}/job.${large!.hash}`).catch(() => {})
  }
  await scene.node('a').leave()
  expect((await scene.holders()).toSorted()).toEqual(['', 'b', 'b', 'b'])
})

test('drain - the nodes of a machine hand over, and none goes to a drained host', async () => {
  await using scene = await ValueScene.start('a')
  await scene.store('a', 'text')
  await scene.join('a2', { disk: scene.node('a').disk })
  const leader = await scene.join('b')
  await scene.drain('machine-a')
  await leader.values.awaitHandOver('machine-a', new AbortController().signal)
  expect(await scene.holders()).toEqual(['ab'])
  await scene.join('c')
  for (const text of ['one', 'two', 'three', 'four']) await scene.store('b', text)
  expect((await scene.holders()).slice(1)).toEqual(['bc', 'bc', 'bc', 'bc'])
})

test('drain - waits while no other host can take a value', async () => {
  await using scene = await ValueScene.start('a')
  await scene.store('a', 'text')
  const { disk, values } = await scene.join('b')
  disk.failure = 'ENOSPC'
  await scene.drain('a')
  let isDone = false
  const draining = values.awaitHandOver('a', new AbortController().signal).then(() => (isDone = true))
  await scene.advance(12_000)
  expect(isDone).toBe(false)
  disk.failure = undefined
  await scene.coordination.passing(draining)
  expect(await scene.holders()).toEqual(['ab'])
})

test.for([
  [[], []],
  [['text'], ['large values stay on this host']],
])('hand-over - a node with the values %j that ends in a hurry warns %j', async ([texts, warnings]) => {
  await using scene = await ValueScene.start('a')
  for (const text of texts!) await scene.store('a', text)
  await scene.node('a').values.leave(Promise.resolve(), AbortSignal.abort())
  expect(scene.node('a').warnings).toEqual(warnings)
})
