import { SessionExpiredError } from '@conclave/client'
import { ConclaveError, deferred, UsageError } from '@conclave/core'
import { expect, test } from 'vitest'
import { Observer } from '../../../src/daemon/watch/observer.ts'

const agent = { isOffline: false, registered: Promise.resolve(), revoked: deferred().promise }
const context = { emit: () => {}, signal: new AbortController().signal }

test('up - a shutdown while the dashboard opens is no failure, and closes the open parts', async () => {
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

test.for([
  ['an expired session', new SessionExpiredError()],
  ["a server's failure", new ConclaveError('the server failed', { code: 'SYSTEM_ERROR' })],
  ["a hub's outage", new ConclaveError('the hub was away', { code: 'HUB_UNREACHABLE' })],
] as const)('up - %s while the dashboard opens does not end the replicas', async ([, error]) => {
  const steps: string[] = []
  const opened = deferred()
  await using observer = new Observer([agent], context, async keep => {
    steps.push('open')
    keep({ [Symbol.asyncDispose]: async () => void steps.push('close') })
    if (steps.length === 1) throw error
    opened.resolve()
  })
  await Promise.race([opened.promise, observer.failed])
  expect(steps).toEqual(['open', 'close', 'open'])
})

test('up - a lasting error while the dashboard opens ends the command', async () => {
  await using observer = new Observer([agent], context, () => Promise.reject(new UsageError('wrong token')))
  await expect(observer.settled).rejects.toThrow('wrong token')
})
