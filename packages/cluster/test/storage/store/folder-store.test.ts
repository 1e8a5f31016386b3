// @module-tag linux

import { mkdirSync, readdirSync, renameSync, statSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { codeOf, deferred, nodePlatform, type Disk } from '@conclave/core'
import { SimulatedDisk, TemporaryFolder } from '@conclave/testing'
import { expect, test } from 'vitest'
import { listAll } from '../../../src/storage/store/checked-store.ts'
import { FolderStore } from '../../../src/storage/store/folder-store.ts'

const NEVER = new AbortController().signal
const DATA = Buffer.from('data')

test('folder store - only its owner can read an object', async () => {
  await using folder = new TemporaryFolder()
  const store = new FolderStore(nodePlatform, folder.path)
  await store.put('pages/1', DATA, NEVER)
  expect(await store.get('pages/1', NEVER)).toEqual(DATA)
  expect(['pages', 'pages/1'].map(name => statSync(join(folder.path, name)).mode & 0o777)).toEqual([
    0o700, 0o600,
  ])
  await store.delete(['pages/2', 'pages/1'], NEVER)
  expect([await store.get('pages/1', NEVER), await listAll(store, 'values', NEVER)]).toEqual([undefined, []])
})

test('folder store - each request to a vanished folder fails, and creates nothing', async () => {
  await using folder = new TemporaryFolder()
  const root = join(folder.path, 'store')
  mkdirSync(root)
  const store = new FolderStore(nodePlatform, root)
  await store.put('pages/1', DATA, NEVER)
  renameSync(root, join(folder.path, 'away'))
  const requests = [
    store.put('pages/2', DATA, NEVER),
    store.get('pages/1', NEVER),
    store.delete(['pages/1'], NEVER),
    listAll(store, 'pages', NEVER),
  ]
  expect(await Promise.all(requests.map(each => each.catch(codeOf)))).toEqual(
    Array(4).fill('STORE_NOT_FOUND'),
  )
  expect(readdirSync(folder.path)).toEqual(['away'])
})

test('folder store - a list removes old unfinished files', async () => {
  await using folder = new TemporaryFolder()
  const unfinished = join(folder.path, 'unfinished')
  mkdirSync(unfinished)
  const [old, recent] = [`${Date.now() - 3_700_000}-a`, `${Date.now() - 3_000_000}-b`]
  for (const name of [old, recent]) writeFileSync(join(unfinished, name), '')
  expect(await listAll(new FolderStore(nodePlatform, folder.path), 'pages', NEVER)).toEqual([])
  expect(readdirSync(unfinished)).toEqual([recent])
})

test('folder store - a drive that hangs gets three requests, and each caller can give up', async () => {
  const answer = deferred<never>()
  let opens = 0
  const disk: Disk = { ...nodePlatform.disk, open: () => (opens++, answer.promise) }
  const store = new FolderStore({ ...nodePlatform, disk }, '/hanging')
  const limit = new AbortController()
  const read = (number: number) => store.get(`pages/${number}`, limit.signal).catch(String)
  const reads = [1, 1, 1, 1, 1].map(read)
  expect(opens).toBe(1)
  reads.push(...[2, 3, 4, 5, 6].map(read))
  limit.abort('too late')
  expect([await Promise.all(reads), opens]).toEqual([Array(10).fill('too late'), 3])
  const next = store.get('pages/1', NEVER)
  answer.reject(new Error('the drive has failed'))
  await expect(next).rejects.toThrow('the drive has failed')
  expect(opens).toBe(4)
})

test.each([0, 0.999])('folder store - an object survives a power failure (%d)', async chance => {
  const disk = new SimulatedDisk()
  await disk.makeFolder('/store')
  await new FolderStore({ ...nodePlatform, disk }, '/store').put('pages/1', DATA, NEVER)
  const restarted = new FolderStore(
    { ...nodePlatform, disk: disk.crash({ ...nodePlatform.random, float: () => chance }) },
    '/store',
  )
  expect(await restarted.get('pages/1', NEVER)).toEqual(DATA)
})
