import { expect, test } from 'vitest'
import { hashOf, PUT_MS, REST_MS, StoredValues } from '../../../src/storage/values/stored-values.ts'
import type { ValueReference } from '../../../src/storage/values/value-reference.ts'
import { MEMORY_URL } from '../../support/memory-store.ts'
import { StoreScene } from './store-scene.ts'

const VALUE = Buffer.from('a value')
const STORED: ValueReference = { hash: hashOf(VALUE), bytes: VALUE.length, places: [] }
const ON_DISK: ValueReference = { ...STORED, places: [{ nodeId: 'a', host: 'a', port: 1 }] }

function keeperOf(scene: StoreScene): (elsewhere?: () => Promise<ValueReference>) => Promise<ValueReference> {
  const values = new StoredValues(scene.zk, scene.coordination.layout, scene.connect())
  return (elsewhere = async () => ON_DISK) => scene.passing(values.keep('job', () => [VALUE], elsewhere))
}

test(
  'stored values - go to the disks if the store answers too late, and then spare it for a while',
  { tags: ['ci'] },
  async () => {
    await using scene = await StoreScene.start(MEMORY_URL)
    const keep = keeperOf(scene)
    const delayPuts = (ms: number): unknown =>
      (scene.memory.delayMs = ({ type }) => (type === 'put' ? ms : 0))
    delayPuts(PUT_MS - 100)
    expect(await keep()).toEqual(STORED)
    delayPuts(PUT_MS + 100)
    expect(await keep()).toEqual(ON_DISK)
    delayPuts(0)
    expect(await keep()).toEqual(ON_DISK)
    await scene.advance(REST_MS)
    expect(await keep()).toEqual(STORED)
  },
)

test('stored values - try a store that has just failed if no node can keep them', async () => {
  await using scene = await StoreScene.start(MEMORY_URL)
  const keep = keeperOf(scene)
  const noNode = (): Promise<never> => Promise.reject(new Error('no node'))
  scene.memory.fail = true
  await expect(keep(noNode)).rejects.toThrow('no node')
  scene.memory.fail = false
  expect(await keep(noNode)).toEqual(STORED)
})

test('stored values - do not rely on a place that the store has left during their upload', async () => {
  await using scene = await StoreScene.start(MEMORY_URL)
  const values = new StoredValues(scene.zk, scene.coordination.layout, scene.connect())
  scene.memory.delayMs = ({ names }) => (names[0]!.startsWith('values/') ? 2_000 : 0)
  const keeping = values.keep(
    'job',
    () => [VALUE],
    async () => ON_DISK,
  )
  await scene.until(() => scene.memory.requests.at(-1)!.names[0]!.startsWith('values/'), 'the upload')
  await scene.passing(scene.control.set('s3://other'))
  expect(await scene.passing(keeping)).toEqual(ON_DISK)
})

test('store - get says that a store hangs', async () => {
  await using scene = await StoreScene.start(MEMORY_URL)
  scene.memory.delayMs = 3_600_000
  const getting = scene.control.get()
  await scene.advance(11_000)
  expect(await getting).toMatchObject({
    state: 'open',
    trouble: expect.stringContaining('a request to the store'),
  })
})
