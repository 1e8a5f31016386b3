import { AccessControl } from '@conclave/core'
import { describe, expect, test } from 'vitest'
import { identify, policyOf, type Tokens } from '../src/http/access.ts'
import type { HttpError } from '../src/http/problem.ts'
import { RateLimit } from '../src/http/rate-limit.ts'
import { authorize, mayReadData, needsToken } from '../src/http/scopes.ts'

const HOST = 'localhost:7400'
const [READ, WRITE] = ['Hn5cR8tYw2LqZ7vKx4MbP9dS', 'Jq7xT2mWv9KpL4zRb8NcY5hD']

/** The status of the refusal, or 200. */
async function check(
  tokens: Tokens,
  headers: Record<string, string>,
  needed: 'read' | 'write' = 'write',
): Promise<number> {
  try {
    const policy = policyOf(new AccessControl({ tokens }))
    const grant = await identify(policy, { headers, isOwner: () => Promise.resolve(true) })
    authorize(
      grant,
      { method: needed === 'read' ? 'GET' : 'PUT', path: '/znodes' },
      { params: {}, query: [] },
    )
    return 200
  } catch (error) {
    return (error as HttpError).status
  }
}

describe('the owner, without a token', () => {
  test.each([
    [{ host: 'localhost:7400' }, 200],
    [{ host: '127.0.0.1:7400' }, 200],
    [{ host: '[::1]:7400' }, 200],
    // Names that lead to this machine.
    [{ host: 'evil.example:7400' }, 403],
    [{ host: '127.evil.example' }, 403],
    [{ host: 'localhost.evil.example' }, 403],
    [{}, 403],
    // Pages of other sites.
    [{ host: HOST, origin: 'https://evil.example' }, 403],
    [{ host: HOST, origin: 'null' }, 403],
    [{ host: HOST, origin: 'http://localhost:1' }, 403],
    [{ host: HOST, 'sec-fetch-site': 'cross-site' }, 403],
    [{ host: HOST, 'sec-fetch-site': 'same-site' }, 403],
    // Another gateway of this machine has left its cookie.
    [{ host: HOST, cookie: 'conclave_token=w' }, 200],
    // The gateway's own page.
    [{ host: HOST, origin: `http://${HOST}`, 'sec-fetch-site': 'same-origin' }, 200],
  ])('access - headers %j get %i', async (headers, status) => {
    expect(await check({}, headers as Record<string, string>)).toBe(status)
  })
})

describe('with tokens', () => {
  const tokens = { read: READ, write: WRITE }
  test.each([
    [{}, 'read', 401],
    [{ authorization: `Bearer ${READ}` }, 'read', 200],
    [{ authorization: `Bearer ${READ}` }, 'write', 403],
    [{ authorization: `bearer ${WRITE}` }, 'write', 200],
    [{ authorization: 'Bearer x' }, 'read', 401],
    [{ authorization: `NoBearer ${WRITE}` }, 'read', 401],
    [{ cookie: `a=b; conclave_token=${WRITE}` }, 'write', 200],
    [{ cookie: `conclave_token=${WRITE}`, origin: 'https://evil.example' }, 'write', 403],
  ] as const)('access - headers %j may %s: %i', async (headers, needed, status) => {
    expect(await check(tokens, { host: 'cluster.example', ...headers }, needed)).toBe(status)
  })
})

test('access - an empty cookie does not match an empty token', async () => {
  expect(await check({ read: READ, write: '' }, { host: HOST, cookie: 'conclave_token=' })).toBe(401)
})

const ONLY_ADDS = "this token may only add tasks to 'mails', 'bills'"

test.each([
  ['add', 'POST /queues/{name}/tasks', 'bills', 'whole'],
  ['add', 'POST /queues/{name}/tasks/bulk', 'mails', 'whole'],
  ['add', 'POST /queues/{name}/tasks', 'news', ONLY_ADDS],
  ['add', 'GET /queues/{name}/tasks', 'mails', ONLY_ADDS],
  ['add', 'GET /access', '', 'whole'],
  ['add', 'GET /openapi.json', '', 'whole'],
  ['add', 'GET /health/live', '', 'whole'],
  ['add', 'GET /health/ready', '', 'whole'],
  ['figures', 'GET /metrics', '', 'whole'],
  ['figures', 'GET /tasks/{id}', '1-2', 'reduced'],
  ['figures', 'GET /tasks/{id}', 'mails/ann', 'may not use own ids'],
  [
    'figures',
    'GET /queues/{name}/tasks waitMs spanMs state task since until order after limit',
    'a/b',
    'reduced',
  ],
  ['figures', 'GET /queues/{name}/tasks limit key', 'mails', "may not use 'key'"],
  ['figures', 'GET /znodes', '', 'no inputs, results'],
  ['figures', 'DELETE /tasks/{id}', '1-2', 'may only read'],
  ['read', 'GET /tasks/{id}', 'mails/ann', 'whole'],
  ['operate', 'DELETE /tasks/{id}', '1-2', 'whole'],
] as const)('scopes - %s, at %s of "%s": %s', async (scope, request, name, expected) => {
  const [method, path, ...query] = request.split(' ') as ['GET', string]
  const grant = { name: 'ada', scope, queues: ['mails', 'bills'] }
  const ask = async () =>
    authorize(grant, { method, path }, { params: { name, id: name }, query }) === undefined
      ? 'whole'
      : 'reduced'
  expect(await ask().catch(String)).toContain(expected)
  expect(needsToken({ method, path })).toBe(!path.startsWith('/health'))
  expect(mayReadData(grant)).toBe(['read', 'operate'].includes(scope))
})

test('rate limit - an address gets its rate after a burst, and others are not concerned', () => {
  const limit = new RateLimit()
  const take = (address: string, nowMs: number): boolean => limit.take(address, nowMs)
  let taken = 0
  while (take('a', 0)) taken++
  expect(taken).toBe(1_000)
  expect([take('b', 0), take('a', 0), take('a', 10), take('a', 10)]).toEqual([true, false, true, true])
})
