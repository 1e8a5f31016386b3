// @module-tag linux

import { mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { temporaryFolder } from '@conclave/testing'
import { expect, test } from 'vitest'
import { openS3 } from '../../../host/src/s3/open-s3.ts'
import { PeerFolder } from '../../src/peers/peer-folder.ts'
import { StoreMark } from '../../src/peers/store-mark.ts'

const { signal } = new AbortController()
const NEWER = { code: 'NEWER_FORMAT', format: 2 }

function markIn(store: string, content: string) {
  const file = join(store, 'hubs', 'shop')
  mkdirSync(join(store, 'hubs'))
  writeFileSync(file, content)
  return { mark: new StoreMark(store, 'shop', openS3), read: () => readFileSync(file, 'utf8') }
}

test("hub's folder - names its version, and has version 1 without one", async () => {
  await using data = temporaryFolder()
  await new PeerFolder(data.path).create('a of a,b,c')
  const file = join(data.path, 'hub-server', 'format.json')
  expect(readFileSync(file, 'utf8')).toBe('{"format":1}')
  rmSync(file)
  expect(new PeerFolder(data.path).data).toBe('none')
})

test("store's mark - the text of 0.5.0 counts, and gets a version", async () => {
  await using store = temporaryFolder()
  const { mark, read } = markIn(store.path, 'a,b,c\n')
  await mark.check(signal)
  expect(await mark.obstacle(signal)).toContain('no hub has the data')
  await mark.write('a,b,c', signal)
  expect(JSON.parse(read())).toEqual({ format: 1, peers: 'a,b,c' })
  expect(await mark.obstacle(signal)).toContain('no hub has the data')
})

test("store's mark - a newer one is refused, and never replaced", async () => {
  await using store = temporaryFolder()
  const { mark, read } = markIn(store.path, '{"format":2}')
  await expect(mark.check(signal)).rejects.toMatchObject(NEWER)
  await expect(mark.obstacle(signal)).rejects.toMatchObject(NEWER)
  await expect(mark.write('a,b,c', signal)).rejects.toMatchObject(NEWER)
  expect(read()).toBe('{"format":2}')
})

test("store's mark - a store that cannot be read does not stop a start", async () => {
  await using store = temporaryFolder()
  mkdirSync(join(store.path, 'hubs', 'shop'), { recursive: true })
  const mark = new StoreMark(store.path, 'shop', openS3)
  await mark.check(signal)
  await mark.write('a,b,c', signal)
  expect(await mark.obstacle(signal)).toContain('the store cannot be read')
})
