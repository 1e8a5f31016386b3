import { mkdirSync, readdirSync } from 'node:fs'
import { eventually } from '@conclave/testing'
import { expect, test } from 'vitest'
import { TaskCluster } from '../support/task-cluster.ts'

const NODE = { tasks: new URL('../support/queue-tasks.js', import.meta.url), slots: 8, threads: 1 }
const MONTH_MS = 30 * 86_400_000
const PAGES = '/conclave/default/queues/pages'
const RESULT_CHARS = 50_000

test('stored outcomes - leave the servers, serve each kind of question, and return when the store is given up', async () => {
  await using scene = await TaskCluster.start(NODE, NODE)
  const { cluster } = scene
  const folder = scene.path('store')
  mkdirSync(folder)
  await cluster.store.set(folder)
  const objects = () =>
    readdirSync(folder, { recursive: true, encoding: 'utf8' }).filter(name => name.includes('pages/'))
  const pageBytes = async (): Promise<number> => {
    const { children } = await cluster.zk.getChildren(PAGES)
    const stats = await Promise.all(children.map(name => cluster.zk.exists(`${PAGES}/${name}`)))
    return stats.reduce((sum, stat) => sum + (stat?.dataLength ?? 0), 0)
  }
  const queue = cluster.queue('kept')
  await queue.configure({ retentionMs: MONTH_MS })
  const flaky = { trace: scene.path('trace'), name: 'flaky', failures: 1 }
  const first = await queue.add('traced', flaky, { key: 'order-17', backoff: { delayMs: 1 } })
  const large = await queue.add('repeat', 600_000)
  await Promise.all([first.result(), large.result()])
  const tasks = await queue.addMany(
    Array.from({ length: 200 }, (_, n) => ({ task: 'repeat', input: RESULT_CHARS + n })),
  )
  await queue.drained()
  await eventually(async () => objects().length > 0 && (await pageBytes()) < 2.2 * 2 ** 20)

  await scene.nodes.find(({ role }) => role === 'leader')!.close()
  await scene.join(NODE)
  const lengths = () =>
    Promise.all(
      tasks.map(async ({ id }) => ((await cluster.task(id).result()) as string).length - RESULT_CHARS),
    )
  expect(await lengths()).toEqual([...tasks.keys()])
  expect(await large.result()).toHaveLength(600_000)
  const { history } = await first.info()
  expect(history.filter(({ type }) => type === 'attempt')).toMatchObject([
    { state: 'failed' },
    { state: 'succeeded' },
  ])
  expect(await cluster.queues.findByKey('order-17')).toMatchObject([{ id: first.id, result: 'flaky' }])
  expect(await queue.count({ state: 'succeeded' })).toBe(202)
  const page = await queue.list({ state: 'succeeded', limit: 10 })
  expect(page.tasks.map(({ id }) => id)).toEqual([first, large, ...tasks.slice(0, 8)].map(({ id }) => id))
  await expect(cluster.task('999-1').result()).rejects.toMatchObject({ code: 'TASK_NOT_FOUND' })

  await cluster.store.off()
  await eventually(async () => (await cluster.store.get()).state === 'none')
  expect(await lengths()).toEqual([...tasks.keys()])
})
