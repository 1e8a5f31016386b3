import { deferred } from '@conclave/core'
import { VirtualClock } from '@conclave/testing'
import { expect, test } from 'vitest'
import { StoreMeter } from '../../../src/storage/store/store-meter.ts'
import { watchedStore } from '../../../src/storage/values/watched-store.ts'

test('watched store - counts requests that reject or throw, and shows one that hangs', async () => {
  const clock = new VirtualClock()
  const hanging = deferred<undefined>()
  const meter = new StoreMeter(clock)
  const store = watchedStore(
    {
      get: () => hanging.promise,
      put: () => Promise.reject(new Error('full')),
      delete: () => {
        throw new Error('denied')
      },
    },
    meter,
  )
  const reading = store.get('a')
  await clock.advance(61_000)
  await expect(store.put('b', new Uint8Array())).rejects.toThrow('full')
  await expect(store.delete('b')).rejects.toThrow('denied')
  expect(meter.report()).toEqual({ requests: 3, failures: 2, oldestRequestMs: 61_000, trouble: 'denied' })
  hanging.resolve(undefined)
  expect(await reading).toBeUndefined()
  expect(meter.report()).toEqual({ requests: 3, failures: 2, oldestRequestMs: 0 })
})
