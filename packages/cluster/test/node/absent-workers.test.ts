// @module-tag ci

import { describe, expect, test } from 'vitest'
import { withApplications, type Applications } from '../support/applications.ts'

/** Two candidates that do not serve the queue, and the worker `w`. Each task takes as long as its input says. */
async function start({ connect, world }: Applications, options = {}) {
  const told: string[] = []
  const addWorker = async (host: string, concurrency: number) => {
    const handler = async (runMs: number, { task, signal, attempt }) => {
      told.push(`${task} begins on ${host}`)
      signal.addEventListener('abort', () => told.push(`${task} aborts on ${host}`))
      await world.sleep(host === 'w' ? runMs : 0)
      return `${host} ${attempt}`
    }
    await (await connect(host, options)).work(handler, { concurrency })
  }
  const [leader, next] = [await connect('a', options), await connect('b', options)]
  for (const each of [leader, next]) await each.work(String, {}, 'other')
  await addWorker('w', 3)
  return {
    told,
    world,
    queue: next.queue,
    replaceLeader: () => leader.cluster.close(),
    /** Call this when `w` has its tasks. */
    addRival: () => world.sleep(500).then(() => addWorker('rival', 5)),
    /** Nobody reaches the port of this host until the result is called. */
    block(host: string) {
      const accept = world.network.accepting({ host, port: 1 })!
      world.network.stop(host)
      return () => world.network.serve(host, accept)
    },
  }
}

const story =
  (tell: (scene: Awaited<ReturnType<typeof start>>) => Promise<void>, options = {}) =>
  () =>
    withApplications(async applications => tell(await start(applications, options)))
const resultsOf = tasks => Promise.all(tasks.map(task => task.result()))
const threeKinds = (input: number) => [
  { task: 'once', input, attempts: 1 },
  { task: 'first', input, orderKey: 'k' },
  { task: 'plain', input },
]

describe('a worker without a link', () => {
  test(
    'keeps its exclusive tasks and their keys, while other tasks go on',
    story(async ({ queue, world, told, block, addRival }) => {
      const tasks = await queue.addMany(threeKinds(20_000))
      const second = await queue.add('second', 0, { orderKey: 'k' })
      await addRival()
      told.length = 0
      const heal = block('w')
      await world.sleep(30_000)
      await (await queue.add('new', 0)).result()
      expect(told).toEqual(['plain begins on rival', 'new begins on rival'])
      heal()
      expect(await resultsOf(tasks)).toEqual(['w 1', 'w 1', 'rival 2'])
      await second.result()
    }),
  )

  test(
    'keeps all tasks that no other worker can run',
    story(async ({ queue, world, block }) => {
      const tasks = await queue.addMany(threeKinds(20_000))
      await world.sleep(500)
      await world.sleep(10_000).then(block('w'))
      expect(await resultsOf(tasks)).toEqual(['w 1', 'w 1', 'w 1'])
    }),
  )

  test(
    'keeps all tasks when it returns late after an outage of the server and a takeover',
    story(
      async ({ queue, world, told, block, addRival, replaceLeader }) => {
        const tasks = await queue.addMany(threeKinds(30_000))
        await addRival()
        told.length = 0
        const closed = replaceLeader()
        const heal = block('w')
        await closed
        await world.sleep(15_000).then(block('zk'))
        const second = await queue.add('second', 0, { orderKey: 'k' })
        await (await queue.add('plain', 0)).result()
        await world.sleep(20_000)
        expect(told).toEqual(['plain begins on rival'])
        heal()
        expect(await resultsOf(tasks)).toEqual(['w 1', 'w 1', 'w 1'])
        await second.result()
      },
      { sessionTimeoutMs: 40_000 },
    ),
  )

  test(
    'holds up only the front of a backlog under a new leader',
    story(async ({ queue, world, block, addRival, replaceLeader }) => {
      const tasks = await queue.addMany(Array.from({ length: 20 }, () => ({ task: 'plain', input: 20_000 })))
      await world.sleep(500)
      const heal = block('w')
      await replaceLeader()
      await addRival()
      await resultsOf(tasks.slice(6))
      expect(await queue.stats()).toMatchObject({ succeeded: 14, waiting: 6 })
      heal()
      expect((await resultsOf(tasks)).slice(0, 3)).toEqual(['w 1', 'w 1', 'w 1'])
    }),
  )

  describe.for(['the same leader', 'a new leader'])('under %s', leader => {
    test.for([
      ['an order key', {}, { orderKey: 'k' }],
      ['a limit of the queue', { concurrency: 1 }, {}],
      ['a limit of a key', { keyConcurrency: 1 }, { key: 'k' }],
    ] as const)('aborts a task with %s before it moves, if the link never returns', ([, settings, options]) =>
      story(async ({ queue, told, block, addRival, replaceLeader }) => {
        await queue.configure(settings)
        const first = await queue.add('first', 500_000, options)
        await addRival()
        const heal = block('w')
        if (leader === 'a new leader') await replaceLeader()
        await resultsOf([first, await queue.add('second', 0, options)])
        expect(told).toEqual([
          'first begins on w',
          'first aborts on w',
          'first begins on rival',
          'second begins on rival',
        ])
        heal()
      })(),
    )

    test(
      'keeps the order key of a cancelled task until it hears of that',
      story(async ({ queue, world, told, block, addRival, replaceLeader }) => {
        const first = await queue.add('first', 500_000, { orderKey: 'k' })
        const second = await queue.add('second', 0, { orderKey: 'k' })
        await addRival()
        const heal = block('w')
        if (leader === 'a new leader') await replaceLeader()
        await first.cancel()
        await world.sleep(20_000).then(heal)
        await second.result()
        expect(told).toEqual([
          'first begins on w',
          'first aborts on w',
          expect.stringMatching(/^second begins/),
        ])
      }),
    )
  })
})

test(
  'a worker without servers - aborts only its exclusive tasks, before its session can expire',
  story(async ({ queue, world, told, block }) => {
    const [once, ...others] = await queue.addMany(threeKinds(30_000))
    await world.sleep(500)
    told.length = 0
    const heal = block('zk')
    await world.sleep(5_500)
    expect(told).toEqual([])
    await world.sleep(3_600)
    expect(told.sort()).toEqual(['first aborts on w', 'once aborts on w'])
    heal()
    await expect(once!.result()).rejects.toMatchObject({
      outcome: 'unknown',
      error: { name: 'WorkerLostError' },
    })
    expect(await resultsOf(others)).toEqual(['w 1', 'w 1'])
  }),
)
