import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { UsageError } from '@conclave/core'
import { TemporaryFolder } from '@conclave/testing'
import { afterAll, expect, test } from 'vitest'
import { readClientConfig } from '../../src/base/client-config.ts'

const folder = new TemporaryFolder()
const path = join(folder.path, 'client.json')

afterAll(() => folder.remove())

function read(text: string): ReturnType<typeof readClientConfig> {
  writeFileSync(path, text)
  return readClientConfig(path)
}

test('client config - has the options of a connection', () => {
  const config = {
    connect: 'zk1:2181/app',
    sessionTimeoutMs: 5_000,
    auth: [{ scheme: 'digest', auth: 'words:secret' }],
    sasl: { username: 'words', password: 'secret' },
  }
  expect(read(JSON.stringify(config))).toEqual(config)
  expect(read('{}')).toEqual({})
})

test('client config - certificates are in files beside it, which are read again for each connection', () => {
  mkdirSync(join(folder.path, 'tls'))
  writeFileSync(join(folder.path, 'tls/ca.pem'), '-----BEGIN old')
  const { tls } = read('{ "tls": { "ca": "tls/ca.pem", "verifyHostname": false } }')
  const readTls = tls as () => unknown
  expect(readTls()).toEqual({ ca: '-----BEGIN old', verifyHostname: false })
  writeFileSync(join(folder.path, 'tls/ca.pem'), '-----BEGIN new')
  expect(readTls()).toEqual({ ca: '-----BEGIN new', verifyHostname: false })
})

test.each([
  ['{ "auth": "words:secret" ', /is not JSON: at column 26, it ends too early$/],
  ['secret', /is not JSON: at column 1,/],
  ['["secret"]', /is not a JSON object$/],
  ['{ "password": "secret" }', /unknown field 'password'; there are connect,/],
  ['{ "auth": "words:secret" }', /the field 'auth' of .* must be a list of objects$/],
  ['{ "tls": { "ca": "client.json" } }', /client\.json is no PEM file/],
  ['{ "tls": { "ca": "missing.pem" } }', /cannot read .*missing\.pem \(ENOENT\): there is no such file$/],
])('client config - refuses %j without repeating a secret', (text, message) => {
  let error: unknown
  try {
    read(text)
  } catch (thrown) {
    error = thrown
  }
  expect(error).toBeInstanceOf(UsageError)
  expect((error as Error).message).toMatch(message)
  expect((error as Error).message).not.toContain('secret')
  expect(String((error as Error).cause)).not.toContain('secret')
})
