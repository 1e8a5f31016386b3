// @module-tag ci

import { ConclaveError, deferred } from '@conclave/core'
import { expect, test, vi } from 'vitest'
import { RetryLaterError, UnrecoverableError } from '../../src/index.ts'
import { startNode } from '../../src/node/node.ts'
import { definedResources, defineResource } from '../../src/base/tasks/resource.ts'
import { DAY_MS, refusalOf, withApplications } from '../support/applications.ts'

const forEver = () => new Promise(() => {})

/** A pool of connections, which takes as long as `close` to close. */
function definePool(close: () => unknown = () => {}) {
  const opened: { isOpen: boolean }[] = []
  const pool = defineResource({
    open: () => opened[opened.push({ isOpen: true }) - 1]!,
    close: value => ((value.isOpen = false), close()),
  })
  return { opened, use: () => pool.value.isOpen, [Symbol.dispose]: () => void definedResources().pop() }
}

test('resources - stay open until the last worker of any connection has finished its task', () =>
  withApplications(async ({ connect, world, logged }) => {
    using pool = definePool(() => Promise.reject(new Error('stuck')))
    const [a, b] = [await connect('a'), await connect('b')]
    const last = await a.work(() => world.sleep(5_000).then(pool.use))
    const others = [await a.work(String, {}, 'r'), await b.work(String, {}, 'r')]
    const task = await a.queue.add('use', null, { attempts: 1 })
    await world.sleep(2_000)
    for (const worker of [...others, ...others]) await worker.close()
    expect(pool.opened).toEqual([{ isOpen: true }])
    await last[Symbol.asyncDispose]()
    expect([await task.result(), pool.opened]).toEqual([true, [{ isOpen: false }]])
    expect(logged('a resource failed to close')).toMatchObject([{ level: 'warn', reason: 'Error: stuck' }])
  }))

test('resources - open again for a worker that starts while they close', () =>
  withApplications(async ({ connect, world }) => {
    using pool = definePool(() => world.sleep(3_000))
    const { work, queue } = await connect('a')
    const first = await work(pool.use)
    await (await queue.add('use')).result()
    const closing = first.close()
    await world.sleep(500)
    const second = await work(pool.use)
    expect(await (await queue.add('use')).result()).toBe(true)
    await Promise.all([closing, second.close()])
    expect(pool.opened).toEqual([{ isOpen: false }, { isOpen: false }])
  }))

test('resources - close once if a further worker comes and goes while they close', () =>
  withApplications(async ({ connect, world }) => {
    let closes = 0
    using pool = definePool(() => (closes++, world.sleep(3_000)))
    const { work, queue } = await connect('a')
    const first = await work(pool.use)
    await (await queue.add('use')).result()
    await Promise.all([first.close(), world.sleep(500).then(async () => (await work(pool.use)).close())])
    expect(closes).toBe(1)
  }))

test('worker - tells the end of each attempt once', () =>
  withApplications(async ({ connect, world }) => {
    const { work, queue } = await connect('a')
    const worker = await work({
      returns: () => world.sleep(20).then(() => 'done'),
      throws: () => Promise.reject(new RangeError('far')),
      rejects: () => Promise.reject('a string'),
      hopeless: () => Promise.reject(new UnrecoverableError('never')),
      postpones: () => Promise.reject(new RetryLaterError({ delayMs: DAY_MS })),
      parks: (_, { sleep }) => sleep('nap', DAY_MS),
      dawdles: () => world.sleep(2_000),
    })
    const events: object[] = []
    for (const name of ['started', 'succeeded', 'failed', 'interrupted'] as const)
      worker.on(name, event => events.push({ name, ...event }))
    const eventsOf = async (name: string, options = {}) => {
      const task = await queue.add(name, 7, { attempts: 2, backoff: { delayMs: DAY_MS }, ...options })
      await world.sleep(1_500)
      await task.cancel()
      await world.sleep(1_000)
      expect(events.shift()).toMatchObject({ name: 'started', input: 7, context: { task: name } })
      return events.splice(0)
    }
    const failed = (isFinal: boolean, error: object) => [{ name: 'failed', input: 7, isFinal, error }]
    expect(await eventsOf('returns')).toMatchObject([
      { name: 'succeeded', input: 7, result: 'done', runMs: 20 },
    ])
    expect(await eventsOf('throws')).toMatchObject(failed(false, expect.any(RangeError)))
    expect(await eventsOf('rejects', { attempts: 1 })).toMatchObject(failed(true, expect.any(Error)))
    expect(await eventsOf('hopeless')).toMatchObject(failed(true, { message: 'never' }))
    expect(await eventsOf('dawdles', { timeoutMs: 100 })).toMatchObject(
      failed(false, { name: 'TaskTimeoutError' }),
    )
    for (const [name, reason] of Object.entries({
      postpones: 'postponed',
      parks: 'parked',
      dawdles: 'aborted',
    }))
      expect(await eventsOf(name)).toMatchObject([{ name: 'interrupted', reason }])
    expect(() => worker.on('done' as never, String)).toThrow(
      "no event 'done'; it has started, succeeded, failed, interrupted, warning, error",
    )
  }))

test('worker - follows its controls, and a closed one cannot steer the heir of its name', () =>
  withApplications(async ({ connect, world }) => {
    const { work, queue } = await connect('a')
    let begun = 0
    const hang = () => (begun++, forEver())
    const [old, ...others] = [await work(hang), await work({ other: hang }), await work({ other: hang })]
    expect(others.map(({ id }) => id)).toEqual([`${old.id}/2`, `${old.id}/3`])
    await old.close()
    const worker = await work(hang, { labels: ['gpu'] })
    const state = () => world.sleep(1_500).then(() => [begun, worker.concurrency, worker.isPaused])
    expect(worker.id).toBe(old.id)
    old.concurrency = 9
    await old.close()
    expect(await refusalOf(old.pause())).toMatch(/^CLOSED: the worker of the queue 'q'/)
    await queue.addMany([1, 2, 3, 4].map(input => ({ task: 'hang', input, needs: ['gpu'] })))
    expect(await state()).toEqual([1, 1, false])
    await worker.pause()
    worker.concurrency = 3
    expect(await state()).toEqual([1, 3, true])
    await worker.resume()
    expect(await state()).toEqual([3, 3, false])
  }))

test('worker - a closing connection lets its task finish, and starts no further worker', () =>
  withApplications(async ({ connect, world }) => {
    const [a, b, c] = [await connect('a'), await connect('b'), await connect('c')]
    await a.work(() => world.sleep(3_000).then(() => 'done'))
    const result = (await b.queue.add('slow')).result()
    await world.sleep(1_500)
    const starting = refusalOf(c.work(String))
    await Promise.all([a.cluster.close(), c.cluster.close()])
    expect([await result, await starting, await refusalOf(a.work(String))]).toEqual([
      'done',
      ...Array(2).fill(expect.stringMatching(/^CLOSED: the connection to cluster test/)),
    ])
    expect((await b.cluster.status()).workers).toEqual([])
  }))

test('worker - without a leader, each one warns, and the log has one line', () =>
  withApplications(async ({ connect, world, logged }) => {
    using warning = vi.spyOn(process, 'emitWarning').mockImplementation(() => {})
    const [a, silent, deaf] = [
      await connect('a'),
      await connect('silent', { logger: undefined }),
      await connect('deaf', { logger: undefined }),
    ]
    const heard: string[] = []
    const listen = async ({ work }) => {
      const worker = await work(String, { lead: false })
      worker.on('warning', ({ message }) => heard.push(message))
      await world.sleep(8_000)
    }
    await deaf.work(String, { lead: false })
    for (const each of [a, a, silent]) await listen(each)
    await (await connect('leader')).work(String)
    await world.sleep(3_000)
    await listen(a)
    const text = expect.stringContaining('has no leader')
    expect([heard, warning.mock.calls]).toEqual([[text, text, text], [[text, 'ConclaveWarning']]])
    expect(logged('has no leader')).toMatchObject([{ level: 'warn' }])
  }))

test('worker - a node that fails says why, and the next worker gets a new node', () =>
  withApplications(async ({ connect, world }) => {
    const [failure, closed] = [new ConclaveError('it is broken', { code: 'BROKEN' }), deferred()]
    const starts = [
      () => Promise.reject(failure),
      async options => Object.defineProperty(await startNode(options), 'closed', { value: closed.promise }),
      startNode,
    ]
    const { work, queue } = await connect('a', {}, options => starts.shift()!(options))
    expect(await refusalOf(work(String))).toBe('BROKEN: it is broken')
    const worker = await work(String)
    const heard = new Promise(resolve => worker.on('error', resolve))
    closed.reject(failure)
    expect(await heard).toMatchObject({ code: 'BROKEN' })
    await world.sleep(1_000)
    expect(await refusalOf(worker.pause())).toMatch(/^CLOSED/)
    await work(String)
    expect(await (await queue.add('any', 1)).result()).toBe('1')
  }))

test('worker - one that stays blocked loses its task, fails its probes, and then recovers', () =>
  withApplications(async ({ connect, world, logged }) => {
    let probes
    const { work, queue, cluster } = await connect(
      'a',
      {},
      options => ((probes = options.application), startNode(options)),
    )
    const worker = await work(forEver, { maxBlockedMs: 3_000 })
    // The node pings an idle worker rarely, so the task must wake the watch.
    await world.sleep(1_000)
    const task = await queue.add('hang', null, { attempts: 1 })
    const after = async (ms: number) => {
      await world.sleep(ms)
      const [node] = (await cluster.status()).workers
      return [node!.queues?.[0]?.state, (await task.info()).state, probes.isLive(), probes.isReady()]
    }
    const [working] = await after(1_500)

    // A blocked thread answers no ping.
    const { postMessage } = MessagePort.prototype
    let unblock
    MessagePort.prototype.postMessage = function (message, transfer) {
      const post = () => postMessage.call(this, message, transfer)
      if (message.name === 'ping') unblock = post
      else post()
    }
    expect(await after(2_900)).toEqual(['blocked', 'running', true, true])
    expect(await after(2_000)).toEqual(['blocked', 'dead', false, false])
    expect(logged('the event loop is blocked')).toMatchObject([
      { level: 'warn', workerId: worker.id, maxBlockedMs: 3_000 },
    ])
    MessagePort.prototype.postMessage = postMessage
    unblock()
    expect(await after(1_000)).toEqual([working, 'dead', true, true])

    await queue.add('hang')
    await world.sleep(1_000)
    const closing = worker.close({ timeoutMs: 2_000 })
    expect(await after(1_000)).toEqual(['closing', 'dead', true, false])
    await closing
    expect(await after(1_000)).toEqual([undefined, 'dead', true, false])
  }))

test('worker - the failure of its node is thrown if nobody listens', () =>
  withApplications(async ({ connect, world }) => {
    const closed = deferred()
    const { work } = await connect('a', {}, async options =>
      Object.defineProperty(await startNode(options), 'closed', { value: closed.promise }),
    )
    await work(String)
    const uncaught: unknown[] = []
    using _microtasks = vi.spyOn(globalThis, 'queueMicrotask').mockImplementation(
      run =>
        void Promise.resolve()
          .then(run)
          .catch(error => uncaught.push(error)),
    )
    closed.reject(new Error('it is broken'))
    await world.sleep(1_000)
    expect(uncaught).toMatchObject([{ message: 'it is broken' }])
  }))
