// @module-tag ci

import { sleep } from '@conclave/core'
import { expect, test } from 'vitest'
import { PeerCopies } from '../../../src/storage/values/peer-copies.ts'
import { STALL_MS } from '../../../src/storage/values/slow-nodes.ts'
import { ValueClient } from '../../../src/storage/values/value-client.ts'
import { chunksOf } from '../../../src/storage/values/value-files.ts'
import { ValueScene } from '../../support/value-scene.ts'

const HUBS = ['hub@a', 'hub@b', 'hub@c']
const never = () => new Promise(() => {})

/** The client of a hub whose cluster has no store. */
function clientOf({ source }: ValueScene) {
  const store = { clock: source.zk.platform.clock, read: async () => undefined }
  return new ValueClient({ ...source, peerCopies: new PeerCopies(store as never) })
}

/** Resolves to the result, or to 'waiting' if there is none within this virtual time. */
async function within(scene: ValueScene, ms: number, result: Promise<unknown>) {
  let outcome: unknown = 'waiting'
  void result.then(
    value => (outcome = value),
    (error: unknown) => (outcome = error),
  )
  await scene.advance(ms)
  return outcome
}

test.for(HUBS)('slow nodes - if %s hangs, only one write waits for it', async hung => {
  await using scene = await ValueScene.start(...HUBS)
  const client = clientOf(scene)
  scene.node(hung).stall = never
  const holders = async (text: string) =>
    (await client.replicate('job', () => chunksOf(text)))!.places.map(({ nodeId }) => nodeId).sort()
  const writeAll = async () => {
    const all: string[][] = []
    for (const text of 'abcdefgh') all.push(await holders(text))
    return all
  }
  const healthy = HUBS.filter(hub => hub !== hung)
  expect(await within(scene, 2 * STALL_MS - 100, writeAll())).toEqual(Array(8).fill(healthy))
})

test.for([0, 1])('slow nodes - a read passes holder %i if that holder hangs', async holder => {
  await using scene = await ValueScene.start(...HUBS)
  const reference = await scene.store('hub@a', '"tea"')
  scene.node(reference.places[holder]!.nodeId).stall = never
  expect(await within(scene, STALL_MS + 500, clientOf(scene).parse('job', reference))).toBe('tea')
})

test('slow nodes - if all hubs are slow, writes and reads wait, and succeed', async () => {
  await using scene = await ValueScene.start(...HUBS)
  for (const hub of HUBS) scene.node(hub).stall = () => sleep(scene.source.zk.platform.clock, 3 * STALL_MS)
  const client = clientOf(scene)
  const read = client.replicate('job', () => chunksOf('"tea"')).then(written => client.parse('job', written!))
  expect(await within(scene, 60_000, read)).toBe('tea')
})

test('slow nodes - a hub that hangs counts as unreachable after 30 s', async () => {
  await using scene = await ValueScene.start(...HUBS)
  const client = clientOf(scene)
  const { place } = (await client.nodes())[0]!
  scene.node(place.nodeId).stall = never
  const asked = Promise.all([
    client.list(place),
    client.find(place, ['x']),
    client.write(place, 'job', chunksOf('x')),
  ])
  expect(await within(scene, 29_000, asked)).toBe('waiting')
  expect(await within(scene, 2_000, asked)).toEqual([undefined, undefined, undefined])
})

test('slow nodes - a write does not wait for a hub that hangs once a third hub is back', async () => {
  await using scene = await ValueScene.start('hub@a', 'hub@b')
  scene.node('hub@b').stall = never
  const written = clientOf(scene).replicate('job', () => chunksOf('x'))
  const holders = written.then(reference => reference!.places.map(({ nodeId }) => nodeId))
  expect(await within(scene, 5_000, holders)).toBe('waiting')
  await scene.join('hub@c')
  expect(await within(scene, 30_000, holders)).toEqual(['hub@a', 'hub@c'])
})
