import { expect, test } from 'vitest'
import { checkRuntime } from '../../src/base/link/runtime.ts'

test.for([{}, { bun: '1.5.0' }, { bun: '1.10.2' }, { bun: '2.0.0' }])('runtime - %j can link', versions => {
  expect(() => checkRuntime(versions)).not.toThrow()
})

test.for([
  [{ bun: '1.4.5' }, 'Bun 1.4.5 has no TLS'],
  [{ bun: '0.8.1' }, 'Bun 0.8.1 has no TLS'],
  [{ deno: '2.8.0' }, 'Deno has no TLS'],
] as const)('runtime - %j is refused', ([versions, reason]) => {
  expect(() => checkRuntime(versions)).toThrow(reason)
})
