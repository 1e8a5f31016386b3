import { once } from 'node:events'
import { eventually, leakGuard } from '@conclave/testing'
import { batched, connectCluster } from 'conclave'
import { testCluster, type TestCluster } from 'conclave/testing'
import { afterAll, afterEach, beforeAll, describe, expect, test, vi } from 'vitest'

const tasks = new URL('./support/timed-tasks.ts', import.meta.url)
const HOUR = 3_600_000
const DAY = 24 * HOUR

describe('test cluster', () => {
  let local: TestCluster
  beforeAll(async () => void (local = await testCluster({ tasks })))
  afterAll(() => local.close())

  test('a skip ends the wait of a batch', async () => {
    const queue = local.cluster.queue('batches')
    const seen: number[][] = []
    await using _worker = await queue.work({
      save: batched((rows: number[]) => void seen.push(rows), { waitMs: HOUR }),
    })
    await queue.add('save', 1)
    await local.skip(HOUR / 2)
    await queue.add('save', 2)
    await local.settle()
    expect(seen).toEqual([])
    await local.skip(HOUR / 2)
    expect(seen).toEqual([[1, 2]])
  })

  test('a skip ends the waits of batches that take all slots', async () => {
    const queue = local.cluster.queue('wrapped')
    const save = batched(rows => rows, { waitMs: HOUR })
    await using _worker = await queue.work(
      (n, context) => Promise.all([save(n, context), save(n, context)]),
      { concurrency: 2 },
    )
    await queue.addMany([1, 2, 3, 4, 5].map(input => ({ task: 'save', input })))
    await local.skip(1.5 * HOUR)
    expect(await queue.stats()).toMatchObject({ succeeded: 2 })
    await local.skip(2 * HOUR)
    expect(await queue.stats()).toMatchObject({ succeeded: 5 })
  })

  test('a skip ends the wait of a batch in a task module', async () => {
    await using own = await testCluster({
      tasks: new URL('./support/batched-tasks.mjs', import.meta.url),
      slots: 2,
    })
    const queue = own.cluster.queue('rows')
    await own.skip(DAY)
    const added = await queue.addMany([1, 2, 3].map(input => ({ task: 'count', input })))
    await own.skip(HOUR / 2)
    expect(await queue.stats()).toMatchObject({ succeeded: 0 })
    await own.skipAll()
    expect(await Promise.all(added.map(task => task.result()))).toEqual([2, 2, 1])
  })

  test('a closing node returns a single attempt that waits for a batch of its task module', async () => {
    await using own = await testCluster({ tasks: new URL('./support/batched-tasks.mjs', import.meta.url) })
    const queue = own.cluster.queue('rows')
    const task = await queue.add('count', 1, { attempts: 1 })
    await own.settle()
    await own.nodes[1]!.close()
    await queue.work({ count: () => 'moved' })
    expect(await task.result()).toBe('moved')
  })

  test('the warning of a late start counts the skipped time', async () => {
    const log = vi.fn()
    await using own = await testCluster({ logger: { log } })
    await own.skip(DAY)
    await own.cluster.queue('q').add('timely', 1, { at: own.nowMs + HOUR, expiresInMs: 2 * HOUR })
    await own.cluster.queue('q').add('late', 1, { delayMs: 2 * HOUR, expiresAt: own.nowMs + HOUR })
    const warnings = log.mock.calls.map(([, text]) => text).filter(text => text.includes('its deadline'))
    expect(warnings).toEqual([expect.stringContaining("'late'")])
  })

  test('a close that times out returns the single attempts that wait for a turn', async () => {
    const queue = local.cluster.queue('turns')
    const seen: unknown[] = []
    const worker = await queue.work(
      batched((rows, { signal }) => (seen.push(rows), once(signal, 'abort')), { waitMs: 0 }),
    )
    let started = 0
    worker.on('started', () => started++)
    const running = await queue.add('save', 0, { attempts: 1 })
    await eventually(() => seen.length === 1)
    const waiting = await queue.addMany([1, 2].map(input => ({ task: 'save', input, attempts: 1 })))
    await eventually(() => started === 3)
    await worker.close({ timeoutMs: 1 })
    await using _next = await queue.work(n => n)
    expect(await Promise.all(waiting.map(task => task.result()))).toEqual([1, 2])
    await expect(running.result()).rejects.toThrow('may have had its effect')
    expect(seen).toEqual([[0]])
  })

  test('a skip ends the delays within it, and keeps their outcomes', async () => {
    const queue = local.cluster.queue('delays')
    const [early, late] = await queue.addMany([
      { task: 'echo', input: 'early', delayMs: HOUR },
      { task: 'echo', input: 'late', at: local.nowMs + 2 * DAY },
    ])
    const startMs = local.nowMs
    await local.skip(DAY)
    expect(await queue.stats()).toMatchObject({ succeeded: 1, delayed: 1 })
    expect(await early!.result()).toBe('early')
    expect(Math.round(((await early!.info()).endedAtMs! - startMs) / HOUR)).toBe(1)
    expect(Math.round((local.nowMs - startMs) / HOUR)).toBe(24)
    await local.skip(DAY)
    expect(await late!.info()).toMatchObject({ state: 'succeeded' })
  })

  test('a skip includes the backoffs that begin on the way, up to its last moment', async () => {
    const backoff = { delayMs: DAY, maxDelayMs: DAY }
    const task = await local.cluster.queue('backoffs').add('flaky', 4, { attempts: 4, backoff })
    await local.settle()
    expect(await task.info()).toMatchObject({ state: 'delayed', attempts: 1 })
    await local.skip(3 * DAY)
    expect(await task.info()).toMatchObject({ state: 'succeeded', result: 4 })
  })

  test('a flow passes its child, the timeout of its event and its sleep in one skip', async () => {
    const task = await local.cluster.queue('flows').add('flow')
    await local.skip(4 * DAY)
    const { result, addedAtMs, steps } = await task.info()
    expect(result).toEqual(['one', 2, 'EventTimeoutError'])
    expect(steps.map(({ endedAtMs }) => Math.round((endedAtMs! - addedAtMs) / DAY))).toEqual([0, 1, 3, 4])
  })

  test('a skip waits for the job of a map, and skipAll names a job that no node can run', async () => {
    const queue = local.cluster.queue('maps')
    const task = await queue.add('mapThenSleep', 'echo')
    await local.skip(DAY)
    expect(await task.info()).toMatchObject({ state: 'succeeded', result: 300 })
    const stalled = await queue.add('mapThenSleep', 'unknown')
    await expect(local.skipAll()).rejects.toThrow("skipAll cannot finish: no node has the task 'unknown'")
    await stalled.cancel()
  })

  test('a rate limit admits its tasks period by period, also from another connection', async () => {
    await using other = await connectCluster({ connect: local.connect })
    const queue = other.queue('rate')
    await queue.configure({ rateLimit: { max: 2, durationMs: DAY } })
    await queue.addMany(Array.from({ length: 9 }, (_, input) => ({ task: 'echo', input })))
    await local.skip(2 * DAY)
    expect(await queue.stats()).toMatchObject({ succeeded: 6, waiting: 3 })
    await local.skipAll()
    expect(await queue.stats()).toMatchObject({ succeeded: 9 })
  })

  test('skipAll leaves dead letters and paused queues, and a long skip expires dead letters', async () => {
    const [queue, paused] = [local.cluster.queue('dead'), local.cluster.queue('paused')]
    await paused.pause()
    await paused.add('echo')
    await queue.add('flaky', 9, { backoff: { delayMs: HOUR } })
    await local.skipAll()
    expect([await queue.stats(), await paused.stats()]).toMatchObject([{ dead: 1 }, { waiting: 1 }])
    await local.skip(14 * DAY)
    expect(await queue.stats()).toMatchObject({ dead: 0 })
  })

  test('a wait names the task that does not end, or that no node has', async () => {
    const queue = local.cluster.queue('stuck')
    const hanging = await queue.add('hang')
    await expect(local.settle({ timeoutMs: 20 })).rejects.toThrow("the task 'hang' in the queue 'stuck'")
    await hanging.cancel()
    const unknown = await queue.add('ecco')
    await expect(local.skipAll()).rejects.toThrow("skipAll cannot finish: no node has the task 'ecco'")
    await unknown.cancel()
  })

  test.each([-1, Number.NaN, Infinity, '1d'])('skip refuses %s', async ms => {
    await expect(local.skip(ms as number)).rejects.toMatchObject({ code: 'USAGE' })
  })
})

test.each(['delegate', 'mapThenSleep'])(
  'steps - %s gives up work that no node knows after a day',
  async name => {
    await using local = await testCluster({ tasks })
    const queue = local.cluster.queue('flows')
    const parent = await queue.add(name, 'ecco')
    await expect(local.skipAll()).rejects.toThrow("no node has the task 'ecco'")
    const plain = await queue.add('ecco')
    await local.skip(12 * HOUR)
    await local.skip(11 * HOUR)
    expect(await parent.info()).toMatchObject({ state: 'parked' })

    await local.skip(2 * HOUR)
    await expect(parent.result()).rejects.toMatchObject({
      error: {
        code: 'TASK_STALLED',
        message: expect.stringContaining("a day, because no node has the task 'ecco'"),
      },
    })
    expect(await plain.info()).toMatchObject({ state: 'waiting' })

    await parent.retry()
    await expect(local.skipAll()).rejects.toThrow("no node has the task 'ecco'")
    await local.skip(HOUR)
    await local.skip(HOUR)
    expect(await parent.info()).toMatchObject({ state: 'parked' })
  },
)

afterEach(() => void vi.useRealTimers())

test('test cluster - works beside fake timers, keeps its time under a new leader, and leaves nothing open', async () => {
  const assertClean = leakGuard()
  vi.useFakeTimers({ now: Date.UTC(2001, 0, 1) })
  const local = await testCluster({ tasks, workers: 2 })
  const queue = local.cluster.queue('faked')
  const task = await queue.add('echo', 1, { at: Date.now() + 2 * DAY })
  vi.advanceTimersByTime(7 * DAY)
  await local.skip(DAY)
  await local.nodes[0]!.close()
  expect(await task.info()).toMatchObject({ state: 'delayed' })
  await local.skip(DAY)
  expect(await task.info()).toMatchObject({ state: 'succeeded' })
  expect(new Date(local.nowMs).toISOString()).toMatch(/^2001-01-03T00/)
  const hanging = await queue.add('hang')
  const settled = expect(local.settle()).rejects.toMatchObject({ code: 'CLOSED' })
  await hanging.info()
  await local.close()
  await settled
  vi.useRealTimers()
  await assertClean()
})

test('test cluster - a start that fails leaves nothing open', async () => {
  const assertClean = leakGuard()
  const missing = new URL('./support/none.js', import.meta.url)
  await expect(testCluster({ tasks: missing })).rejects.toMatchObject({ code: 'TASK_MODULE' })
  await expect(testCluster({ workers: 0 })).rejects.toThrow('workers is 0')
  await assertClean()
})

test('test cluster - handlers see the mocks and fake timers of the test, and their waits are skipped', async () => {
  await using local = await testCluster()
  vi.useFakeTimers()
  try {
    const send = vi.fn((to: string) => `sent to ${to}`)
    const queue = local.cluster.queue('reminders')
    const task = await queue.add('remind', 'ada')
    await local.settle()
    await queue.work({
      async remind(to: string, { sleep, step }) {
        await sleep('wait', DAY)
        return step('send', () => send(to))
      },
      hang: (_, { signal }) => new Promise(resolve => signal.addEventListener('abort', resolve)),
    })
    await local.settle()
    expect((await task.info()).state).toBe('parked')
    expect(send).not.toHaveBeenCalled()
    await local.skip(DAY)
    expect(await task.result()).toBe('sent to ada')
    expect(send).toHaveBeenCalledOnce()
    await queue.add('hang')
  } finally {
    vi.useRealTimers()
  }
})
