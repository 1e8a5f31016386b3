// @module-tag ci

import { once } from 'node:events'
import { optionsError } from '@conclave/core'
import { expect, test } from 'vitest'
import { withApplications } from '../support/applications.ts'

const asJson = (value: unknown) => JSON.parse(JSON.stringify(value))

test('context - a copy has every member, and both are JSON and valid options', () =>
  withApplications(async ({ connect }) => {
    const { work, queue } = await connect('a')
    let original, copy
    await work((_, context) => {
      ;[original, copy] = [context, { ...context, db: 'pool' }]
      return copy.step('one', () => copy.taskId)
    })
    const task = await queue.add('run', 1, { key: 'k', id: 'own' })
    expect(await task.result()).toBe(task.id)
    expect(Object.getOwnPropertyNames(Object.getPrototypeOf(original))).toEqual(['constructor'])
    expect(copy.signal).toBe(original.signal)
    expect(asJson(original)).toMatchObject({
      task: 'run',
      taskId: task.id,
      key: 'k',
      ownId: 'own',
      fencingToken: String(original.fencingToken),
    })
    expect(asJson(copy)).toEqual({ ...asJson(original), db: 'pool' })
    for (const name of Object.keys(original))
      expect(optionsError('call', original, { signal: true, [`${name}s`]: true })).toBeUndefined()
  }))

test('events - survive a spread and JSON, with big integers and an error that has a cycle', () =>
  withApplications(async ({ connect }) => {
    const { work, queue } = await connect('a')
    const error = new RangeError('far')
    const worker = await work((n, { attempt }) =>
      attempt > 1 ? n : Promise.reject(Object.assign(error, { self: error })),
    )
    const events: unknown[] = []
    for (const name of ['failed', 'succeeded'] as const)
      worker.on(name, event => events.push(asJson({ name, ...event })))
    await (await queue.add('run', 7n, { encoding: 'rich' })).result()
    expect(events).toMatchObject([
      { name: 'failed', input: '7', context: { task: 'run' }, error: { name: 'RangeError', message: 'far' } },
      { name: 'succeeded', result: '7', context: { attempt: 2 } },
    ])
  }))

test('events - the error of a listener reaches the event error, or else the log, and the task runs once', () =>
  withApplications(async ({ connect, logged }) => {
    const { work, queue } = await connect('a')
    let runs = 0
    const worker = await work(() => ++runs)
    const [cause, errors] = [new Error('oops'), [] as Error[]]
    const fail = () => {
      throw cause
    }
    // oxlint-disable-next-line typescript/no-misused-promises -- applications write such listeners
    worker.on('started', async () => fail())
    worker.on('succeeded', fail)
    worker.on('succeeded', fail)
    expect(await (await queue.add('run')).result()).toBe(1)
    worker.on('error', error => errors.push(error))
    expect(await (await queue.add('run')).result()).toBe(2)
    expect(logged('has thrown: oops')).toHaveLength(2)
    expect(errors).toMatchObject(Array(2).fill({ code: 'LISTENER_FAILED', cause }))
  }))

test.each(['worker', 'cluster'])(
  'close - of the %s, inside handlers, waits only for the other handlers',
  what =>
    withApplications(async ({ connect, world }) => {
      const [a, b] = [await connect('a'), await connect('b')]
      await b.work({ lead: String })
      const order: string[] = []
      const stop = async (_, { step }) => {
        await world.sleep(500)
        await step('close', () => (what === 'worker' ? worker : a.cluster).close())
        order.push('closed')
      }
      const worker = await a.work(
        { stop, slow: () => world.sleep(5_000).then(() => order.push('slow')) },
        { concurrency: 3 },
      )
      const tasks = await b.queue.addMany(
        ['stop', 'stop', 'slow'].map(task => ({ task, input: null, attempts: 1 })),
      )
      await Promise.all(tasks.map(task => task.result()))
      await worker.close()
      expect(order).toEqual(['slow', 'closed', 'closed'])
    }),
)

test('close - stands for the whole shutdown if its handler does not await it', () =>
  withApplications(async ({ connect, world }) => {
    const { work, queue } = await connect('a')
    let info!: Promise<unknown>
    const worker = await work((_, { taskId }) => {
      info = worker.close().then(() => queue.task(taskId).info())
      return world.sleep(900)
    })
    await (await queue.add('stop')).result()
    expect(await info).toMatchObject({ state: 'succeeded' })
  }))

test('signal - its reason names each cause, and keeps its code', () =>
  withApplications(async ({ connect, world }) => {
    const [leader, a] = [await connect('leader'), await connect('a')]
    await leader.work({ lead: String })
    const reasons: string[] = []
    const hang = (_, { signal }) =>
      once(signal, 'abort').then(() => reasons.push(`${signal.reason.code} ${signal.reason.abortCode}`))
    const worker = await a.work({ hang })
    const abortBy = async (act, options = {}) => {
      const task = await leader.queue.add('hang', null, options)
      await world.sleep(2_000)
      await act(task)
      await world.sleep(5_000)
      return reasons.splice(0).join()
    }
    const freeze = async task => {
      world.processes.get('a')!.freeze()
      await using _ = await leader.work({ hang: String })
      await task.result()
      await world.processes.get('a')!.thaw()
    }
    expect(await abortBy(task => task.cancel())).toBe('TASK_ABORTED TASK_CANCELLED')
    expect(await abortBy(() => leader.queue.cancelAll({ state: 'running' }))).toBe(
      'TASK_ABORTED TASK_CANCELLED',
    )
    expect(await abortBy(() => leader.queue.remove())).toBe('TASK_ABORTED TASK_CANCELLED')
    expect(await abortBy(String, { timeoutMs: 100, attempts: 1 })).toBe('TASK_TIMEOUT TASK_TIMEOUT')
    expect(await abortBy(freeze)).toBe('TASK_ABORTED TASK_LOST')
    expect(await abortBy(() => worker.close(true))).toBe('TASK_ABORTED WORKER_CLOSING')
  }))
