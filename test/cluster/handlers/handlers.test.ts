// @module-tag ci

import { deferred } from '@conclave/core'
import { eventually } from '@conclave/testing'
import {
  connectCluster,
  UnrecoverableError,
  type Cluster,
  type Handlers,
  type QueueWorker,
  type WorkOptions,
} from 'conclave'
import { type NodeReport } from 'conclave/cluster'
import { afterAll, afterEach, beforeAll, describe, expect, test } from 'vitest'
import { TaskCluster } from '../support/task-cluster.ts'

/** Counts the handlers that run, and holds them until `open`. */
function gate() {
  const opened = deferred<void>()
  const state = {
    running: 0,
    begun: 0,
    open: opened.resolve,
    async hold(): Promise<void> {
      state.running++
      state.begun++
      await opened.promise
      state.running--
    },
  }
  return state
}

const until = (check: () => unknown) => eventually(async () => (await check(), true))
const many = (count: number, task: string) => Array.from({ length: count }, (_, input) => ({ task, input }))

describe('handlers', () => {
  let scene: TaskCluster
  let cluster: Cluster
  const workers: QueueWorker[] = []
  const work = async (queue: string, handlers: Handlers | Handlers[string], options: WorkOptions = {}) => {
    const worker = await cluster.queue(queue).work(handlers!, { valuesFolder: scene.path(''), ...options })
    workers.push(worker)
    return worker
  }
  beforeAll(async () => {
    scene = await TaskCluster.start()
    cluster = await connectCluster({ connect: scene.connect, sessionTimeoutMs: 40_000 })
  })
  afterEach(() => Promise.all(workers.splice(0).map(worker => worker.close({ timeoutMs: 0 }))))
  afterAll(async () => {
    await cluster.close()
    await scene[Symbol.asyncDispose]()
  })

  test('see their own task as running, and the tasks behind it as waiting', async () => {
    const queue = cluster.queue('held')
    await work(
      'held',
      async (input: number) => (input === 100 ? JSON.parse(JSON.stringify(await queue.stats())) : null),
      { concurrency: 1 },
    )
    const tasks = await queue.addMany(many(200, 'look'))
    expect(await tasks[100]!.result()).toMatchObject({ succeeded: 100, running: 1, waiting: 99 })
  })

  test('free a rate limit from their start on, and not from their end', async () => {
    const [queue, held] = [cluster.queue('paced'), gate()]
    await queue.configure({ rateLimit: { max: 1, durationMs: 20 } })
    await work('paced', () => held.hold(), { concurrency: 3 })
    await queue.addMany(many(3, 'hold'))
    await until(() => expect(held.running).toBe(3))
    held.open()
  })

  test('a closure runs without any other node, and its context describes the task', async () => {
    const sent: unknown[] = []
    const worker = await work('mails', {
      send(mail, { task, queue, attempt, maxAttempts, addedAtMs, key, orderKey, dedupKey, workerId }) {
        sent.push(mail)
        return { task, queue, attempt, maxAttempts, addedAtMs, key, orderKey, dedupKey, workerId }
      },
    })
    const options = { attempts: 7, key: 'k', orderKey: 'o', dedupKey: 'd' }
    const task = await cluster.queue('mails').add('send', { to: 'ada' }, options)
    expect(await task.result()).toEqual({
      ...{ task: 'send', queue: 'mails', attempt: 1, maxAttempts: 7, key: 'k', orderKey: 'o', dedupKey: 'd' },
      addedAtMs: (await task.info()).addedAtMs,
      workerId: worker.id,
    })
    expect(sent).toEqual([{ to: 'ada' }])
  })

  test('each of 40 workers serves only its queue, and one function takes all names', async () => {
    const names = Array.from({ length: 40 }, (_, i) => `queue ${i}`)
    await Promise.all(names.map(name => work(name, (_, { task }) => `${name} ${task}`)))
    const tasks = await Promise.all(names.map(name => cluster.queue(name).add('module#any')))
    expect(await Promise.all(tasks.map(task => task.result()))).toEqual(names.map(name => `${name} any`))
    await until(async () => expect((await cluster.status()).workers).toMatchObject([{ slots: 40 }]))
  })

  test('two workers of one queue each get the tasks that they have handlers for', async () => {
    const [a, b] = [
      await work('two', { a: (_, c) => c.workerId }),
      await work('two', { b: (_, c) => c.workerId }),
    ]
    const tasks = await cluster.queue('two').addMany([...many(1, 'b'), ...many(1, 'a')])
    expect(await Promise.all(tasks.map(task => task.result()))).toEqual([b.id, a.id])
    expect(a.id).not.toBe(b.id)
  })

  test('the concurrency can rise and fall while tasks run', async () => {
    const [first, second] = [gate(), gate()]
    const worker = await work('resize', () => (first.begun < 5 ? first : second).hold(), { concurrency: 2 })
    const queue = cluster.queue('resize')
    await queue.addMany(many(20, 'hold'))
    await until(() => expect(first.running).toBe(2))
    worker.concurrency = 5
    await until(() => expect(first.running).toBe(5))
    worker.concurrency = 1
    await worker.resume()
    first.open()
    await until(async () => expect(await queue.stats()).toMatchObject({ succeeded: 5 }))
    await until(() => expect(second.begun).toBe(1))
    second.open()
    await queue.drained()
    expect(() => (worker.concurrency = 0)).toThrow('concurrency is 0; it must be a whole number from 1')
  })

  test('a paused worker begins nothing, and returns its waiting tasks without an attempt', async () => {
    const held = gate()
    const worker = await work('pause', async (_, { attempt }) => (await held.hold(), attempt))
    const queue = cluster.queue('pause')
    const tasks = await queue.addMany(many(5, 'hold'))
    await until(() => expect(held.running).toBe(1))
    await worker.pause()
    held.open()
    await until(async () => expect(await queue.stats()).toMatchObject({ succeeded: 1, running: 0 }))
    expect(held.begun).toBe(1)
    await until(async () =>
      expect((await cluster.status()).workers[0]!.queues).toEqual([
        { queue: 'pause', slots: 1, handlers: ['*'], state: 'paused' },
      ]),
    )
    await worker.resume()
    expect(await Promise.all(tasks.map(task => task.result()))).toEqual([1, 1, 1, 1, 1])
  })

  test('close lets the running task finish, and begins no other', async () => {
    const held = gate()
    const worker = await work('close', { hold: held.hold })
    await cluster.queue('close').addMany(many(3, 'hold'))
    await until(() => expect(held.running).toBe(1))
    const closed = worker.close()
    await until(async () => expect((await cluster.status()).workers[0]!.queues![0]!.state).toBe('closing'))
    held.open()
    await closed
    expect(await cluster.queue('close').stats()).toMatchObject({ succeeded: 1, running: 0 })
    expect(held.begun).toBe(1)
    await expect(worker.pause()).rejects.toMatchObject({ code: 'CLOSED' })
  })

  test('a second close with a timeout aborts the task, which keeps its attempt', async () => {
    const signal = deferred<AbortSignal>()
    const worker = await work('hurry', (_, context) => new Promise(() => signal.resolve(context.signal)))
    const task = await cluster.queue('hurry').add('hang', null, { attempts: 2 })
    await signal.promise
    await Promise.all([worker.close(), worker.close({ timeoutMs: 0 })])
    expect((await signal.promise).reason).toMatchObject({ name: 'TaskAbortedError' })
    await work('hurry', (_, { attempt }) => attempt)
    expect(await task.result()).toBe(1)
  })

  test('a timeout aborts the signal, and frees the slot of a handler that never ends', async () => {
    const reasons: string[] = []
    const worker = await work('timeout', {
      hang: (_, { signal }) => new Promise(() => (signal.onabort = () => reasons.push(signal.reason.name))),
      next: () => 'ran',
    })
    worker.on('failed', ({ error, isFinal }) => reasons.push(`${error.name} ${isFinal}`))
    const hanging = await cluster.queue('timeout').add('hang', null, { timeoutMs: 50, attempts: 1 })
    await expect(hanging.result()).rejects.toThrow('longer than 50 ms')
    expect(await (await cluster.queue('timeout').add('next')).result()).toBe('ran')
    expect(reasons).toEqual(['TaskTimeoutError', 'TaskTimeoutError true'])
  })

  test('middleware wraps each attempt, and events tell its end', async () => {
    const lines: string[] = []
    const around = (name: string) => async (input: unknown, _: unknown, next: () => Promise<unknown>) => {
      lines.push(`${name} ${String(input)}`)
      return `${name}(${String(await next())})`
    }
    const thrown = new Error('first')
    const worker = await work(
      'events',
      {
        flaky: (input, { attempt }) => (attempt === 1 ? Promise.reject(thrown) : input),
        hopeless: () => Promise.reject(new UnrecoverableError('never')),
      },
      { middleware: [around('a'), around('b')] },
    )
    worker.on('started', ({ context }) => lines.push(`started ${context.attempt}`))
    worker.on('failed', ({ error, isFinal }) => lines.push(`failed ${error === thrown} ${isFinal}`))
    worker.on('succeeded', ({ input, result }) => lines.push(`succeeded ${String(input)} ${String(result)}`))
    const queue = cluster.queue('events', { defaults: { backoff: { delayMs: 1 } } })
    expect(await (await queue.add('flaky', 'x')).result()).toBe('a(b(x))')
    await expect((await queue.add('hopeless', 'y')).result()).rejects.toThrow('never')
    expect(lines.join(', ')).toBe(
      'started 1, a x, b x, failed true false, started 2, a x, b x, succeeded x a(b(x)), started 1, a y, b y, failed false true',
    )
  })

  test('a flow has steps, a child by its function, a sleep and an event', async () => {
    let charges = 0
    const double = (n: number) => 2 * n
    const worker = await work('flow', {
      double,
      async order(n, { step, spawn, sleep, waitFor }) {
        const charge = await step('charge', () => ++charges)
        const doubled = await spawn('child', double, n)
        await sleep('nap', 1)
        return [charge, doubled, await waitFor('ok')]
      },
    })
    const reasons = new Set<string>()
    worker.on('interrupted', ({ reason }) => reasons.add(reason))
    const task = await cluster.queue('flow').add('order', 21)
    await task.send('ok', 'yes')
    expect(await task.result()).toEqual([1, 42, 'yes'])
    expect([charges, ...reasons]).toEqual([1, 'parked'])
  })

  test('a handler that awaits another task of its queue lends its only slot', async () => {
    const queue = cluster.queue('lend')
    await work('lend', { outer: async () => (await queue.add('inner')).result(), inner: () => 'inner' })
    expect(await (await queue.add('outer')).result()).toBe('inner')
  })

  test.each([true, false])(
    'logs, large values and reports reach other processes with lead: %s',
    async lead => {
      await work('keeps a leader', () => {})
      await using other = await connectCluster({ connect: scene.connect })
      const queue = other.queue(`large ${lead}`)
      const worker = await queue.work(
        (text: string, { log }) => (log('got', text.length), text.toUpperCase()),
        { lead, valuesFolder: scene.path(`values ${lead}`) },
      )
      const task = await cluster.queue(queue.name).add('shout', 'a'.repeat(2e6))
      expect((await task.result()) === 'A'.repeat(2e6)).toBe(true)
      const events: unknown[] = []
      for await (const event of task.events({ follow: false })) events.push(event)
      expect(events).toMatchObject([{ type: 'log', text: 'got 2000000', workerId: worker.id }])
      await using observer = await cluster.observe()
      const reports: NodeReport[] = []
      observer.on('report', report => worker.id.startsWith(report.nodeId) && reports.push(report))
      await until(() => expect(reports[0]).toMatchObject({ endedTasks: 1, queues: [{ queue: queue.name }] }))
      const { port } = observer.status.workers.find(({ nodeId }) => worker.id.startsWith(nodeId))!
      expect(port !== 0).toBe(lead)
    },
  )

  test('handlers and the nodes of task modules share one queue', async () => {
    const held = gate()
    const worker = await work('mixed', { echo: async input => (await held.hold(), input) })
    const first = await cluster.queue('mixed').add('echo', 1)
    await until(() => expect(held.running).toBe(1))
    await using node = await scene.join({
      tasks: scene.write('m.mjs', 'export const echo = (_, c) => c.workerId'),
    })
    await worker.pause()
    expect(await (await cluster.queue('mixed').add('echo', 2)).result()).toBe(node.id)
    held.open()
    expect(await first.result()).toBe(1)
  })

  test('a schedule fires, although its leader runs in a thread', async () => {
    const ran = deferred<string>()
    await work('ticks', { tick: ran.resolve })
    await cluster.schedule('tick', '* * * * * *', 'tick', 'now', { queue: 'ticks' })
    expect(await ran.promise).toBe('now')
    await cluster.schedules.remove('tick')
  })

  test('a worker that cannot lead says that no leader exists, and works once there is one', async () => {
    await using own = await connectCluster({ connect: scene.connect, cluster: 'leaderless' })
    const worker = await own.queue('q').work(() => 'ran', { lead: false, valuesFolder: scene.path('') })
    const { message } = await new Promise<{ message: string }>(resolve => worker.on('warning', resolve))
    const task = await own.queue('q').add('any')
    expect(message).toMatch("the cluster 'leaderless' has no leader")
    await using _ = await scene.join({ cluster: 'leaderless', tasks: [] })
    expect(await task.result()).toBe('ran')
    await own.close()
  })

  test.each([
    [{}, {}, 'work takes a function, or an object whose own properties are functions'],
    [{ send: 1 }, {}, "the handler 'send' is not a function"],
    [{ './a.js#b': String }, {}, "'./a.js#b' cannot be the name of a task"],
    [String, { concurrency: '2' }, 'concurrency is "2"; it must be a whole number from 1'],
    [String, { concurency: 2 }, "work has no option 'concurency'; use 'concurrency'"],
    [String, { limiter: {} }, 'pass rateLimit to queue.configure'],
    [String, { middleware: [1] }, 'middleware must be a function'],
    [String, { maxBlockedMs: 999 }, 'maxBlockedMs is 999; it must be a number of milliseconds from 1000'],
    [String, { lead: false, port: 80 }, 'a worker with lead: false opens no port; leave out port'],
    [String, { lead: false }, 'lead is false, but the first worker of this connection has true'],
  ])('work refuses %o with %o', async (handlers, options, message) => {
    await work('first', String)
    await expect(work('bad', handlers as Handlers, options as WorkOptions)).rejects.toThrow(message)
  })
})
