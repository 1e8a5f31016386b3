import { cpSync } from 'node:fs'
import { ZooKeeper } from '@conclave/client'
import { connectCluster } from '@conclave/cluster'
import { EmbeddedServer } from '@conclave/server'
import { eventually } from '@conclave/testing'
import { expect, test } from 'vitest'
import { all, TaskCluster } from './support/task-cluster.ts'

const SESSION = { sessionTimeoutMs: 4_000 }
const NODE = { ...SESSION, tasks: new URL('./support/queue-tasks.js', import.meta.url), slots: 4, threads: 1 }

async function raiseZxid(zk: ZooKeeper, writes: number): Promise<void> {
  await zk.ensurePath('/counter')
  await Promise.all(Array.from({ length: writes }, () => zk.setData('/counter', null)))
}

/** A cluster whose leader has a high token. */
async function start(): Promise<TaskCluster> {
  const scene = await TaskCluster.start()
  await scene.cluster.close()
  scene.cluster = await connectCluster({ connect: scene.connect, ...SESSION })
  await raiseZxid(scene.cluster.zk, 500)
  await scene.join(NODE)
  await scene.join(NODE)
  return scene
}

/** Clients see a mere expiry of their sessions, because the empty server is ahead of them. */
async function overtake(dataDir: string): Promise<void> {
  await using server = await EmbeddedServer.start({ dataDir, port: 0 })
  await using zk = await ZooKeeper.connect(server.connectString)
  await raiseZxid(zk, 2_000)
}

test.for(['behind', 'ahead'])(
  'an empty server whose zxid is %s - waits for old tasks end, and new tasks with their ids have their own results',
  async where => {
    await using scene = await start()
    const [trace, gate] = [scene.path('trace'), scene.path('gate')]
    const queue = scene.cluster.queue('q')
    const old = await queue.add('traced', { trace, gate, name: 'old' })
    const job = await scene.cluster.submit('traced', [{ trace, gate, name: 'old job' }])
    const waits = Promise.allSettled([old.result(), all(job.outcomes())])
    await eventually(() => scene.lines('trace').length === 2, { what: 'the old attempts' })
    await scene.wipeServer('empty', () => where === 'ahead' && overtake(scene.path('empty')))
    expect(await waits).toMatchObject([
      { reason: { code: 'TASK_NOT_FOUND', message: expect.stringContaining('the servers have lost') } },
      { reason: { code: 'JOB_NOT_FOUND' } },
    ])
    await expect(scene.cluster.task('7-7').result()).rejects.toMatchObject({ code: 'TASK_NOT_FOUND' })
    const task = await queue.add('traced', { trace, name: 'new' })
    expect([task.id, await task.result()]).toEqual([old.id, 'new'])
    for (const call of [() => old.result(), () => old.cancel(), () => old.info(), () => old.send('event')])
      await expect(call()).rejects.toMatchObject({ code: 'TASK_NOT_FOUND' })
    expect(await scene.run('traced', [{ trace, name: 'new job' }])).toMatchObject([{ value: 'new job' }])
    expect(await scene.cluster.call('echo', 3)).toBe(3)
  },
)

test('a server that starts from an old copy of its data - the nodes accept a leader with a lower token', async () => {
  await using scene = await TaskCluster.start(NODE)
  await Promise.all([scene.nodes[0]!.close(), scene.cluster.close()])
  await scene.wipeServer('data', () => cpSync(scene.path('data'), scene.path('copy'), { recursive: true }))
  scene.cluster = await connectCluster({ connect: scene.connect, ...SESSION })
  await raiseZxid(scene.cluster.zk, 500)
  await scene.join(NODE)
  await scene.join(NODE)
  expect(await scene.run('echo', [1])).toMatchObject([{ value: 1 }])
  await scene.cluster.close()
  await scene.wipeServer('copy')
  scene.cluster = await connectCluster({ connect: scene.connect })
  expect(await (await scene.cluster.queue('q').add('echo', 2)).result()).toBe(2)
  expect(await scene.run('echo', [3])).toMatchObject([{ value: 3 }])
})
