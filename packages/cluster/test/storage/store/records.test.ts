// @module-tag linux

import { expect, test } from 'vitest'
import {
  claimsAmong,
  hasRival,
  NO_CLAIMS,
  withConfirmed,
  withNextClaim,
} from '../../../src/storage/store/claims.ts'
import { encodeObject } from '../../../src/storage/store/object-frame.ts'
import {
  objectAt,
  termOfObject,
  valueObjectOf,
  valueOfObject,
} from '../../../src/storage/store/object-names.ts'
import { decodeSetting, encodeSetting } from '../../../src/storage/store/store-setting.ts'
import { below, checkedStoreUrl } from '../../../src/storage/store/store-url.ts'
import { decodeUnused, UnusedObjects } from '../../../src/storage/store/unused-objects.ts'

const HASH = 'a'.repeat(64)
const PLACE = { url: '/store', id: 'test-1' }
const CLAIM = { number: 12, writer: 'ab' }
const RETIRED = {
  place: PLACE,
  claims: { confirmed: 10, pending: [CLAIM] },
  sinceMs: 1,
  bytes: 2,
  heldUntilMs: 0,
}
const SETTING = { place: PLACE, earlier: [PLACE], unseen: [PLACE], copiedFrom: [PLACE], retired: [RETIRED] }

test.each([
  ...[null, { id: 'a' }, { ...PLACE, id: 1 }, { ...PLACE, id: '../a' }, { ...PLACE, id: 'a/..' }].map(
    place => ({ place }),
  ),
  ...['earlier', 'unseen', 'copiedFrom', 'retired'].flatMap(list => [
    { [list]: 1 },
    { [list]: [...SETTING[list], null] },
  ]),
  ...Object.keys(RETIRED).map(field => ({ retired: [{ ...RETIRED, [field]: null }] })),
  ...[
    { pending: [] },
    { confirmed: 1 },
    ...[null, { number: 1 }, { writer: 'a' }].map(claim => ({ confirmed: 1, pending: [CLAIM, claim] })),
  ].map(claims => ({ retired: [{ ...RETIRED, claims }] })),
])('store - a setting with a wrong field is damaged (%#)', change => {
  expect(decodeSetting(encodeSetting(SETTING), '/path')).toMatchObject(SETTING)
  expect(() => decodeSetting(encodeSetting({ ...SETTING, ...change } as never), '/path')).toThrow(
    'the setting of the store in /path',
  )
})

test('store - takes no file of somebody else for its own', () => {
  const [page, value, claim] = ['pages/12-34', valueObjectOf('März/1', HASH), 'history/claim-12-ab']
  expect(value).toBe(`values/M_c3_a4rz_2f1.${HASH}`)
  expect([page, `${page}.bak`, `old/${page}`].map(termOfObject)).toEqual([12, undefined, undefined])
  expect([value, `${value}.bak`, `old/${value}`].map(valueOfObject)).toEqual([
    { owner: 'März/1', hash: HASH },
    undefined,
    undefined,
  ])
  expect(claimsAmong([claim, `${claim}.bak`])).toEqual([CLAIM])
  expect(
    [page, `s3://b/${page}?region=eu`, 'C:\\pages\\12-34', `/my${page}`, `/${page}/x`].map(objectAt),
  ).toEqual([page, page, page, undefined, undefined])
})

test('store - a page keeps the header that releases have written', async () => {
  const frames = await Promise.all([1, 1_000].map(bytes => encodeObject('pages/1-0', Buffer.alloc(bytes))))
  expect(frames.map(frame => frame.toString('latin1', 0, 4))).toEqual(['CQO\0', 'CQO\x01'])
})

test('store - a URL has one spelling, and keeps its query', () => {
  const check = (text: unknown) => checkedStoreUrl(text as string, () => ({ close() {} }) as never)
  expect(['s3://b/p//?endpoint=http://h/', 'file:///a%20b/', '/mnt/nfs:/a/'].map(check)).toEqual([
    's3://b/p?endpoint=http://h/',
    '/a b',
    '/mnt/nfs:/a',
  ])
  expect(below('s3://b/p?region=eu', 'id')).toBe('s3://b/p/id?region=eu')
  for (const text of [' ', 'a\0', 1]) expect(() => check(text)).toThrow('the store must be a folder')
  expect(() => check('https://b')).toThrow("with 'https:'")
})

test('claims - only one that the servers have never known is a rival', () => {
  const listed = [
    [10, 'x'],
    [11, 'ab'],
    [12, 'ab'],
    [11, 'x'],
    [13, 'ab'],
  ] as const
  expect(listed.map(([number, writer]) => hasRival(RETIRED.claims, [{ number, writer }]))).toEqual([
    false,
    false,
    false,
    true,
    true,
  ])
  const claims = ['a', 'b', 'a'].reduce(withNextClaim, NO_CLAIMS)
  const [second, third] = [
    { number: 2, writer: 'b' },
    { number: 3, writer: 'a' },
  ]
  expect([claims.pending, withConfirmed(claims, second)]).toEqual([
    [second, third],
    { confirmed: 2, pending: [third] },
  ])
  expect([third, second].reduce(withConfirmed, claims)).toEqual({ confirmed: 3, pending: [] })
  expect(
    Array.from({ length: 257 }, (_, at) => `${at}`).reduce(withNextClaim, NO_CLAIMS).pending,
  ).toHaveLength(256)
})

test('unused objects - the list drops damaged and unconfirmed entries, and is saved only after a change', () => {
  const list = Buffer.from('[1,[1,1],["x"],["old",0,1],["a",0,1,2],["b",0,1,2]]')
  expect(decodeUnused(list).slice(0, 2)).toStrictEqual([
    { name: 'old', heldUntilMs: 0, sinceMs: Infinity },
    { name: 'a', heldUntilMs: 0, sinceMs: 1, bytes: 2 },
  ])
  const unused = new UnusedObjects(list)
  for (const name of 'ab') unused.add(name, unused.inheritedBytesOf(name)!, { hold: undefined, nowMs: 9 })
  unused.doubt(name => name === 'b')
  unused.forget(['unknown'])
  expect([unused.revision, unused.size, decodeUnused(unused.encode()).length]).toEqual([0, 1, 3])
  expect(String(unused.encode())).toContain('["old",0,null,null]')
  unused.forgetInherited()
  expect([unused.revision, String(unused.encode())]).toEqual([2, '[["a",0,1,2]]'])
})

test('store - a folder needs no client of S3', () => {
  expect(checkedStoreUrl('/folder', undefined)).toBe('/folder')
})

test(
  'unused objects - the list keeps only the latest 100,000 entries of earlier terms',
  { tags: ['ci'] },
  () => {
    const list = JSON.stringify(Array.from({ length: 100_001 }, (_, at) => [`${at}`, 0]))
    expect(new UnusedObjects(Buffer.from(list)).encode().toString('utf8', 0, 6)).toBe('[["1",')
  },
)
