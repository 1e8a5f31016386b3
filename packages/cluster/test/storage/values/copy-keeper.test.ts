import { expect, test } from 'vitest'
import { LOOK_MS } from '../../../src/storage/values/copies-machine.ts'
import { chunksOf } from '../../../src/storage/values/value-files.ts'
import { ValueScene } from '../../support/value-scene.ts'

/** Lets the nodes finish the checks that follow their start. */
const QUIET_MS = 10_000

test('values - when a host is lost, another host gets its copies within seconds', async () => {
  await using scene = await ValueScene.start('a', 'b')
  await scene.store('a', 'a large text')
  await scene.join('c')
  await scene.advance(QUIET_MS)
  expect(await scene.holders()).toEqual(['ab'])
  await scene.node('b').crash()
  await scene.advance(10_000)
  expect(await scene.holders()).toEqual(['ac'])
})

test('values - a node that returns with its id and an empty disk gets its copies again', async () => {
  await using scene = await ValueScene.start('a', 'b')
  await scene.store('a', 'a large text')
  await scene.advance(LOOK_MS)
  await scene.node('b').crash()
  await scene.advance(10)
  await scene.join('b')
  await scene.advance(10_000)
  expect(await scene.holders()).toEqual(['ab'])
})

test('values - the copies of a drained host are replaced, although nobody waits for the drain', async () => {
  await using scene = await ValueScene.start('a', 'b')
  await scene.store('a', 'a large text')
  await scene.join('c')
  await scene.advance(QUIET_MS)
  await scene.drain('b')
  await scene.advance(10_000)
  expect(await scene.holders()).toEqual(['abc'])
})

test('values - leave the store after the end of their job', async () => {
  await using scene = await ValueScene.start()
  const stored = new Map<string, Uint8Array>()
  const { files, values } = await scene.join('a', {
    store: {
      put: (key, bytes) => Promise.resolve(void stored.set(key, bytes)),
      get: key => Promise.resolve(stored.get(key)),
      delete: key => Promise.resolve(void stored.delete(key)),
    },
  })
  const key = await files.write('job', chunksOf('a large text'))
  expect(await values.share('job', key)).toEqual({ ...key, places: [] })
  await scene.advance(LOOK_MS)
  expect([...stored.values()].map(String)).toEqual(['a large text'])
  await scene.removeJob()
  await scene.advance(LOOK_MS)
  await scene.coordination.until(() => stored.size === 0, 'the removal from the store')
})
