import { SimulatedDisk } from '@conclave/testing'
import { expect, test } from 'vitest'
import {
  chunksOf,
  CHUNK_BYTES,
  ValueFiles,
  ValueStorageError,
} from '../../../src/storage/values/value-files.ts'

async function textOf(chunks: AsyncIterable<Uint8Array>): Promise<string> {
  const all: Uint8Array[] = []
  for await (const chunk of chunks) all.push(chunk)
  return Buffer.concat(all).toString()
}

test('values - can be read in chunks, and disappear with their job', async () => {
  const files = new ValueFiles(new SimulatedDisk(), '/values')
  const text = '€'.repeat(CHUNK_BYTES)
  const [kept, old] = [
    await files.write('kept.job', chunksOf(text)),
    await files.write('old', chunksOf(text)),
  ]
  expect(kept).toEqual(old)
  expect(kept.bytes).toBe(3 * CHUNK_BYTES)
  const unused = (await files.files()).filter(({ owner }) => owner !== 'kept.job')
  await files.sweep({ used: [], unused, holds: () => Promise.resolve(true) })
  expect(await textOf(files.chunks('kept.job', kept.hash))).toBe(text)
  await expect(textOf(files.chunks('old', old.hash))).rejects.toThrow(ValueStorageError)
})

test.each([
  ['ends', () => Promise.resolve(false)],
  ['cannot be checked', () => Promise.reject(new Error('no server'))],
])('values - a file stays if the verdict of its sweep %s at the last moment', async (_what, later) => {
  const files = new ValueFiles(new SimulatedDisk(), '/values')
  const { hash } = await files.write('job', chunksOf('text'))
  const answers = [() => Promise.resolve(true), later]
  await files.sweep({ used: [], unused: await files.files(), holds: () => answers.shift()!() })
  expect(await textOf(files.chunks('job', hash))).toBe('text')
})

test('values - a sweep brings back a needed file that another sweep has left half removed', async () => {
  const files = new ValueFiles(new SimulatedDisk(), '/values')
  const { hash } = await files.write('job', chunksOf('text'))
  const holds = () => Promise.resolve(true)
  const die = () => Promise.reject(new Error('dead'))
  await expect(files.sweep({ used: [], unused: await files.files(), holds }, die)).rejects.toThrow('dead')
  expect(await files.names()).toEqual([])
  await files.sweep({ used: await files.files(), unused: [], holds })
  expect(await textOf(files.chunks('job', hash))).toBe('text')
})

test('values - a full disk is reported, and nothing is left behind', async () => {
  const disk = new SimulatedDisk()
  const files = new ValueFiles(disk, '/values')
  disk.failure = 'ENOSPC'
  await expect(files.write('job', chunksOf('text'))).rejects.toThrow('/values is full')
  expect(await disk.list('/values')).toEqual([])
})

test('values - a disk that is full only at the sync is reported, too', async () => {
  const disk = new SimulatedDisk()
  const writer = new ValueFiles(disk, '/values').writer('job')
  await writer.append(Buffer.from('text'))
  disk.failure = 'ENOSPC'
  await expect(writer.finish()).rejects.toThrow('/values is full')
})

test('values - a value without chunks is empty', async () => {
  const files = new ValueFiles(new SimulatedDisk(), '/values')
  expect(await files.write('job', [])).toMatchObject({ bytes: 0 })
})

test('values - a name that would leave the folder is refused', async () => {
  const files = new ValueFiles(new SimulatedDisk(), '/values')
  await expect(files.read('../job', 'a'.repeat(64), 0)).rejects.toThrow(ValueStorageError)
  await expect(files.read('job', '../secret', 0)).rejects.toThrow(ValueStorageError)
})
