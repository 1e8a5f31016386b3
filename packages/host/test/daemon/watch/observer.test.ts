import { deferred } from '@conclave/core'
import { expect, test } from 'vitest'
import { Observer } from '../../../src/daemon/watch/observer.ts'

test('up - a shutdown while the dashboard opens is no failure, and closes the open parts', async () => {
  const agent = { isOffline: false, registered: Promise.resolve(), revoked: deferred().promise }
  const shutdown = new AbortController()
  const events = []
  let isClosed = false
  {
    await using observer = new Observer(
      [agent],
      { emit: event => events.push(event), signal: shutdown.signal },
      async keep => {
        keep({ [Symbol.asyncDispose]: async () => void (isClosed = true) })
        shutdown.abort()
        await deferred().promise
      },
    )
    await expect(observer.settled).resolves.toBeUndefined()
  }
  expect(isClosed).toBe(true)
  expect(events).toEqual([])
})
