// @module-tag ci

import { expect, test } from 'vitest'
import { refusalOf, withApplications } from '../support/applications.ts'

const fail = () => Promise.reject(new Error('down'))

test.for([
  [{ attempts: 1 }, ['a', 'final: true'], /TASK_FAILED.*had to stop the only attempt/],
  [{ attempts: 1, maxLosses: 1 }, ['a', 'b'], /no error/],
  [{ attempts: 2 }, ['a', 'b'], /no error/],
] as const)('a handler that outlasts its worker - with %o, there is %o', ([options, expected, outcome]) =>
  withApplications(async ({ connect, world }) => {
    const [a, b] = [await connect('a'), await connect('b')]
    const told: string[] = []
    const worker = await a.work(() => (told.push('a'), world.sleep(60_000)))
    worker.on('failed', ({ isFinal }) => told.push(`final: ${isFinal}`))
    const task = await b.queue.add('pay', null, options)
    await world.sleep(500)
    await b.work(() => told.push('b'))
    await a.cluster.close()
    expect(await refusalOf(task.result())).toMatch(outcome)
    expect(told).toEqual(expected)
  }),
)

test.for(['throws', 'times out'])(
  'isFinal - is false for a last attempt that records a step, and then %s',
  how =>
    withApplications(async ({ connect, world }) => {
      const { work, queue } = await connect('a')
      const finals: boolean[] = []
      const worker = await work(async (_, { step, attempt }) => {
        if (attempt === 2) await step('charge', () => 1)
        await (how === 'throws' ? fail() : world.sleep(5_000))
      })
      worker.on('failed', ({ isFinal }) => finals.push(isFinal))
      await refusalOf((await queue.add('flow', null, { attempts: 2, timeoutMs: 1_000 })).result())
      expect(finals).toEqual([false, false, true])
    }),
)

test("retry - repeats no caught step whose error only resembles the task's own", () =>
  withApplications(async ({ connect }) => {
    const { work, queue } = await connect('a')
    let runs = 0
    await work(async (_, { step }) => {
      await step('try', () => (runs++, fail())).catch(() => step('undo', () => 1))
      await fail()
    })
    const task = await queue.add('flow', null, { attempts: 1 })
    await refusalOf(task.result())
    await task.retry()
    await refusalOf(task.result())
    expect(runs).toBe(1)
  }))

test('isLastAttempt - is true once, even if a step then undoes the work', () =>
  withApplications(async ({ connect }) => {
    const { work, queue } = await connect('a')
    const told: unknown[] = []
    const worker = await work(async (_, { step, attempt, isLastAttempt }) => {
      if (attempt === 2) await step('charge', () => 1)
      if (isLastAttempt()) await step('refund', () => told.push('refund'))
      await fail()
    })
    worker.on('failed', ({ isFinal }) => told.push(isFinal))
    await refusalOf((await queue.add('flow', null, { attempts: 2 })).result())
    expect(told).toEqual([false, false, 'refund', true])
  }))

test.for([undefined, { delayMs: 10 }])(
  'retried - counts the failed runs of a step with the backoff %o',
  backoff =>
    withApplications(async ({ connect }) => {
      const { work, queue } = await connect('a')
      await work((_, { step }) =>
        step('call', ({ attempt }) => (attempt <= 10 ? fail() : 1), { attempts: 11, backoff }),
      )
      await (await queue.add('flow', null)).result()
      expect(await queue.stats()).toMatchObject({ retried: 10, succeeded: 1 })
    }),
)
