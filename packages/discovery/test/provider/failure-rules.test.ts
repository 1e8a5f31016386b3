import { expect, test } from 'vitest'
import { faultOf } from '../../src/provider/failure-rules.ts'

test.for([
  [300_000, 'limit'],
  [5_000, 'connection'],
] as const)("failure rules - undici's timeout after %i ms is a fault of the %s", ([elapsedMs, fault]) => {
  const cause = Object.assign(new Error('late'), { code: 'UND_ERR_HEADERS_TIMEOUT' })
  const failure = {
    error: new TypeError('fetch failed', { cause }),
    url: 'http://127.0.0.1:8080/',
    init: {},
    wire: { hasStarted: true, isAnswered: false, isAttached: true },
    isAborted: false,
    isStream: false,
  }
  expect(faultOf({ ...failure, elapsedMs })).toBe(fault)
})
