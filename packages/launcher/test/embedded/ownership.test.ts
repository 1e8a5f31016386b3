// @module-tag linux

import {
  chmodSync,
  chownSync,
  lchownSync,
  mkdirSync,
  readdirSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs'
import { dirname, join } from 'node:path'
import { TemporaryFolder } from '@conclave/testing'
import { afterEach, beforeEach, expect, test } from 'vitest'
import { claimStart } from '../../src/embedded/claim.ts'
import { makeServerFolder } from '../../src/embedded/folder.ts'
import { canOthersWrite, checkOwnership } from '../../src/embedded/ownership.ts'

/** Only root can give files away, and everybody trusts root's files. */
const isRoot = process.getuid?.() === 0
const owner = isRoot ? 54_321 : (process.getuid?.() ?? 0)
const stranger = owner + 1

let temporary: TemporaryFolder
let data: string

/** Gives a file to `owner`. */
function give(path: string): string {
  if (isRoot) lchownSync(path, owner, owner)
  return path
}

function make(name: string, mode: number): string {
  const path = join(temporary.path, name)
  mkdirSync(path)
  chmodSync(path, mode)
  return give(path)
}

function write(name: string, mode = 0o600): void {
  const path = join(data, name)
  writeFileSync(path, '')
  chmodSync(path, mode)
  give(path)
}

/** The check must refuse the path to another user. Only root can create files of several users, and test which file is named. */
function expectStranger(path: string, culprit: string): void {
  const sentence = `belongs to another user (id ${owner}): name a folder of your own, or run this as that user`
  expect(() => checkOwnership(path, stranger)).toThrow(isRoot ? `${culprit} ${sentence}` : sentence)
}

beforeEach(() => {
  temporary = new TemporaryFolder()
  data = make('data', 0o700)
})
afterEach(() => temporary.remove())

test('folder - its owner may use it, nobody else', () => {
  expect(() => checkOwnership(data, owner)).not.toThrow()
  expectStranger(data, data)
  expect(() => checkOwnership(data, 0)).toThrow(/belongs to another user/)
})

test.each([
  { mode: 0o755, uid: 5, gid: 9, others: false },
  { mode: 0o775, uid: 5, gid: 5, others: false },
  { mode: 0o2775, uid: 5, gid: 0, others: false },
  { mode: 0o770, uid: 5, gid: 9, others: true },
  { mode: 0o770, uid: 0, gid: 9, others: true },
  { mode: 0o702, uid: 5, gid: 5, others: true },
  { mode: 0o1777, uid: 0, gid: 0, others: true },
])('mode $mode, user $uid, group $gid - others can write: $others', ({ others, ...stats }) => {
  expect(canOthersWrite(stats)).toBe(others)
})

test('folder - everybody trusts root', () => {
  expect(() => checkOwnership('/usr', owner)).not.toThrow()
})

test('folder - one that others can write to is refused', () => {
  chmodSync(data, 0o777)
  expect(() => checkOwnership(data, owner)).toThrow(`other users can write to ${data}: take that right`)
})

test('files - of a folder that others can enter, only the owner may write to them', () => {
  write('conclave-server.settings', 0o666)
  expect(() => checkOwnership(data, owner)).not.toThrow()
  chmodSync(data, 0o755)
  expect(() => checkOwnership(data, owner)).toThrow(/other users can write to .*conclave-server\.settings/)
})

test.each(['conclave-server.json', 'conclave-server.lock.1', 'conclave-server.log', 'version-2'])(
  "files - %s is the owner's, or root's, or refused",
  name => {
    write(name)
    write('zoo.cfg')
    expect(() => checkOwnership(data, owner)).not.toThrow()
    // The folder belongs to root, so only the file can be the reason.
    if (isRoot) chownSync(data, 0, 0)
    expectStranger(data, join(data, name))
  },
)

test('links - the owner may use them; one that another user planted where everybody can write is refused', () => {
  const shared = make('shared', 0o1777)
  const link = join(shared, 'link')
  symlinkSync(data, link)
  give(link)
  expect(() => checkOwnership(link, owner)).not.toThrow()
  expectStranger(link, link)
  const relative = join(temporary.path, 'relative')
  symlinkSync('shared/link', relative)
  expectStranger(relative, link)
})

test('folders above - one that another user planted where everybody can write is refused', () => {
  const shared = make('shared', 0o1777)
  const planted = join(shared, 'planted')
  const own = join(planted, 'own')
  mkdirSync(own, { recursive: true })
  give(planted)
  expectStranger(own, planted)
  expectStranger(join(planted, 'not', 'there'), planted)
  chmodSync(shared, 0o755)
  expect(() => checkOwnership(own, isRoot ? stranger : owner)).not.toThrow()
})

test('folders that are made - are for their owner alone', async () => {
  const made = join(temporary.path, 'above', 'made')
  const umask = process.umask(0)
  await makeServerFolder(made)
  process.umask(umask)
  expect([dirname(made), made].map(path => statSync(path).mode & 0o777)).toEqual([0o700, 0o700])
})

test('folders that are made - one that another user made meanwhile is refused, and nothing is written', async () => {
  if (!isRoot) chmodSync(data, 0o777)
  await expect(claimStart(data)).rejects.toThrow(/belongs to another user|other users can write/)
  expect(readdirSync(data)).toEqual([])
})
