import { randomBytes } from 'node:crypto'
import { expect, test } from 'vitest'
import { hashOfToken, parseTokenFile, weaknessOf } from '../../src/platform/access/token-file.ts'

const TOKEN = 'Jq7xT2mWv9KpL4zRb8NcY5hD'
const ADA = { name: 'ada', scope: 'operate', token: TOKEN }

const parse = (text: string, encoding: BufferEncoding = 'utf8') =>
  parseTokenFile(Buffer.from(text, encoding), 't.json')
const fileOf = (...tokens: unknown[]): string => JSON.stringify({ tokens })

test.each(['utf8', 'utf16le'] as const)('token file - may be %s with a byte order mark', encoding => {
  const shop = { name: 'Zoë', scope: 'add', queues: ['mails'], sha256: 'AB'.repeat(32) }
  expect(parse(`\uFEFF${fileOf(ADA, shop)}\r\n`, encoding)).toEqual([ADA, shop])
})

test.each([
  ['', 'is empty'],
  [' \n', 'is empty'],
  ...[[], ['a', 'b/c'], [1]].map(queues => [
    fileOf({ ...ADA, scope: 'add', queues }),
    'needs the exact names',
  ]),
  ...['a'.repeat(65), ['a'.repeat(64)]].map(sha256 => [
    fileOf({ name: 'a', scope: 'read', sha256 }),
    '64 hexadecimal digits',
  ]),
  [fileOf({ ...ADA, name: 1 }), 'token 1 of t.json needs a name'],
  [fileOf({ ...ADA, token: 1 }), 'must be a string'],
  [fileOf({ ...ADA, token: 'agbfcedaacgebbdfgafecdgb' }), 'fewer than 8 different characters'],
  [fileOf({ ...ADA, token: TOKEN.slice(0, 12).repeat(2) }), 'it repeats itself'],
  [fileOf(ADA).slice(0, -2), 'is not JSON'],
  [JSON.stringify([ADA]), 'must have the form'],
  [JSON.stringify({ tokens: [], revoked: ['ada'] }), 'must have the form'],
  [fileOf(TOKEN), 'token 1 of t.json must be an object'],
  [fileOf({ ...ADA, expires: 1 }), "token 1 ('ada') of t.json has an unknown field 'expires'"],
  [fileOf({ [TOKEN]: 'read' }), 'has an unknown field; the fields are name, scope, queues, token, sha256'],
  [fileOf({ ...ADA, name: '(owner)' }), 'needs a name'],
  [fileOf({ ...ADA, name: 'a'.repeat(65) }), 'needs a name'],
  [fileOf({ ...ADA, scope: TOKEN }), 'needs one of the scopes add, figures, read, operate'],
  [fileOf({ ...ADA, queues: ['mails'] }), "only the scope 'add'"],
  [fileOf({ ...ADA, scope: 'add' }), 'needs the exact names'],
  [fileOf({ ...ADA, scope: 'add', queues: 'mails' }), 'needs the exact names'],
  [fileOf({ ...ADA, scope: 'add', queues: ['*'] }), 'needs the exact names'],
  [fileOf({ ...ADA, sha256: hashOfToken(TOKEN) }), "either 'token' or 'sha256'"],
  [fileOf({ name: 'a', scope: 'read', sha256: TOKEN }), '64 hexadecimal digits'],
  [fileOf({ ...ADA, token: `${TOKEN}\n` }), 'without spaces'],
  [fileOf({ ...ADA, token: 'abc' }), 'is weak: it has fewer than 24 characters'],
  [fileOf(ADA, { ...ADA, token: `x${TOKEN}` }), 'has the name of an earlier token'],
  [
    fileOf(ADA, { name: 'b', scope: 'read', sha256: hashOfToken(TOKEN).toUpperCase() }),
    "equals the token 'ada'",
  ],
])('token file - %s is refused, and the message quotes no token', (text, message) => {
  expect(() => parse(text)).toThrow(message)
  expect(() => parse(text)).not.toThrow(TOKEN)
})

test.each([
  TOKEN.slice(1),
  'a'.repeat(40),
  'changeme1changeme1changeme1',
  'abcdefghijklmnopqrstuvwxyz',
  '123456789012345678901234567890',
])('tokens - %s is weak', token => {
  expect(weaknessOf(token)).toBeDefined()
})

test('tokens - those of the usual generators are strong', () => {
  const made = [TOKEN, '3f9c1a7e-52b8-4d06-9e41-c7a0b85d2f63', randomBytes(32).toString('hex')]
  expect(made.map(weaknessOf)).toEqual([undefined, undefined, undefined])
})

test('tokens - need seven different steps between their characters', () => {
  expect(['abdgkpvwxyz', 'abdgkpvwxyy'].map(end => weaknessOf(`TUVWXYZ[\\]^_\`${end}`))).toEqual([
    'it repeats itself, or counts',
    undefined,
  ])
})
