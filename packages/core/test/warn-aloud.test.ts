import { expect, onTestFinished, test, vi } from 'vitest'
import { silentLogger } from '../src/logger.ts'
import { warnAloud } from '../src/platform/warn-aloud.ts'

test.each([
  [{ code: undefined }, ''],
  [
    { path: '/shards/3', reason: 'no such\ntable', tries: 2 },
    ' [path /shards/3, reason no such table, tries 2]',
  ],
  [{ reason: 'postgres://ann:p@s/s@db/shop is down' }, ' [reason postgres://***@db/shop is down]'],
  [{ reason: 'GET /a?api_key=abc&page=2' }, ' [reason GET /a?api_key=***&page=2]'],
  [
    { reason: '{"password": "a b"} Authorization: Bearer abc' },
    ' [reason {"password": ***} Authorization: ***]',
  ],
  [
    { reason: 'SECRET_KEY=a DB_PASS=b /?key=c&sig=d Authorization: Token e' },
    ' [reason SECRET_KEY=*** DB_PASS=*** /?key=***&sig=*** Authorization: ***]',
  ],
  [{ reason: 'stale fencing token: 7', fencingToken: 8 }, ' [reason stale fencing token: 7, fencingToken 8]'],
  [{ sessionPassword: 'abc' }, ' [sessionPassword ***]'],
])('warning without a logger - shows the fields %j, but no secret', (fields, shown) => {
  const warning = vi.spyOn(process, 'emitWarning').mockImplementation(() => {})
  onTestFinished(() => warning.mockRestore())
  warnAloud(silentLogger, 'it fails', fields)
  expect(warning.mock.calls).toEqual([[`it fails${shown}`, 'ConclaveWarning']])
})
