import { randomBytes, randomUUID } from 'node:crypto'
import { mkdirSync } from 'node:fs'
import { join } from 'node:path'
import type { ObjectStore } from '@conclave/cluster'
import { nodePlatform } from '@conclave/core'
import { temporaryFolder } from '@conclave/testing'
import { afterAll, beforeAll, describe, expect, onTestFinished, test, vi } from 'vitest'
import { S3Server } from '../../../../bench/support/s3-server.ts'
import { FolderStore } from '../../../../packages/cluster/dist/storage/store/folder-store.js'
import {
  getRange,
  PART_BYTES,
  partsOf,
  putChunks,
} from '../../../../packages/cluster/dist/storage/store/object-parts.js'
import { openS3 } from '../../../../packages/host/dist/s3/open-s3.js'
import { all } from '../../support/task-cluster.ts'

const { signal } = new AbortController()
const DATA = Buffer.from('data')

const namesIn = async (store: ObjectStore, folder: string) => (await all(store.list(folder, signal))).sort()
const read = async (store: ObjectStore, name: string) => {
  const data = await store.get(name, signal)
  return data && Buffer.from(data)
}

function closing(store: ObjectStore): ObjectStore {
  onTestFinished(() => store.close())
  return store
}

/** `open` returns the store with this name. `openMissing` returns a store whose folder or bucket does not exist. */
function testContract(kind: string, open: (name: string) => ObjectStore, openMissing: () => ObjectStore) {
  const fresh = () => closing(open(randomUUID()))

  test.for([0, 1, 1 << 20, 9 << 20])(`${kind} - returns an object of %i bytes`, async bytes => {
    const name = randomUUID()
    const data = randomBytes(bytes + 2).subarray(1, -1)
    await closing(open(name)).put('pages/A_b-1.x', data, signal)
    expect((await read(closing(open(name)), 'pages/A_b-1.x'))?.equals(data)).toBe(true)
  })

  test.for([0, PART_BYTES, PART_BYTES + 1, 2 * PART_BYTES])(
    `${kind} - moves %i bytes in parts`,
    async bytes => {
      const store = fresh()
      const data = randomBytes(bytes)
      const partsOfObject = (name: string) => all(partsOf(range => getRange(store, name, range, signal)))
      await putChunks(store, 'values/1', { bytes, chunks: [data.subarray(0, 7), data.subarray(7)] }, signal)
      const parts = await partsOfObject('values/1')
      expect(parts).toHaveLength(Math.max(1, Math.ceil(bytes / PART_BYTES)))
      expect(Buffer.concat(parts).equals(data)).toBe(true)
      expect(await partsOfObject('values/2')).toEqual([])
    },
  )

  test(`${kind} - an empty store has no objects, and deletes without complaint`, async () => {
    const store = fresh()
    expect(await read(store, 'pages/1')).toBeUndefined()
    expect(await namesIn(store, 'pages')).toEqual([])
    await store.delete([], signal)
    await store.delete(['pages/1', 'identity'], signal)
  })

  test(`${kind} - a reader sees one of two concurrent writes, as a whole`, async () => {
    const store = fresh()
    const versions = ['a', 'b', 'c'].map(letter => Buffer.alloc(1 << 20, letter))
    await store.put('identity', versions[0]!, signal)
    const writing = Promise.all(versions.slice(1).map(data => store.put('identity', data, signal)))
    const indexOf = async () => {
      const data = await read(store, 'identity')
      return versions.findIndex(version => data?.equals(version))
    }
    expect(await Promise.all([indexOf(), indexOf()])).not.toContain(-1)
    await writing
    expect(await indexOf()).toBeGreaterThan(0)
  })

  test(`${kind} - lists only the objects in a folder of its own`, async () => {
    const name = randomUUID()
    const store = closing(open(name))
    for (const each of ['pages/1', 'pages/2', 'pages-old/4', 'identity']) await store.put(each, DATA, signal)
    await closing(open(`${name}-other`)).put('pages/5', DATA, signal)
    expect(await namesIn(store, 'pages')).toEqual(['pages/1', 'pages/2'])
    await store.delete(['pages/1', 'pages/5'], signal)
    expect([await namesIn(store, 'pages'), await read(store, 'pages/1')]).toEqual([['pages/2'], undefined])
  })

  test(`${kind} - lists and deletes more than 1,000 objects`, async () => {
    const store = fresh()
    const names = Array.from({ length: 1_001 }, (_, i) => `pages/${i}`).sort()
    for (let first = 0; first < names.length; first += 32)
      await Promise.all(names.slice(first, first + 32).map(name => store.put(name, DATA, signal)))
    expect(await namesIn(store, 'pages')).toEqual(names)
    await store.delete(names, signal)
    expect(await namesIn(store, 'pages')).toEqual([])
  })

  test(`${kind} - an aborted signal rejects each method, and changes nothing`, async () => {
    const store = fresh()
    const ended = AbortSignal.abort(new Error('enough'))
    await store.put('pages/1', DATA, signal)
    await expect(store.put('pages/2', DATA, ended)).rejects.toThrow('enough')
    await expect(store.get('pages/1', ended)).rejects.toThrow('enough')
    await expect(store.delete(['pages/1'], ended)).rejects.toThrow('enough')
    await expect(all(store.list('pages', ended))).rejects.toThrow('enough')
    expect(await namesIn(store, 'pages')).toEqual(['pages/1'])
  })

  test(`${kind} - a store that is gone fails, and does not look empty`, async () => {
    const store = closing(openMissing())
    await expect(store.get('pages/1', signal)).rejects.toThrow()
    await expect(namesIn(store, 'pages')).rejects.toThrow()
    await expect(store.put('pages/1', DATA, signal)).rejects.toThrow()
  })
}

describe('folder', () => {
  const folder = temporaryFolder()
  afterAll(() => folder.remove())
  const open = (name: string): ObjectStore => {
    mkdirSync(join(folder.path, name), { recursive: true })
    return new FolderStore(nodePlatform, join(folder.path, name))
  }
  testContract('folder store', open, () => new FolderStore(nodePlatform, join(folder.path, 'missing')))
})

describe('S3', { tags: ['seaweedfs'] }, () => {
  let s3: S3Server
  beforeAll(async () => void (s3 = await S3Server.start()))
  afterAll(() => s3[Symbol.asyncDispose]())
  testContract(
    'S3 store',
    name => openS3(s3.url(name)),
    () => openS3(s3.url('any', 'missing')),
  )

  test('S3 store - a wrong secret is named', async () => {
    vi.stubEnv('AWS_SECRET_ACCESS_KEY', 'wrong')
    onTestFinished(() => void vi.unstubAllEnvs())
    await expect(read(closing(openS3(s3.url('any'))), 'a')).rejects.toThrow('does not accept the credentials')
  })

  test('S3 store - fails while the server is down, and then goes on', async () => {
    const store = closing(openS3(s3.url(randomUUID())))
    await store.put('pages/1', DATA, signal)
    await s3.stop()
    await expect(read(store, 'pages/1')).rejects.toThrow('it refuses connections (ECONNREFUSED)')
    await s3.restart()
    expect(await read(store, 'pages/1')).toEqual(DATA)
  })
})
