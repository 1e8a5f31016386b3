// @module-tag ci

import { once } from 'node:events'
import { expect, test } from 'vitest'
import { handlerNameOf } from '../../src/base/tasks/task-names.ts'
import { refusalOf, withApplications } from '../support/applications.ts'

async function valuesOf(job) {
  const values: unknown[] = []
  for await (const { value, error } of (await job).outcomes({ ordered: true }))
    values.push(error?.message ?? value)
  return values
}

test.each([
  ['send', 'send', 'send', 'send'],
  ['send', 'tasks#send', 'send', undefined],
  ['send', 'my tasks#send', 'send', undefined],
  ['send', 'q#send', 'send', 'send'],
  ['2fa', 'tasks#2fa', '2fa', undefined],
  ['17', 'Invoice #17', undefined, undefined],
  ['a#b', 'a#b', 'a#b', 'a#b'],
  ['*', 'tasks#send', 'send', undefined],
  ['*', 'q#send', 'send', 'send'],
  ...['Invoice #17', 'Order #A1', 'PR#17', 'C# build', '#general', 'a#b#c', 'user/created', '*'].map(name => [
    '*',
    name,
    name,
    undefined,
  ]),
])(
  'names - the handler %s takes %s as %s in its queue, and as %s in a job',
  (handler, task, inQueue, inJob) => {
    const names = { queue: 'q', handlers: [handler!] }
    expect(['q', undefined].map(queue => handlerNameOf(names, { task: task!, queue }))).toEqual([
      inQueue,
      inJob,
    ])
  },
)

test('names - plain text survives a takeover, and filters match all of it', () =>
  withApplications(async ({ connect }) => {
    const [a, b] = [await connect('a'), await connect('b')]
    const names = ['Invoice #17', 'user/created', 'a#b#c', 'two\nlines\t"ü"']
    await a.work({ 17: String })
    const tasks = await b.queue.addMany(names.map(task => ({ task, input: null })))
    await a.cluster.close()
    await b.work((isChild, { task, spawn }) => (isChild ? task : spawn('child', task, true)))
    expect(await Promise.all(tasks.map(task => task.result()))).toEqual(names)
    const count = task => b.queue.count({ state: 'succeeded', task })
    expect([await count('17'), (await count('Invoice #17')) > 0]).toEqual([0, true])
    for (const name of ['', './tasks.js#send'])
      expect(await refusalOf(b.queue.add(name))).toContain('cannot be the name of a task')
  }))

test('handlers - a name in two queues needs its queue, except in a map of its own worker', () =>
  withApplications(async ({ connect, world, logged }) => {
    const { work, cluster } = await connect('a')
    const flow = (_, { map }) => valuesOf(map('all', 'send', [1, 2]))
    const mails = await work({ send: () => 'mail', flow }, {}, 'mails')
    await work({ send: () => 'sms', flow }, {}, 'sms')
    await work(
      (_, context) => (context.task === 'flow' ? flow(_, context) : `any ${context.task}`),
      {},
      'any',
    )
    for (const [queue, value] of Object.entries({ mails: 'mail', sms: 'sms', any: 'any send' })) {
      expect(await (await cluster.queue(queue).add('flow')).result()).toEqual([value, value])
      expect(await valuesOf(cluster.submit(`${queue}#send`, [1]))).toEqual([value])
      for (const durable of [false, true])
        expect(await cluster.call(`${queue}#send`, 1, { durable })).toBe(value)
    }
    await mails.pause()
    const message = "'send' is ambiguous: write mails#send or sms#send"
    expect(await refusalOf(cluster.call('send', 1))).toContain(message)
    // A task module with this name may still join.
    const waiting = [valuesOf(cluster.submit('send', [1])), cluster.call('send', 1, { durable: true })]
    await world.sleep(3_000)
    expect(logged('tasks wait for a node')[0].reason).toMatch(/mails#send.*sms#send/)
    await mails.close()
    expect(await Promise.all(waiting)).toEqual([['sms'], 'sms'])
  }))

test('handlers - one for all names takes no foreign job or call, and the cluster says what it has', () =>
  withApplications(async ({ connect, world, logged }) => {
    const { work, cluster } = await connect('a')
    await work(String)
    await cluster.submit('resize', [1])
    await world.sleep(3_000)
    expect(logged('tasks wait for a node')).toMatchObject([
      { reason: "no node has the task 'resize'; the nodes have q#*" },
    ])
    expect(await refusalOf(cluster.call('resize'))).toBe(
      "NO_TASK_NODE: no node runs 'resize': the nodes have q#*",
    )
  }))

test('handlers - calls and jobs wait during a pause, and for the successor of a worker', () =>
  withApplications(async ({ connect, world }) => {
    const [a, b] = [await connect('a'), await connect('b')]
    const worker = await a.work({ who: () => 'first', other: String })
    const ask = () => Promise.all([b.cluster.call('who'), valuesOf(b.cluster.submit('who', [1]))])
    expect(await ask()).toEqual(['first', ['first']])
    await worker.pause()
    const paused = ask()
    expect(await refusalOf(b.cluster.call('who', 1, { timeoutMs: 2_000 }))).toContain(
      'are paused, blocked or closing',
    )
    await worker.resume()
    expect(await paused).toEqual(['first', ['first']])
    await worker.close()
    const closed = ask()
    await a.work({ other: String })
    await world.sleep(2_000)
    await a.work({ who: () => 'second' })
    expect(await closed).toEqual(['second', ['second']])
  }))

test('handlers - a job and a call go on when their worker and leader stops', () =>
  withApplications(async ({ connect, world }) => {
    const [a, b] = [await connect('a'), await connect('b')]
    const slow = n => world.sleep(2_000).then(() => n)
    await a.work({ slow })
    const ends = Promise.all([valuesOf(b.cluster.submit('slow', [1, 2, 3, 4])), b.cluster.call('slow', 5)])
    await world.sleep(500)
    await b.work({ slow })
    await a.cluster.close(true)
    expect(await ends).toEqual([[1, 2, 3, 4], 5])
  }))

test('handlers - one slot is enough to wait for a job or a call of the same worker', () =>
  withApplications(async ({ connect }) => {
    const { work, cluster, queue } = await connect('a')
    await work({
      double: n => 2 * n,
      nest: async n => [
        await cluster.call('double', n),
        await cluster.call('double', n, { durable: true }),
        ...(await valuesOf(cluster.submit('double', [n]))),
      ],
    })
    expect(await (await queue.add('nest', 1)).result()).toEqual([2, 2, 2])
    expect(await cluster.call('nest', 2)).toEqual([4, 4, 4])
  }))

test('handlers - events tell the last failure and the cancellation of jobs and calls', () =>
  withApplications(async ({ connect, world }) => {
    const { work, cluster } = await connect('a')
    const worker = await work({
      fail: () => Promise.reject(new Error('no')),
      hang: (_, { signal }) => once(signal, 'abort'),
    })
    const heard: unknown[] = []
    worker.on('failed', ({ isFinal }) => heard.push(isFinal))
    worker.on('interrupted', ({ context }) => heard.push(context.signal.reason.abortCode))
    expect(await valuesOf(cluster.submit('fail', [1], { attempts: 2 }))).toEqual(['no'])
    expect(await refusalOf(cluster.call('fail'))).toMatch(/^CALL_FAILED/)
    const job = await cluster.submit('hang', [1])
    expect(await refusalOf(cluster.call('hang', 1, { timeoutMs: 2_000 }))).toMatch(/^TIMEOUT/)
    await job.cancel()
    await world.sleep(1_000)
    expect(heard).toEqual([false, true, true, 'TASK_CANCELLED', 'TASK_CANCELLED'])
  }))

test('handlers - a call waits for the first application to start all its workers', () =>
  withApplications(async ({ connect, world }) => {
    const [gone, a] = [await connect('gone'), await connect('a')]
    await gone.work(String)
    await gone.cluster.close()
    const answer = a.cluster.call('second', 1)
    for (const name of ['first', 'second']) await world.sleep(3_000).then(() => a.work({ [name]: String }))
    expect(await answer).toBe('1')
  }))
