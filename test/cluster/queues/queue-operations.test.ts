import { eventually } from '@conclave/testing'
import { expect, test } from 'vitest'
import { all, TaskCluster } from '../support/task-cluster.ts'
import { agentRecord } from '../../../packages/cluster/test/support/agent-records.ts'

const NODE = { tasks: new URL('../support/queue-tasks.js', import.meta.url), slots: 1 }

async function twoNodes(options = {}) {
  const scene = await TaskCluster.start({ ...NODE, nodeId: 'leader' })
  await eventually(() => scene.nodes[0]!.role === 'leader')
  await scene.join({ ...NODE, nodeId: 'worker', labels: ['w'], ...options })
  return scene
}

test('queued tasks - their events can be followed, and the log names their queue and id', async () => {
  await using scene = await TaskCluster.start({ ...NODE, taskOutput: 'log' })
  const queue = scene.cluster.queue('q')
  const task = await queue.add('talks', { gate: scene.path('gate') })
  const seen = []
  for await (const event of task.events()) if (seen.push(event) === 3) scene.write('gate')
  expect(seen).toMatchObject([
    { type: 'progress', value: { done: 1 }, attempt: 1 },
    { type: 'log', text: 'logged' },
    { type: 'stdout', text: 'printed' },
    ...seen.slice(3).map(() => ({ text: expect.stringContaining('late') })),
  ])
  expect((await all(task.events({ follow: false }))).slice(0, 3)).toEqual(seen.slice(0, 3))
  const other = await queue.add('echo', 1)
  expect(await all(other.events())).toEqual([])

  await queue.add('unknown')
  const logged = (message: string) => eventually(() => scene.logs.find(entry => entry.message === message))
  const place = { queue: 'q', taskId: task.id, task: 'talks' }
  expect(await logged('printed')).toMatchObject(place)
  expect(await logged('an unhandled rejection after the end of its task')).toMatchObject(place)
  expect(await logged('tasks wait for a node')).toMatchObject({ queue: 'q', task: 'unknown' })
  expect(scene.logs.filter(entry => 'jobId' in entry)).toEqual([])
})

test('queued tasks - a drain waits for them', async () => {
  await using scene = await twoNodes()
  const queue = scene.cluster.queue('q')
  const input = { trace: scene.path('trace'), name: 'a', gate: scene.path('gate') }
  await queue.add('traced', input, { needs: ['w'] })
  await eventually(() => scene.lines('trace').length === 1)
  const drained = scene.cluster.drain('worker').then(() => scene.lines('trace'))
  await eventually(async () => (await scene.cluster.status()).drained.length === 1)
  // This returns when the leader has examined all drained nodes.
  await scene.cluster.drain('nobody')
  scene.write('gate')
  expect(await drained).toEqual(['start a', 'end a'])
})

test('queued tasks - a node that leaves finishes them first', async () => {
  await using scene = await twoNodes({ drainTimeoutMs: 60_000 })
  const input = { trace: scene.path('trace'), name: 'a', gate: scene.path('gate') }
  const task = await scene.cluster.queue('q').add('traced', input, { needs: ['w'], attempts: 1 })
  await eventually(() => scene.lines('trace').length === 1)
  const left = scene.nodes[1]!.close()
  await (await scene.cluster.queue('q').add('echo', 1)).result()
  scene.write('gate')
  await left
  expect(await task.info()).toMatchObject({ state: 'succeeded', attempts: 1 })
})

test('queued tasks - those that wait make the fleet grow', async () => {
  await using scene = await TaskCluster.start(NODE)
  const { cluster } = scene
  await cluster.zk.ensurePath('/conclave/default/agents')
  const agent = agentRecord({ host: 'other', capacity: 4, nodes: [scene.nodes[0]!.id] })
  await cluster.zk.create('/conclave/default/agents/a', JSON.stringify(agent), { mode: 'ephemeral' })
  await cluster.scale({ min: 1, max: 3 })
  const input = { trace: scene.path('trace'), name: 'a', gate: scene.path('never') }
  await cluster.queue('q').addMany(Array.from({ length: 50 }, () => ({ task: 'traced', input })))
  await eventually(async () => {
    if ((await cluster.zk.exists('/conclave/default/plan')) === null) return false
    return JSON.parse(String((await cluster.zk.getData('/conclave/default/plan')).data))?.agents.a > 1
  })
})
