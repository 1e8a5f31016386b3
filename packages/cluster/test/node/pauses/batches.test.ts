// @module-tag ci

import { sleep } from '@conclave/core'
import { expect, test } from 'vitest'
import { UnrecoverableError } from '../../../src/base/tasks/unrecoverable-error.ts'
import { batched } from '../../../src/node/handlers/batched.ts'
import { withHub } from '../../support/pauses/hub/hub-world.ts'

const story = tell => withHub(async world => tell({ world, queue: (await world.connect('app')).queue() }))
const rows = (count: number, options = {}) =>
  Array.from({ length: count }, (_, input) => ({ task: 'save', input, ...options }))
const endsOf = tasks =>
  Promise.all(
    tasks.map(task =>
      task.result().then(
        () => 'done',
        ({ error }) => error.name,
      ),
    ),
  )

test.for([1, 2])('batches - grow under a slow sink, and only %i run at once', concurrency =>
  story(async ({ world, queue }) => {
    let [running, most, calls] = [0, 0, 0]
    const save = async () => {
      most = Math.max(most, ++running)
      calls++
      await world.sleep(300)
      running--
    }
    await queue.work(batched(save), { concurrency })
    const tasks = []
    for (let n = 0; n < 30; n++, await world.sleep(66)) tasks.push(await queue.add('save', n))
    await endsOf(tasks)
    expect(most).toBe(concurrency)
    expect(calls).toBeLessThanOrEqual(8 * concurrency)
  }),
)

test('batches - become full again after a small batch', () =>
  story(async ({ world, queue }) => {
    const sizes = []
    await queue.work(batched(inputs => (sizes.push(inputs.length), world.sleep(500)), { size: 10 }))
    await queue.add('save', 0)
    await world.sleep(100)
    await endsOf(await queue.addMany(rows(30)))
    expect(sizes).toEqual([1, 10, 10, 10])
  }))

test.for([
  ['uses no timeout', 500, { timeoutMs: 1_000 }, 'done'],
  ['leaves the timeout in force', 60_000, { timeoutMs: 1_000 }, 'TaskTimeoutError'],
  ['ends at the deadline under an explicit concurrency', 0, { expiresInMs: 2_000 }, 'TaskExpiredError', 1],
  ['ends before the deadline by default', 0, { expiresInMs: 2_000 }, 'done'],
])('batches - the wait for a turn %s', ([, runMs, options, end, concurrency]) =>
  story(async ({ world, queue }) => {
    const [seen, started] = [[], []]
    const worker = await queue.work(
      batched(([ms]) => (seen.push(ms), world.sleep(ms))),
      { concurrency },
    )
    worker.on('started', ({ input }) => started.push(input))
    await queue.add('save', 5_000)
    await world.sleep(100)
    expect(await endsOf([await queue.add('save', runMs, { ...options, attempts: 1 })])).toEqual([end])
    // An aborted batch that goes on has no turn.
    expect(await endsOf([await queue.add('save', 1, { expiresInMs: 10_000 })])).toEqual(['done'])
    expect(started).toEqual([5_000, runMs, 1])
    expect(seen).toEqual(end === 'TaskExpiredError' ? [5_000, 1] : started)
  }),
)

test.for([
  [undefined, ['done', 'done', 'done', 'done']],
  [1, ['done', 'TaskExpiredError', 'TaskExpiredError', 'TaskExpiredError']],
])('batches - of 3 s with concurrency %s end tasks that arrive 250 ms apart as %j', ([concurrency, ends]) =>
  story(async ({ world, queue }) => {
    await queue.work(
      batched(() => world.sleep(3_000)),
      { concurrency },
    )
    const tasks = []
    for (let n = 0; n < 4; n++, await world.sleep(250))
      tasks.push(await queue.add('save', n, { expiresInMs: 1_000 }))
    expect(await endsOf(tasks)).toEqual(ends)
  }),
)

test('batches - one bad row fails alone', () =>
  story(async ({ queue }) => {
    const tasks = await queue.addMany(rows(20))
    await queue.work(batched(inputs => (inputs.includes(7) ? new RangeError('bad') : undefined)))
    expect(await endsOf(tasks)).toEqual(tasks.map((_, n) => (n === 7 ? 'RangeError' : 'done')))
  }))

test('batches - the abort of a keyed task costs its neighbours no attempt', () =>
  story(async ({ world, queue }) => {
    const tasks = await queue.addMany([
      ...rows(1, { orderKey: 'k' }),
      ...rows(2),
      ...rows(2, { attempts: 1 }),
    ])
    const save = (_, batch) =>
      sleep(world.clock, 20_000, batch.signal).then(() => batch.tasks.map(each => each.attempt))
    await queue.work(batched(save, { size: 5, waitMs: 1_000 }))
    await world.sleep(2_000)
    world.hub.crash()
    await world.sleep(16_000)
    await world.hub.start()
    expect(await Promise.all(tasks.map(task => task.result()))).toEqual([1, 1, 1, 1, 1])
  }))

test('batches - do not start without a lease', () =>
  story(async ({ world, queue }) => {
    let calls = 0
    await queue.work(batched(() => void calls++, { waitMs: 20_000 }))
    const tasks = await queue.addMany(rows(2))
    await world.sleep(1_000)
    world.hub.crash()
    await world.sleep(25_000)
    expect(calls).toBe(0)
    await world.hub.start()
    expect([await endsOf(tasks), calls]).toEqual([['done', 'done'], 1])
  }))

test('batches - can wait for a task of the next batch', () =>
  story(async ({ queue }) => {
    await queue.work(
      batched(async ([n]) => [n === 0 ? 'inner' : await (await queue.add('save', 0)).result()]),
    )
    expect(await (await queue.add('save', 1)).result()).toBe('inner')
  }))

test.for([
  ['returns a single attempt that has only waited', save => save, 'done'],
  [
    'never repeats the single attempt of a wrapping handler',
    save => (n, context) => save(n, context),
    'WorkerLostError',
  ],
])('batches - a forced close %s', ([, wrap, end]) =>
  story(async ({ world, queue }) => {
    const worker = await queue.work(wrap(batched(() => new Error('started'), { waitMs: 60_000 })))
    const failed = []
    worker.on('failed', ({ error }) => failed.push(error.name))
    const tasks = await queue.addMany(rows(1, { attempts: 1 }))
    await world.sleep(1_000)
    await worker.close({ timeoutMs: 0 })
    await queue.work(() => {})
    expect([await endsOf(tasks), failed]).toEqual([[end], end === 'done' ? [] : [end]])
  }),
)

test.for([
  [900, 'done', 1],
  [1_100, 'TaskExpiredError', 0],
])('batches - keep the deadline behind a middleware of %i ms', ([ms, end, count]) =>
  story(async ({ world, queue }) => {
    let calls = 0
    const middleware = async (_input, _context, next) => (await world.sleep(ms), next())
    await queue.work(
      batched(() => void calls++, { waitMs: 5_000 }),
      { middleware },
    )
    expect([await endsOf(await queue.addMany(rows(1, { expiresInMs: 1_000 }))), calls]).toEqual([
      [end],
      count,
    ])
  }),
)

/** Fails each batch that has the row 1. */
function picky(error: Error) {
  const sizes = []
  const save = batched(inputs => {
    sizes.push(inputs.length)
    if (inputs.includes(1)) throw error
  })
  return { save, sizes }
}

test.for([
  ['a single attempt', new RangeError('bad'), 1],
  ['an unrecoverable error', new UnrecoverableError('bad'), 3],
])('batches - with %s, tasks run once, and alone after retryDead', ([, error, attempts]) =>
  story(async ({ queue }) => {
    const { save, sizes } = picky(error)
    await queue.addMany(rows(3, { attempts }))
    await queue.work(save)
    await queue.drained()
    expect(sizes).toEqual([3])
    await queue.retryDead()
    await queue.drained()
    expect(sizes).toEqual([3, 1, 1, 1])
    expect(await queue.stats()).toMatchObject({ succeeded: 2, dead: 1 })
  }),
)

test("batches - one bad row fails alone with a step's own attempts", () =>
  story(async ({ queue }) => {
    const { save, sizes } = picky(new RangeError('bad'))
    const tasks = await queue.addMany(rows(3))
    const flow = (n, context) => context.step('save', () => save(n, context), { attempts: 2 })
    await queue.work(flow, { concurrency: 3 })
    expect(await endsOf(tasks)).toEqual(['done', 'RangeError', 'done'])
    expect(sizes).toEqual([3, 1, 1, 1])
  }))

test('batches - do not repeat the work after a list of the wrong length', () =>
  story(async ({ queue }) => {
    const tasks = await queue.addMany(rows(2))
    await queue.work(batched(() => ['one']))
    expect(await endsOf(tasks)).toEqual(['UnrecoverableError', 'UnrecoverableError'])
  }))
