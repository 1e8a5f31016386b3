// Answers from S3's documentation that no healthy server gives on demand. `test/cluster/storage/store` has the tests with a real server.

import { createHash } from 'node:crypto'
import { getEventListeners, once } from 'node:events'
import { writeFileSync } from 'node:fs'
import { createServer, type IncomingHttpHeaders, type ServerResponse } from 'node:http'
import type { AddressInfo } from 'node:net'
import { join } from 'node:path'
import { inspect } from 'node:util'
import { eventually, temporaryFolder } from '@conclave/testing'
import { afterEach, beforeEach, expect, onTestFinished, test, vi } from 'vitest'
import { ISOLATED_SDK } from '../../../../bench/support/s3-server.ts'
import { S3Store } from '../../src/s3/s3-store.ts'

type Answer = (response: ServerResponse) => void

const CREDENTIALS = {
  AWS_ACCESS_KEY_ID: 'the-key-id',
  AWS_SECRET_ACCESS_KEY: 'the-secret',
  AWS_SESSION_TOKEN: 'the-token',
}
const DATA = Buffer.from('data')
const { signal } = new AbortController()

const answer =
  (status: number, body = '', headers: Record<string, string> = {}): Answer =>
  response =>
    void response.writeHead(status, headers).end(body)
const object = (body = ''): Answer => answer(200, body, { etag: '"1"' })
const refusal = (status: number, code: string, headers = {}): Answer =>
  answer(status, `<Error><Code>${code}</Code><Message>the-key-id the-token</Message></Error>`, headers)
const deleted = (...codes: string[]): Answer =>
  answer(
    200,
    `<DeleteResult>${codes.map(code => `<Error><Key>a</Key><Code>${code}</Code></Error>`).join('')}</DeleteResult>`,
  )
const page = (keys: readonly string[], next?: string): Answer =>
  answer(
    200,
    `<ListBucketResult><IsTruncated>${next !== undefined}</IsTruncated>` +
      (next ? `<NextContinuationToken>${next}</NextContinuationToken>` : '') +
      `${keys.map(key => `<Contents><Key>${key}</Key></Contents>`).join('')}</ListBucketResult>`,
  )
const silence: Answer = () => {}
const half =
  (then: Answer): Answer =>
  response =>
    void response.writeHead(200, { etag: '"1"', 'content-length': '4' }).write('da', () => then(response))

/** A server that gives these answers in turn, and repeats the last. */
async function storeWith(answers: readonly Answer[], idleTimeoutMs?: number) {
  const requests: { line: string; headers: IncomingHttpHeaders; body: Buffer }[] = []
  const server = createServer((request, response) => {
    void request.toArray().then(chunks => {
      const { method, url, headers } = request
      requests.push({ line: `${method} ${url}`, headers, body: Buffer.concat(chunks) })
      ;(answers[requests.length - 1] ?? answers.at(-1)!)(response)
    })
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  const endpoint = `http://127.0.0.1:${(server.address() as AddressInfo).port}`
  const store = new S3Store(`s3://shop/prod?endpoint=${endpoint}`, idleTimeoutMs)
  onTestFinished(() => {
    store.close()
    server.close().closeAllConnections()
  })
  return { store, requests, endpoint }
}

async function namesIn(store: S3Store, folder: string): Promise<string[]> {
  const names: string[] = []
  for await (const name of store.list(folder, signal)) names.push(name)
  return names
}

beforeEach(() => {
  for (const [name, value] of Object.entries({ ...ISOLATED_SDK, ...CREDENTIALS })) vi.stubEnv(name, value)
})
afterEach(() => void vi.unstubAllEnvs())

test('S3 - an upload is one plain request, whose signature covers its content', async () => {
  const { store, requests } = await storeWith([object()])
  await store.put('a/b', Buffer.alloc(3 << 20, 'x').subarray(1), signal)
  const [{ line, headers, body }] = requests
  expect([line.split('?')[0], body.length]).toEqual(['PUT /shop/prod/a/b', (3 << 20) - 1])
  expect(headers['x-amz-content-sha256']).toBe(createHash('sha256').update(body).digest('hex'))
  expect(Object.keys(headers).filter(name => /checksum|trailer|expect|encoding/.test(name))).toEqual([])
  expect(getEventListeners(signal, 'abort')).toEqual([])
})

test('S3 - throttling and errors of the server are retried', { tags: ['ci'] }, async () => {
  const { store, requests } = await storeWith([
    refusal(503, 'SlowDown'),
    refusal(500, 'InternalError'),
    object(),
  ])
  await store.put('a', DATA, signal)
  expect(requests.map(({ body }) => String(body))).toEqual(['data', 'data', 'data'])
})

test('S3 - lasting throttling is named', async () => {
  vi.stubEnv('AWS_MAX_ATTEMPTS', '1')
  const { store } = await storeWith([refusal(503, 'SlowDown')])
  await expect(store.put('a', DATA, signal)).rejects.toThrow('it throttles the requests (503 SlowDown)')
})

test('S3 - a body that breaks off is read again', async () => {
  const { store } = await storeWith([half(response => response.destroy()), object('data')])
  expect(Buffer.from((await store.get('a', signal))!)).toEqual(DATA)
})

test.for([
  ['before', silence],
  ['within', half(silence)],
] as const)('S3 - silence %s an answer ends the request', async ([, quiet]) => {
  const { store } = await storeWith([quiet], 20)
  await expect(store.get('a', signal)).rejects.toThrow('it does not answer')
})

test('S3 - only NoSuchKey means that an object is missing', async () => {
  const { store } = await storeWith([refusal(404, 'NoSuchKey')])
  expect(await store.get('a', signal)).toBeUndefined()
})

test.for([
  ['the bucket does not exist (404 NoSuchBucket)', refusal(404, 'NoSuchBucket')],
  ['need s3:GetObject and s3:ListBucket (403 AccessDenied)', refusal(403, 'AccessDenied')],
  ['does not accept the credentials (403 InvalidAccessKeyId)', refusal(403, 'InvalidAccessKeyId')],
  ['have expired (400 ExpiredToken)', refusal(400, 'ExpiredToken')],
  ['with region=eu-west-1 in', refusal(301, 'PermanentRedirect', { 'x-amz-bucket-region': 'eu-west-1' })],
  ['a request has failed (404', answer(404)],
  ['a request has failed (404', answer(404, '<html><p>the-token</html>')],
  ['not that of an S3 server', answer(200, '<html>Welcome</html>')],
] as const)('S3 - a read fails with "%s", and shows no credential', async ([problem, given]) => {
  const { store } = await storeWith([given])
  const error = await store.get('a', signal).catch((error: unknown) => error)
  expect(String(error)).toContain(problem)
  expect(inspect(error, { depth: null, showHidden: true })).not.toMatch(/the-(key-id|secret|token)/)
})

test('S3 - a web server that accepts everything is no store', async () => {
  const { store } = await storeWith([answer(200, '<html>Welcome</html>')])
  await expect(store.put('a', DATA, signal)).rejects.toThrow('not that of an S3 server')
  await expect(namesIn(store, 'a')).rejects.toThrow('not that of an S3 server')
})

test('S3 - deletes 1,000 objects at a time, with an MD5 as the only checksum', async () => {
  const { store, requests } = await storeWith([deleted()])
  const names = (length: number) => Array.from({ length }, (_, i) => `a/${i}`)
  for (const length of [0, 1_000, 1_001]) await store.delete(names(length), signal)
  expect(requests.map(({ body }) => String(body).split('<Key>prod/a/').length - 1)).toEqual([1_000, 1_000, 1])
  for (const { headers, body } of requests) {
    expect(headers['content-md5']).toBe(createHash('md5').update(body).digest('base64'))
    expect(Object.keys(headers).filter(name => name.includes('checksum'))).toEqual([])
  }
})

test('S3 - an error within the answer 200 fails a deletion, unless the object is gone', async () => {
  const { store } = await storeWith([deleted('NoSuchKey'), deleted('NoSuchKey', 'AccessDenied')])
  await store.delete(['a'], signal)
  await expect(store.delete(['a', 'b'], signal)).rejects.toThrow('need s3:DeleteObject (AccessDenied)')
})

test('S3 - a list follows its pages, also past an empty one', async () => {
  const pages = [page(['prod/a/', 'prod/a/1'], 'x+/='), page([], 'y'), page(['prod/a/2'])]
  const { store, requests } = await storeWith(pages)
  expect(await namesIn(store, 'a')).toEqual(['a/1', 'a/2'])
  const queries = requests.map(({ line }) => new URLSearchParams(line.split('?')[1]))
  expect(queries.map(query => query.get('continuation-token'))).toEqual([null, 'x+/=', 'y'])
})

test.for([
  ['has no token', page(['prod/a/1'], '')],
  ['repeats its token', page(['prod/a/1'], 'x')],
] as const)('S3 - a list fails if a truncated page %s', async ([, given]) => {
  const { store } = await storeWith([given])
  await expect(namesIn(store, 'a')).rejects.toThrow('not that of an S3 server')
})

test('S3 - a signal ends its request, and closing ends all', async () => {
  const { store, requests } = await storeWith([silence])
  const ending = new AbortController()
  const [first, second] = [store.get('a', ending.signal), store.get('b', signal)]
  await eventually(() => requests.length === 2)
  ending.abort(new Error('enough'))
  await expect(first).rejects.toThrow('enough')
  store.close()
  await expect(second).rejects.toThrow('the store is closed')
  await expect(store.get('a', signal)).rejects.toThrow('the store is closed')
})

test('S3 - credentials also come from a profile, and their absence is named', async () => {
  await using folder = temporaryFolder()
  for (const name of Object.keys(CREDENTIALS)) vi.stubEnv(name, '')
  const without = await storeWith([object()])
  await expect(without.store.get('a', signal)).rejects.toThrow('has no credentials: set AWS_ACCESS_KEY_ID')
  expect(without.requests).toEqual([])

  const file = join(folder.path, 'credentials')
  writeFileSync(file, '[shop]\naws_access_key_id = from-file\naws_secret_access_key = secret\n')
  vi.stubEnv('AWS_SHARED_CREDENTIALS_FILE', file)
  vi.stubEnv('AWS_PROFILE', 'shop')
  const { store, requests } = await storeWith([object()])
  await store.get('a', signal)
  expect(requests[0]!.headers.authorization).toContain('Credential=from-file/')

  writeFileSync(file, '[shop]\naws_access_key_id = rotated\naws_secret_access_key = other\n')
  await store.get('a', signal)
  expect(requests[1]!.headers.authorization).toContain('Credential=rotated/')
})

const ROLE = 'arn:aws:iam::123456789012:role/shop'
const BASE_PROFILE = '[profile base]\naws_access_key_id = the-key-id\naws_secret_access_key = the-secret'

// `SOURCE` is a server that refuses everything, and `FILE` is the file of the profiles.
test.for<[string, Record<string, string>, string?]>([
  ['the variables: set AWS_SECRET_ACCESS_KEY, too', { AWS_ACCESS_KEY_ID: 'the-key-id' }],
  [
    "the profile 'shop' of AWS_PROFILE: Amazon's files of this user have no such profile",
    { ...CREDENTIALS, AWS_PROFILE: 'shop' },
  ],
  ["the credential_process of the profile 'default'", {}, '[default]\ncredential_process = echo the-secret'],
  [
    "the SSO session of the profile 'shop': run 'aws sso login --profile shop'",
    { AWS_PROFILE: 'shop' },
    '[profile shop]\nsso_start_url = SOURCE\nsso_region = us-east-1\nsso_account_id = 1\nsso_role_name = shop',
  ],
  [
    "the role of the profile 'default' (403 AccessDenied)",
    {},
    `[default]\nrole_arn = ${ROLE}\nsource_profile = base\n${BASE_PROFILE}`,
  ],
  [
    'the token in AWS_WEB_IDENTITY_TOKEN_FILE (403 AccessDenied)',
    { AWS_WEB_IDENTITY_TOKEN_FILE: 'FILE', AWS_ROLE_ARN: ROLE },
  ],
  [
    'the token in AWS_WEB_IDENTITY_TOKEN_FILE (ENOENT)',
    { AWS_WEB_IDENTITY_TOKEN_FILE: 'FILE.gone', AWS_ROLE_ARN: ROLE },
  ],
  [
    "the container's endpoint in AWS_CONTAINER_CREDENTIALS_FULL_URI",
    { AWS_CONTAINER_CREDENTIALS_FULL_URI: 'SOURCE' },
  ],
])(
  'S3 - names the source of credentials that fails: %s',
  { tags: ['ci'] },
  async ([problem, variables, profiles = '#']) => {
    await using folder = temporaryFolder()
    const denial =
      '<ErrorResponse><Error><Code>AccessDenied</Code><Message>the-token</Message></Error></ErrorResponse>'
    const { endpoint } = await storeWith([answer(403, denial)])
    const file = join(folder.path, 'config')
    const filled = (text: string): string => text.replace('SOURCE', endpoint).replace(/^FILE/, file)
    writeFileSync(file, filled(profiles))
    for (const name of Object.keys(CREDENTIALS)) vi.stubEnv(name, '')
    const env = { HOME: folder.path, AWS_CONFIG_FILE: file, AWS_ENDPOINT_URL: endpoint, ...variables }
    for (const [name, value] of Object.entries(env)) vi.stubEnv(name, filled(value))
    const { store, requests } = await storeWith([object()])
    const error = await store.put('a', DATA, signal).catch((error: unknown) => error)
    expect(String(error)).toContain(`cannot get credentials from ${problem}`)
    expect(inspect(error, { depth: null, showHidden: true })).not.toMatch(/the-(key-id|secret|token)/)
    expect(requests).toEqual([])
  },
)

test('S3 - tries each checksum for an upload, and remembers the right one', async () => {
  const { store, requests } = await storeWith([...Array(3).fill(refusal(400, 'InvalidRequest')), object()])
  await store.put('a', DATA, signal)
  await store.put('b', DATA, signal)
  expect(
    requests.map(({ headers }) =>
      Object.keys(headers)
        .filter(name => /md5|amz-checksum/.test(name))
        .join(),
    ),
  ).toEqual(['', 'content-md5', 'x-amz-checksum-crc32', 'x-amz-checksum-sha256', 'x-amz-checksum-sha256'])
})

test('S3 - a wrong key gets no other form of the request', async () => {
  const { store, requests } = await storeWith([refusal(403, 'InvalidAccessKeyId')])
  await expect(store.put('a', DATA, signal)).rejects.toThrow('does not accept the credentials')
  expect(requests).toHaveLength(1)
})

test('S3 - without DeleteObjects, a single delete may find nothing, and names a missing permission', async () => {
  const unknown = Array(4).fill(refusal(501, 'NotImplemented'))
  const { store } = await storeWith([
    ...unknown,
    refusal(404, 'NoSuchKey'),
    refusal(403, 'AccessDenied'),
    ...unknown,
  ])
  await store.delete(['a'], signal)
  await expect(store.delete(['a'], signal)).rejects.toThrow('need s3:DeleteObject (403 AccessDenied)')
})
