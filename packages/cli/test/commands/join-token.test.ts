import { createHash } from 'node:crypto'
import { deflateRawSync } from 'node:zlib'
import { expect, test } from 'vitest'
import { formatToken, parseToken } from '../../src/commands/hub/install/join-token.ts'

const SHARED = {
  CONCLAVE_HUB_PEERS: 'a:7000,b:7000,c:7000',
  CONCLAVE_HUB_SECRET: 'new,old',
  CONCLAVE_STORE_URL: 's3://bucket/shop?region=eu-west-1&pathStyle=false',
}
const TOKEN = formatToken({ ...SHARED, CONCLAVE_HUB_SELF: 'a', AWS_SECRET_ACCESS_KEY: 'private' })

function tokenOf(format: number, content: unknown) {
  const body = `conclave-join-${format}.${deflateRawSync(JSON.stringify(content)).toString('base64url')}`
  return `${body}.${createHash('sha256').update(body).digest('hex').slice(0, 8)}`
}

test.each([
  ['alone', TOKEN],
  ['among other lines', `# For join\r\nCONCLAVE_JOIN_TOKEN='${TOKEN}'\r\nabc=1`],
  ['in wrapped lines', TOKEN.replace(/.{10}/g, '$&\n  ')],
  ['in UTF-16', Buffer.from(`\ufeff${TOKEN}`, 'utf16le').toString('latin1')],
  ['with a foreign variable', tokenOf(1, { ...SHARED, NODE_OPTIONS: '--inspect' })],
])('join token - gives only the shared variables %s', (_, text) => {
  expect(parseToken(text)).toEqual(SHARED)
})

test('join token - each wrong or missing character is noticed', () => {
  for (let at = 'conclave-join-'.length; at < TOKEN.length; at++)
    for (const typed of ['', TOKEN[at] === '2' ? '3' : '2'])
      expect(() => parseToken(TOKEN.slice(0, at) + typed + TOKEN.slice(at + 1))).toThrow('mistyped')
})

test('join token - other texts are refused', () => {
  expect(() => parseToken('conclave://app:secret@a:7000')).toThrow('not a join token')
  expect(() => parseToken(tokenOf(1, null))).toThrow('mistyped')
  expect(() => parseToken(tokenOf(2, SHARED))).toThrow(expect.objectContaining({ code: 'NEWER_FORMAT' }))
})
