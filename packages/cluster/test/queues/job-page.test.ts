// @module-tag ci

// What an application needs for its own page of jobs.

import { deferred, sleep } from '@conclave/core'
import { expect, test } from 'vitest'
import { DAY_MS, refusalOf, withApplications } from '../support/applications.ts'

const fail = () => Promise.reject(new Error('no'))

async function until<Event extends { type: string }>(type: string, events: AsyncIterable<Event>) {
  const seen: Event[] = []
  for await (const event of events) if (seen.push(event) && event.type === type) break
  return seen
}

test('job page - a task shows its options, its start and its progress, also after its end and a takeover', () =>
  withApplications(async ({ world, connect }) => {
    const [first, { queue, work }] = [await connect('a'), await connect('b')]
    const [begun, end] = [deferred<number>(), deferred()]
    await first.work({
      slow: () => sleep(world.clock, 700),
      async tell(_, { progress }) {
        for (let done = 1; done <= 50; done++) progress({ done })
        begun.resolve(world.clock.wallMs())
        await end.promise
        progress('all')
      },
    })
    const options = { attempts: 5, priority: 2, timeoutMs: 60_000, backoff: { delayMs: 9, jitter: false } }
    const task = await queue.add('tell', 1, { ...options, delayMs: 3_000 })
    expect((await task.info()).startedAtMs).toBeUndefined()
    const startedAtMs = expect.closeTo(await begun.promise, -2.5)
    await sleep(world.clock, 1_000)
    const running = { state: 'running', options, startedAtMs, progress: { done: 50 } }
    expect([await task.info(), ...(await queue.list()).tasks]).toMatchObject([running, running])
    end.resolve()
    await task.result()
    await (await queue.add('slow')).result()
    const { tasks } = await queue.list({ state: 'succeeded' })
    expect(tasks).toMatchObject([
      { options, progress: 'all' },
      { options: { attempts: 3 }, startedAtMs: expect.any(Number) },
    ])
    await first.cluster.close()
    await work({ fail })
    const runOf = ({ options: own, progress, startedAtMs: from, endedAtMs }) => [
      own,
      progress,
      endedAtMs - from,
    ]
    expect((await queue.list({ state: 'succeeded' })).tasks.map(runOf)).toEqual(tasks.map(runOf))
  }))

test('job page - a new leader learns the progress of a running task', () =>
  withApplications(async ({ world, connect }) => {
    const [first, { queue, work }] = [await connect('a'), await connect('b')]
    await first.work({ fail })
    await work({ tell: (_, { progress }) => (progress(7), sleep(world.clock, 10_000)) })
    const task = await queue.add('tell')
    await sleep(world.clock, 1_000)
    await first.cluster.close()
    await sleep(world.clock, 3_000)
    expect(await task.info()).toMatchObject({ state: 'running', progress: 7 })
  }))

test('job page - events have the own id, and only on request the result and the progress', () =>
  withApplications(async ({ connect }) => {
    const { queue, work } = await connect('a')
    await work({ tell: (_, { progress }) => ([1, 2, 3].forEach(each => progress(each)), 'done') })
    const loops = [queue.events(), queue.events({ results: true, progress: true })]
    await queue.add('tell', 1, { id: 'mine' })
    const [plain, full] = await Promise.all(loops.map(events => until('succeeded', events)))
    expect(plain).toMatchObject(['added', 'started', 'succeeded'].map(type => ({ type, ownId: 'mine' })))
    expect(plain.at(-1)).not.toHaveProperty('result')
    expect(full.slice(0, 2)).toEqual(plain.slice(0, 2))
    expect(full.slice(-2)).toMatchObject([
      { type: 'progress', ownId: 'mine', progress: 3 },
      { result: 'done' },
    ])
  }))

test('job page - one list spans states and queues, in pages and in both orders', () =>
  withApplications(async ({ world, connect }) => {
    const { cluster, work } = await connect('a')
    expect([await cluster.queues.tasks(), await cluster.queues.exist()]).toEqual([{ tasks: [] }, false])
    const wanted: number[] = []
    for (const name of 'qrs') await work({ echo: () => 1, fail }, {}, name)
    const inputs = new Map<string, number>()
    for (let at = 0; at < 12; at++) {
      const options = { attempts: 1, delayMs: at % 4 === 1 ? DAY_MS : 0 }
      inputs.set((await cluster.queue('qrs'[at % 3]).add(at % 4 === 0 ? 'fail' : 'echo', at, options)).id, at)
      if (at % 3 !== 2 && at % 4 !== 0) wanted.push(at)
      await sleep(world.clock, 300)
    }
    const filter = { queues: ['q', 'r'], state: ['delayed', 'succeeded'] } as const
    expect(await cluster.queues.count(filter)).toBe(wanted.length)
    expect(await cluster.queues.count({ state: 'dead' })).toBe(3)
    for (const order of ['oldest', 'newest'] as const)
      for (const limit of [1, 4]) {
        const pages = [await cluster.queues.tasks({ ...filter, order, limit })]
        for (let after; (after = pages.at(-1)!.next);)
          pages.push(await cluster.queues.tasks({ ...filter, order, limit, after }))
        const found = pages.flatMap(({ tasks }) => tasks.map(({ id }) => inputs.get(id)))
        expect(found).toEqual(order === 'oldest' ? wanted : wanted.toReversed())
      }
    for (const wrong of [{ state: [] }, { state: ['done'] }, { queues: 'q' }, { ...filter, after: '7' }])
      await expect(cluster.queues.tasks(wrong)).rejects.toMatchObject({ name: 'UsageError' })
  }))

test('job page - each id of a task works in the queue and in the cluster', () =>
  withApplications(async ({ connect }) => {
    const { cluster, queue, work } = await connect('a')
    await work({ echo: input => input })
    const { id } = await queue.add('echo', 1, { id: 'mine', delayMs: DAY_MS })
    const handles = [id, queue.task('mine').id, queue.task(id).id].flatMap(each => [
      queue.task(each),
      cluster.task(each),
    ])
    for (const handle of handles) expect(await cluster.task(handle.id).info()).toMatchObject({ id })
    expect(await queue.task('q/mine').runNow()).toBe(true)
    for (const handle of handles) expect(await handle.result()).toBe(1)
  }))

test('job page - a filter can spare own ids, takes a day, and tells about an impossible state', () =>
  withApplications(async ({ world, connect }) => {
    const { queue, work } = await connect('a')
    await work({ fail })
    for (const options of [{ key: '42' }, { orderKey: '42' }, { id: '42' }])
      await queue.add('fail', 1, { ...options, delayMs: DAY_MS })
    const day = (ahead: number) => new Date(world.clock.wallMs() + ahead * DAY_MS).toISOString().slice(0, 10)
    expect(await queue.count({ key: '42', since: day(0), until: day(1) })).toBe(3)
    expect(await queue.count({ since: day(1) })).toBe(0)
    expect(await refusalOf(queue.count({ since: '2030-02-30' }))).toContain('since is 2030-02-30')
    expect(await queue.cancelAll({ key: '42', matchOwnIds: false })).toBe(2)
    expect((await queue.list()).tasks).toMatchObject([{ ownId: '42' }])
    const text = 'discardAll cannot apply to succeeded tasks'
    expect(await refusalOf(queue.discardAll({ state: ['dead', 'succeeded'] }))).toContain(text)
    expect(await refusalOf(queue.discardAll({ state: 'succeeded' }))).toContain(text)
  }))

test('job page - a backoff is exact only for the tasks that ask for it', () =>
  withApplications(async ({ connect }) => {
    const { queue, work } = await connect('a')
    await work({ fail })
    const failures = queue.failures()
    for (const jitter of [undefined, false, true]) {
      await queue.add('fail', 1, { backoff: { delayMs: DAY_MS, jitter } })
      const { atMs, retryAtMs } = (await failures.next()).value
      expect(Math.abs(retryAtMs - atMs - DAY_MS) < 5).toBe(jitter === false)
    }
    await failures.return()
  }))

test('job page - a paused schedule runs by hand, with its options', () =>
  withApplications(async ({ connect }) => {
    const { cluster, work } = await connect('a')
    const { schedules } = cluster
    await work({ echo: input => input })
    const backoff = { delayMs: 5, jitter: false }
    await cluster.schedule('nightly', '0 3 * * *', 'echo', 7, { queue: 'q', key: 'k', backoff })
    await schedules.pause('nightly')
    const before = await schedules.list()
    const task = cluster.task((await schedules.runNow('nightly')).taskId)
    expect(await task.result()).toBe(7)
    expect(await task.info()).toMatchObject({ key: 'k', options: { backoff } })
    expect(await schedules.list()).toEqual(before)
    await expect(schedules.runNow('other')).rejects.toMatchObject({ name: 'ScheduleNotFoundError' })
  }))
