import { RetryLaterError, type HandlerContext } from 'conclave'
import { type RetryLaterOptions } from 'conclave/cluster'
import { testCluster, type TestCluster } from 'conclave/testing'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { TaskCluster } from '../support/task-cluster.ts'

const HOUR = 3_600_000

/** Adds five tasks. The first asks once to wait for an hour. Returns the inputs of the attempts in their order. */
async function limited(local: TestCluster, name: string, scope: RetryLaterOptions['scope']) {
  const runs: string[] = []
  const queue = local.cluster.queue(name, { defaults: { attempts: 2 } })
  const tasks = await queue.addMany(
    ['a1', 'a2', 'b1', 'a3', 'b2'].map(input => ({ task: 'call', input, key: input[0] })),
  )
  await queue.work((input: string, { attempt }: HandlerContext) => {
    if (runs.push(input) === 1) throw new RetryLaterError({ delayMs: HOUR, scope })
    return attempt
  })
  await local.settle()
  return { runs, queue, tasks }
}

describe('retry later', () => {
  let local: TestCluster
  beforeAll(async () => void (local = await testCluster()))
  afterAll(() => local.close())

  test.each([
    [undefined, ['a1', 'a2', 'a3', 'a4', 'b1', 'b2']],
    ['key', ['a1', 'b1', 'b2']],
    ['queue', ['a1']],
  ] as const)(
    'the scope %s holds back its tasks for the delay, and costs no attempt',
    async (scope, early) => {
      const { runs, queue, tasks } = await limited(local, `scope ${scope}`, scope)
      tasks.push(await queue.add('call', 'a4', { key: 'a' }))
      await local.skip(0.9 * HOUR)
      expect(runs.toSorted()).toEqual(early)
      await local.skip(0.1 * HOUR)
      expect(await Promise.all(tasks.map(task => task.result()))).toEqual([1, 1, 1, 1, 1, 1])
    },
  )

  test('a step that asks to wait runs again, and the task does not catch its error', async () => {
    const runs: string[] = []
    const queue = local.cluster.queue('steps')
    const worker = await queue.work(async (_, { step }) => {
      await step('first', () => runs.push('first'))
      const call = () => {
        if (runs.push('call') < 5) throw new RetryLaterError({ delayMs: HOUR })
      }
      await step('call', call, { attempts: 2 }).catch(() => runs.push('undo'))
    })
    const ends: string[] = []
    worker.on('interrupted', ({ reason }) => ends.push(reason))
    worker.on('failed', () => ends.push('failed'))
    const task = await queue.add('flow', null, { attempts: 1 })
    await local.skip(3 * HOUR)
    await task.result()
    expect(runs).toEqual(['first', 'call', 'call', 'call', 'call'])
    expect(ends).toEqual(['postponed', 'postponed', 'postponed'])
  })
})

test('retry later - a key and a queue stay held across a takeover', async () => {
  await using local = await testCluster()
  const [key, queue] = [await limited(local, 'key', 'key'), await limited(local, 'queue', 'queue')]
  await local.nodes[0]!.close()
  await local.skip(0.9 * HOUR)
  expect([key.runs.length, queue.runs.length]).toEqual([3, 1])
  await local.skip(0.1 * HOUR)
  expect([key.runs.length, queue.runs.length]).toEqual([6, 6])
})

test('retry later - a thread begins no further task of its chunk, and a job counts the error as a failure', async () => {
  await using scene = await TaskCluster.start()
  const tasks = scene.write(
    'limited.mjs',
    `import { RetryLaterError } from '${new URL('../../../packages/cluster/dist/bundle.js', import.meta.url).href}'
     let runs = 0
     export const count = () => runs
     export function call(isLimited) {
       runs++
       if (isLimited) throw new RetryLaterError({ delayMs: ${HOUR}, scope: 'queue' })
     }`,
  )
  await scene.join({ tasks, workWhileLeading: true })
  const queue = scene.cluster.queue('api')
  const added = await queue.addMany(
    Array.from({ length: 300 }, (_, i) => ({ task: 'call', input: i === 200 })),
  )
  await added[199]!.result()
  expect(await (await scene.cluster.queue('other').add('count')).result()).toBe(201)
  expect(await scene.run('call', [true])).toMatchObject([{ error: { name: 'RetryLaterError' } }])
})

test.each([
  [{ delayMs: -Infinity }, 'delayMs is -Infinity; it must be a number of milliseconds from 0 to a year'],
  [{ delayMs: Number.NaN }, 'delayMs is NaN'],
  [{ delayMs: 366 * 24 * HOUR + 1 }, 'from 0 to a year'],
  [{ delay: 5 }, "use 'delayMs'"],
  [{ delayMs: 0, scope: 'all' }, "scope is all; it must be 'task', 'key' or 'queue'"],
])('retry later - the error refuses %o', (options, message) => {
  expect(() => new RetryLaterError(options as RetryLaterOptions)).toThrow(message)
})

test('RetryLaterError - a delay that has passed means now', () => {
  expect(new RetryLaterError({ delayMs: -1 }).delayMs).toBe(0)
})
