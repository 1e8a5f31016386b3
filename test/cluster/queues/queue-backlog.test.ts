import { readdirSync } from 'node:fs'
import { eventually } from '@conclave/testing'
import { expect, test } from 'vitest'
import { TaskCluster } from '../support/task-cluster.ts'

const NODE = { tasks: new URL('../support/queue-tasks.js', import.meta.url), workWhileLeading: true }
/** Together, they exceed the 32 MiB at which tasks begin to move to the store. */
const COUNT = 1_200
const FILLER = 'x'.repeat(32 * 1024)

test('backlog in the store - is counted, listed, searched and cancelled like any other', async () => {
  await using scene = await TaskCluster.start()
  const { cluster } = scene
  await cluster.store.set(scene.path('store'))
  await scene.join(NODE)
  const queue = cluster.queue('mail')
  await queue.pause()
  const tasks = Array.from({ length: COUNT }, (_, at) => ({
    task: 'echo',
    input: { at, FILLER },
    key: at % 100 === 99 ? 'rare' : 'common',
  }))
  const handles = await queue.addMany(tasks)
  await eventually(async () => ((await queue.stats()).stored?.tasks ?? 0) > COUNT / 2, {
    what: 'tasks in the store',
  })

  expect(await queue.stats()).toMatchObject({ waiting: COUNT, delayed: 0 })
  expect(await queue.backlogByKey()).toMatchObject([
    { key: 'common', waiting: COUNT - 12 },
    { key: 'rare', waiting: 12 },
  ])
  const listed: string[] = []
  for (let after: string | undefined; listed.length === 0 || after !== undefined;) {
    const page = await queue.list({ after })
    listed.push(...page.tasks.map(({ id }) => id))
    after = page.next
  }
  expect(listed).toEqual(handles.map(({ id }) => id))
  expect(await cluster.queues.findByKey('rare', { limit: 3 })).toMatchObject(
    [1_199, 1_099, 999].map(at => ({ state: 'waiting', input: { at } })),
  )

  expect(await queue.cancelAll({ key: 'common' }, { dryRun: true })).toBe(COUNT - 12)
  expect(await queue.cancelAll({ key: 'common' })).toBe(COUNT - 12)
  await queue.resume()
  await queue.drained()
  expect(await queue.stats()).toMatchObject({ waiting: 0, succeeded: 12, cancelled: COUNT - 12 })
  const objects = (): string[] =>
    readdirSync(scene.path('store'), { recursive: true, encoding: 'utf8' }).filter(name =>
      /pages./.test(name),
    )
  await eventually(async () => (await cluster.store.get()).objects?.pages === 0, {
    what: 'the release of the objects',
  })
  expect((await cluster.store.get()).unused?.objects).toBe(objects().length)
})
