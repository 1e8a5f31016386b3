import { fileURLToPath } from 'node:url'
import { eventually, TestProcess } from '@conclave/testing'
import { expect, onTestFinished, test } from 'vitest'
import { TaskCluster } from '../support/task-cluster.ts'

const tasks = new URL('../support/map-tasks.js', import.meta.url)
const program = fileURLToPath(new URL('../support/node.js', import.meta.url))
const probe = ['--expose-gc', '--import', new URL('../support/live-memory.js', import.meta.url).href]
const MB = 1024 * 1024

/** Starts a node in a process of its own. */
function startNode(scene: TaskCluster, options: object): TestProcess {
  const all = { tasks: tasks.href, valuesFolder: scene.path('values'), sessionTimeoutMs: 4_000, ...options }
  const node = new TestProcess(
    process.execPath,
    [...probe, program, scene.connect, 'default', JSON.stringify(all)],
    {
      name: 'a node',
    },
  )
  onTestFinished(async () => {
    node.signal('SIGKILL')
    await node.ended
  })
  return node
}

test('map - a million results pass through a heap that could not hold them', async ({ annotate }) => {
  const count = 1_000_000
  await using scene = await TaskCluster.start({ tasks: [] }, { tasks, labels: ['mapper'] })
  startNode(scene, { labels: ['parent'], maxTaskHeapMb: 32 })
  const task = await scene.cluster.queue('large').add('large', count, { needs: ['parent'], attempts: 1 })
  const { total, chars, idleBytes, peakBytes } = await task.result()
  expect({ total, chars }).toEqual({ total: (count * (count - 1)) / 2, chars: 100 * count })
  await annotate(
    `the parent's node holds ${Math.round(idleBytes / MB)} MB before, and ${Math.round(peakBytes / MB)} MB at most`,
  )
  // The results have about 130 MB.
  expect(peakBytes - idleBytes).toBeLessThan(30 * MB)
})

test('map - a process that dies in the middle of its inputs leaves one whole job', async () => {
  await using scene = await TaskCluster.start({ tasks: [] })
  const doomed = startNode(scene, {})
  const [log, marker] = [scene.path('log'), scene.path('marker')]
  const input = {
    count: 1_000,
    padding: 'x'.repeat(1_000),
    stop: 'kill',
    stopAt: 900,
    marker,
    log,
    waits: true,
  }
  const task = await scene.cluster.queue('maps').add('sum', input)
  expect(await doomed.ended).toMatchObject({ signal: 'SIGKILL' })
  await scene.join({ tasks })
  await eventually(async () => (await task.info()).steps[0]?.state === 'succeeded')
  expect((await scene.cluster.status()).jobs).toHaveLength(1)
  await task.send('go')
  expect(await task.result()).toEqual({ total: (999 * 1_000 * 1_999) / 6, taskCount: 1_000, failedCount: 0 })
  expect(scene.lines('log')).toEqual(['inputs', 'inputs'])
})
