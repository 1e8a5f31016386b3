// @module-tag ci

import { expect, test } from 'vitest'
import { REPLACEMENT_MS, RESTART_MS } from '../../../src/storage/values/patience.ts'
import { ValueClient } from '../../../src/storage/values/value-client.ts'
import { CHUNK_BYTES } from '../../../src/storage/values/value-files.ts'
import type { ValueReference } from '../../../src/storage/values/value-reference.ts'
import { ValueScene } from '../../support/value-scene.ts'

/** Four chunks, which all differ. */
const VALUE = ['a', 'b', 'c', 'd'].map(letter => letter.repeat(CHUNK_BYTES - 1)).join('')
const TEXT = JSON.stringify(VALUE)

/** Starts a read. `outcome` becomes `right`, `wrong`, or the message of the error. */
function read(client: ValueClient, reference: ValueReference): { outcome?: string } {
  const reading: { outcome?: string } = {}
  client.parse('job', reference).then(
    value => (reading.outcome = value === VALUE ? 'right' : 'wrong'),
    (error: Error) => (reading.outcome = error.message),
  )
  return reading
}

test.each([0, 1, 2, 3])(
  'read - if the node dies before chunk %i, another one sends only the rest',
  async chunk => {
    await using scene = await ValueScene.start('a', 'b')
    const reference = await scene.store('a', TEXT)
    const [first, second] = [scene.node('a'), scene.node('b')]
    const offsets: number[] = []
    first.onRequest = request =>
      request.type === 'read' && request.offset === chunk * CHUNK_BYTES && first.crash()
    second.onRequest = request => request.type === 'read' && offsets.push(request.offset / CHUNK_BYTES)
    expect((await new ValueClient(scene.source).parse('job', reference)) === VALUE).toBe(true)
    expect(offsets).toEqual([0, 1, 2, 3].slice(chunk))
  },
)

test('read - if the only node restarts in the middle, the read continues where it was', async () => {
  await using scene = await ValueScene.start('a')
  const reference = await scene.store('a', TEXT)
  const node = scene.node('a')
  node.onRequest = request => request.type === 'read' && request.offset > 0 && node.crash()
  const reading = read(new ValueClient(scene.source), reference)
  await scene.advance(RESTART_MS / 2)
  await scene.join('a2', { disk: node.disk })
  await scene.advance(2_000)
  expect(reading).toEqual({ outcome: 'right' })
})

test('input - if its node dies in the middle, the file of the task is whole', async () => {
  await using scene = await ValueScene.start('a', 'b')
  const reference = await scene.store('a', TEXT)
  const node = scene.node('a')
  node.onRequest = request => request.type === 'read' && request.offset > 0 && node.crash()
  const { values, disk } = await scene.join('c')
  await values.obtain('job', reference)
  expect(await disk.list(values.folder)).toEqual([`job.${reference.hash}`])
})

test('copy - a sender that dies at any step of the write leaves no unfinished file', async () => {
  for (const step of ['open', 'write', 'sync']) {
    await using scene = await ValueScene.start('a', 'b')
    const receiver = scene.node('b')
    receiver.disk.onOperation = operation => void (operation.startsWith(step) && receiver.cutOff())
    const { places, hash } = await scene.store('a', TEXT)
    await scene.advance(100)
    expect({ step, hosts: places.map(({ host }) => host) }).toEqual({ step, hosts: ['a'] })
    expect((await receiver.disk.list(receiver.values.folder)).filter(name => name !== `job.${hash}`)).toEqual(
      [],
    )
  }
})

test('lost - the error comes within seconds, and at once for further values of these hosts', async () => {
  await using scene = await ValueScene.start('a', 'b')
  const references = [await scene.store('a', TEXT), await scene.store('b', '1')]
  await scene.join('c')
  await Promise.all([scene.node('a').crash(), scene.node('b').crash()])
  const client = new ValueClient(scene.source)
  const first = read(client, references[0]!)
  await scene.advance(REPLACEMENT_MS + 2_000)
  expect(first.outcome).toBe(
    `a value of job job with ${TEXT.length} bytes is lost: it was on a (a) and b (b), and no node has it now`,
  )
  const second = read(client, references[1]!)
  await scene.advance(100)
  expect(second.outcome).toMatch(/is lost/)
})

test('lost - a reader waits a minute for a node of the cluster that does not answer, and names its host', async () => {
  await using scene = await ValueScene.start('a')
  const reference = await scene.store('a', TEXT)
  await scene.node('a').cutOff()
  const reading = read(new ValueClient(scene.source), reference)
  await scene.advance(RESTART_MS - 2_000)
  expect(reading).toEqual({})
  await scene.advance(5_000)
  expect(reading.outcome).toMatch(/unless it is on a, which cannot be reached$/)
})

test('lost - a task waits for a machine that restarts', async () => {
  await using scene = await ValueScene.start('a')
  const reference = await scene.store('a', TEXT)
  const { disk } = scene.node('a')
  await scene.node('a').crash()
  const obtaining = (await scene.join('b')).values.obtain('job', reference)
  await scene.advance(RESTART_MS / 2)
  await scene.join('a', { disk })
  await scene.coordination.passing(obtaining)
  expect(await scene.holders()).toEqual(['ab'])
})
