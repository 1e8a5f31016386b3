// @module-tag linux

import { rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { PassThrough } from 'node:stream'
import { temporaryFolder, VirtualClock } from '@conclave/testing'
import { expect, test, vi } from 'vitest'
import { AccessControl, decideAccess, hashOfToken, nodeClock } from '../../src/index.ts'
import { tokenPolicyOf } from '../../src/platform/access/access-policy.ts'
import { readSmallFile } from '../../src/platform/access/followed-files.ts'

const SHOP = { name: 'shop', scope: 'add', queues: ['mails', 'bills'], token: 'Jq7xT2mWv9KpL4zRb8NcY5hD' }
const ADA = { name: 'ada', scope: 'operate', token: 'Zr4kP8wQn2VbX6tLm9CsG3fH' }

const requestOf = (token?: string, headers = {}, isOwner = true) => ({
  token,
  headers: { host: 'localhost:7400', ...headers },
  isOwner: async () => isOwner,
  what: 'the door',
  howToSend: 'knock',
})

/** A control that follows a file in virtual time. */
function follow(entries: object[], options = {}) {
  const [folder, clock] = [temporaryFolder(), new VirtualClock()]
  const tokensFile = join(folder.path, 'tokens.json')
  writeFileSync(tokensFile, JSON.stringify({ tokens: entries }))
  const control = new AccessControl({ tokensFile, ...options })
  const timers = vi.spyOn(nodeClock, 'setTimer').mockImplementation(clock.setTimer.bind(clock))
  const logs: object[] = []
  control.start({ log: (level, message, fields) => void logs.push({ level, message, ...fields }) })
  return {
    ...{ control, clock, logs, tokensFile },
    async write(tokens: unknown) {
      writeFileSync(tokensFile, JSON.stringify({ tokens }))
      await clock.advance(1_000)
    },
    async stream(token: string) {
      const response = new PassThrough()
      await control.identify(requestOf(token), response as never)
      return response
    },
    [Symbol.asyncDispose]: () => (timers.mockRestore(), folder[Symbol.asyncDispose]()),
  }
}

test.each([
  ['fewer queues', { queues: ['mails'] }],
  ['other queues', { queues: ['mails', 'news'] }],
  ['another scope', { scope: 'figures', queues: undefined }],
  ['another name', { name: 'store' }],
])('tokens - one that gets %s loses its old rights and its open responses', async (_, change) => {
  await using file = follow([SHOP, ADA])
  const streams = [await file.stream(SHOP.token), await file.stream(ADA.token)]
  const { token, ...grant } = { ...SHOP, ...change }
  await file.write([{ token, ...grant }, ADA])
  expect(await file.control.identify(requestOf(token))).toEqual(grant)
  expect(streams.map(({ destroyed }) => destroyed)).toEqual([true, false])
  expect(file.logs).toMatchObject([
    { by: '(file of tokens)', action: 'token.revoke', subject: 'shop', scope: 'add' },
    { action: 'token.add', subject: grant.name, scope: grant.scope },
  ])
})

test('tokens - a revocation leaves an ended response alone, whose connection may serve somebody else', async () => {
  await using file = follow([ADA])
  const ended = await file.stream(ADA.token)
  ended.emit('close')
  await file.write([])
  expect([ended.destroyed, file.control.grantOf(ADA.token)]).toEqual([false, undefined])
})

test('tokens - a new one works at once, but unknown ones cause one read in 100 ms', async () => {
  await using file = follow([])
  using _time = vi.spyOn(nodeClock, 'nowMs').mockImplementation(() => file.clock.nowMs())
  writeFileSync(file.tokensFile, JSON.stringify({ tokens: [ADA] }))
  expect(file.control.grantOf(ADA.token)).toMatchObject({ name: 'ada' })
  writeFileSync(file.tokensFile, JSON.stringify({ tokens: [ADA, SHOP] }))
  await file.clock.advance(99)
  expect(file.control.grantOf(SHOP.token)).toBeUndefined()
  await file.clock.advance(1)
  expect(file.control.grantOf(SHOP.token)).toMatchObject({ name: 'shop' })
})

test('tokens - stay valid while their file is broken, and each problem is logged once', async () => {
  await using file = follow([ADA])
  for (const tokens of ['broken', 'broken', [ADA], 'broken']) await file.write(tokens)
  rmSync(file.tokensFile)
  await file.clock.advance(3_000)
  expect(file.control.grantOf(ADA.token)).toMatchObject({ name: 'ada' })
  expect(file.logs).toEqual(
    ['must have the form', 'must have the form', 'there is no such file'].map(reason => ({
      level: 'error',
      message: 'the previous tokens stay valid',
      reason: expect.stringContaining(reason),
    })),
  )
  file.control.close()
  expect(file.clock.timers).toBe(0)
})

test('tokens - a file admits neither the owner, nor other sites, nor the weak token behind a hash', async () => {
  await using file = follow([ADA, { name: 'weak', scope: 'read', sha256: hashOfToken('abc') }])
  const requests = [
    requestOf(),
    requestOf(ADA.token, { origin: 'https://other.example' }),
    requestOf('abc'),
    requestOf(undefined, { host: 'a.example' }),
  ]
  expect(await Promise.all(requests.map(each => file.control.identify(each)))).toMatchObject(
    [401, 403, 401, 401].map(status => ({ status })),
  )
})

test('tokens - the audit has a name for each client without an entry', async () => {
  await using file = follow([], { admitOwner: true, tokens: { read: SHOP.token, write: ADA.token } })
  expect(
    await Promise.all(
      [undefined, SHOP.token, ADA.token].map(token => file.control.identify(requestOf(token))),
    ),
  ).toEqual([
    { name: '(owner)', scope: 'operate', isUnnamed: true },
    { name: '(read token)', scope: 'read', isUnnamed: true },
    { name: '(write token)', scope: 'operate', isUnnamed: true },
  ])
  await file.write([SHOP])
  expect(file.logs).toMatchObject([{ reason: expect.stringMatching(/'shop' .* equals the read token/) }])
})

test.each([
  [{ tokens: { wirte: 'a' } }, "tokens has no option 'wirte'"],
  [{ tokensFile: 1 }, 'tokensFile must be a path'],
  [{ tokens: { read: 'abc' } }, 'the read token is weak'],
  [{ tokens: { write: 'abc' } }, 'the write token is weak: it has fewer than 24 characters'],
  [{ tokens: { write: 'a', read: 'a' } }, 'the read token equals the write token'],
  [{ tokens: { read: ADA.token, write: ADA.token } }, 'the read token equals the write token'],
  [{ tls: { certFile: 'a' } }, 'tls needs the paths'],
  [{ tls: { keyFile: 'a' } }, 'tls needs the paths'],
  [{ tls: { cert: 'a' } }, "tls has no option 'cert'"],
])('access - refuses the options %j', (options, message) => {
  expect(() => new AccessControl(options as never)).toThrow(message)
})

const GIVEN = { read: 'r', write: 'w' }
test.each([
  [{}, requestOf(), 'write'],
  [{}, requestOf('old'), 'write'],
  [{}, requestOf('old', {}, false), '401 this token is wrong'],
  [{}, requestOf(undefined, { host: '[::1]' }), 'write'],
  [
    {},
    requestOf(undefined, {}, false),
    '401 the door needs a token, because it does not recognize you as the user who has started it: knock',
  ],
  ...['10.0.0.1', 'local:1host', '[::1]1', ':[:1]', ''].map(
    host =>
      [
        {},
        requestOf(undefined, { host: host || undefined }),
        `403 without a token, the door answers only to localhost, and not to '${host}'`,
      ] as const,
  ),
  [GIVEN, requestOf(), '401 the door needs a token: knock'],
  [GIVEN, requestOf('ww'), '401 this token is wrong'],
  [GIVEN, requestOf('r'), '403 this token may only read'],
  [GIVEN, requestOf('w'), 'write'],
  [GIVEN, requestOf('w', { origin: 'null' }), '403 other web sites may not use the door'],
])('access - with %j, the change %j gets: %s', async (tokens, request, expected) => {
  const decision = await decideAccess(tokenPolicyOf(tokens, undefined), request, 'write')
  expect(typeof decision === 'string' ? decision : `${decision.status} ${decision.message}`).toBe(expected)
})

test('access - a made-up token fits into a URL, and the read token reads', async () => {
  expect(tokenPolicyOf({}, undefined).tokens.write).toMatch(/^[\w-]{32}$/)
  expect(await decideAccess(tokenPolicyOf(GIVEN, false), requestOf('r'), 'read')).toBe('read')
})

test('followed file - must be a regular file of at most 1 MiB', async () => {
  await using folder = temporaryFolder()
  const path = join(folder.path, 'file')
  writeFileSync(path, Buffer.alloc(2 ** 20))
  expect(readSmallFile(path).length).toBe(2 ** 20)
  writeFileSync(path, Buffer.alloc(2 ** 20 + 1))
  expect(() => readSmallFile(path)).toThrow('larger than the limit of 1 MiB')
  expect(() => readSmallFile(folder.path)).toThrow('is no regular file')
  expect(() => readSmallFile(join(path, 'below'))).toThrow(/cannot read .*: ENOTDIR$/)
})
