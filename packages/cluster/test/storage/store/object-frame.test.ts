import { randomBytes } from 'node:crypto'
import { expect, test } from 'vitest'
import { decodeObject, encodeObject } from '../../../src/storage/store/object-frame.ts'
import { checkedStoreUrl } from '../../../src/storage/store/store-url.ts'

test.each([
  ['nothing', Buffer.alloc(0), false],
  ['random bytes', randomBytes(1 << 20), false],
  ['random text', Buffer.from(randomBytes(1 << 19).toString('base64')), false],
  ['a small text', Buffer.from('{"to":"ada"}\n'.repeat(100)), true],
  ['a large text', Buffer.from('{"to":"ada"}\n'.repeat(100_000)), true],
])('store - a page of %s is compressed only if that pays', async (_, data, isCompressed) => {
  const frame = await encodeObject('pages/1-0', data)
  expect(frame.length < data.length).toBe(isCompressed)
  expect((await decodeObject('pages/1-0', frame))?.equals(data)).toBe(true)
})

test('store - each changed byte, each cut and another name show as damage', async () => {
  const frame = await encodeObject('pages/1-0', Buffer.from('text '.repeat(50)))
  expect(await decodeObject('pages/1-1', frame)).toBeUndefined()
  for (let at = 0; at < frame.length; at++) {
    expect(await decodeObject('pages/1-0', frame.with(at, frame[at]! ^ 1))).toBeUndefined()
    expect(await decodeObject('pages/1-0', frame.subarray(0, at))).toBeUndefined()
  }
})

test.each([
  ['', 'the store must be a folder, or s3://bucket/prefix'],
  [
    'gs://user:secret@bucket',
    /^a store cannot be this URL with 'gs:'; name a folder, or s3:\/\/bucket\/prefix$/,
  ],
  ['s3:/bucket', "this URL with 's3:'"],
  ['s3://bucket', 'needs the option openS3'],
])('store - %j is refused as a store', (text, message) => {
  expect(() => checkedStoreUrl(text, undefined)).toThrow(message)
})
