import { AsyncLocalStorage } from 'node:async_hooks'
import { deferred, UsageError } from '@conclave/core'
import { VirtualClock } from '@conclave/testing'
import { expect, test } from 'vitest'
import { batched } from '../../src/node/handlers/batched.ts'
import { Batcher } from '../../src/node/handlers/batcher.ts'
import { HandlerTable } from '../../src/node/handlers/handler-table.ts'
import { TaskAbortedError } from '../../src/base/tasks/task-abort.ts'

const storage = new AsyncLocalStorage()

/** Batches of three. */
function scene() {
  const clock = new VirtualClock()
  const batches = []
  const run = (inputs, batch) => {
    const end = deferred()
    batches.push({ inputs, ...batch, ...end, stored: storage.getStore() })
    return end.promise
  }
  const batcher = new Batcher({ run, size: 3, waitMs: 50 }, clock)
  const [controllers, ends] = [{}, {}]
  const add = (names: string) => {
    for (const name of names) {
      const { signal } = (controllers[name] = new AbortController())
      storage
        .run(name, () => batcher.add(name, { signal, taskId: name, sleep() {} }))
        .then(
          value => (ends[name] = value ?? 'done'),
          error => (ends[name] = error.abortCode ?? `${error.name}: ${error.message}`),
        )
    }
  }
  const after = async (ms: number) => {
    await clock.advance(0)
    await clock.advance(ms)
    return batches.map(({ inputs }) => inputs.join(''))
  }
  const abort = (name, reason) => controllers[name].abort(new TaskAbortedError(reason))
  return { batcher, batches, ends, add, after, abort }
}

test('batches - begin when they are full, or after their wait', async () => {
  const { add, after } = scene()
  add('ab')
  expect(await after(49)).toEqual([])
  expect(await after(1)).toEqual(['ab'])
  add('cdef')
  expect(await after(49)).toEqual(['ab', 'cde'])
  add('g')
  expect(await after(1)).toEqual(['ab', 'cde', 'fg'])
})

test('batches - see neither the steps nor the scope of a task', async () => {
  const { batches, add, after } = scene()
  add('abc')
  await after(0)
  expect(batches[0].stored).toBe(undefined)
  expect(batches[0].tasks.map(({ taskId, sleep }) => [taskId, sleep])).toEqual(
    ['a', 'b', 'c'].map(id => [id, undefined]),
  )
})

const WRONG = expect.stringContaining('UnrecoverableError: a batch of 3 has returned a list of 2')
test.for([
  [batch => batch.resolve([1, new Error('no'), 3]), [1, 'Error: no', 3]],
  [batch => batch.resolve({ rowCount: 3 }), ['done', 'done', 'done']],
  [batch => batch.reject(new Error('down')), Array(3).fill('Error: down')],
  [batch => batch.resolve(new Error('down')), Array(3).fill('Error: down')],
  [
    batch => batch.resolve([1, new Error('no'), Promise.reject(new Error('never'))].map(async item => item)),
    [1, 'Error: no', 'Error: never'],
  ],
  [batch => batch.resolve([1, 2]), [WRONG, WRONG, WRONG]],
])('batches - give each task its own end, case %#', async ([end, [a, b, c]]) => {
  const { batches, ends, add, after } = scene()
  add('abc')
  await after(0)
  end(batches[0])
  await after(0)
  expect(ends).toEqual({ a, b, c })
})

test('batches - a cancelled task leaves before the start, and aborts no neighbour after it', async () => {
  const { batches, ends, add, after, abort } = scene()
  add('ab')
  abort('a', 'unneeded')
  add('c')
  expect([await after(50), ends]).toEqual([['bc'], { a: 'TASK_CANCELLED' }])
  abort('b', 'unneeded')
  expect(batches[0].signal.aborted).toBe(false)
  abort('c', 'unneeded')
  expect(batches[0].signal.aborted).toBe(true)
  add('def')
  await after(0)
  abort('e', 'cutOff')
  expect(batches[1].signal.reason.abortCode).toBe('WORKER_CUT_OFF')
})

test('batches - do not wait during a stop', async () => {
  const { batcher, add, after } = scene()
  add('a')
  batcher.hurry()
  expect(await after(0)).toEqual(['a'])
})

test('batched - refuses wrong options, and plain handlers beside it', () => {
  expect(batched(() => {}, { size: 10_000, waitMs: 0 })).toBeTypeOf('function')
  for (const options of [{ size: 10_001 }, { size: 0 }, { waitMs: -1 }, { max: 3 }])
    expect(() => batched(() => {}, options)).toThrow(UsageError)
  expect(() => batched({ size: 3 })).toThrow(UsageError)
  expect(() => new HandlerTable('q', { save: batched(() => {}), send() {} })).toThrow(
    "'save' takes batches, so it needs a worker of its own",
  )
})
