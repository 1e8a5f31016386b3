import { existsSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { eventually, TestProcess } from '@conclave/testing'
import { test } from 'vitest'
import { TaskCluster } from '../cluster/support/task-cluster.ts'
import { all, hubScene } from './support/scene.ts'

const tasks = new URL('./support/blocked-node.mjs', import.meta.url)

async function onHub() {
  const scene = await hubScene()
  return Object.assign(scene, { cluster: await scene.connect(), way: scene.url })
}

async function directly() {
  const scene = await TaskCluster.start({ tasks: [] })
  await eventually(() => scene.nodes[0]!.role === 'leader')
  return Object.assign(scene, { way: scene.connect, folder: scene.path('') })
}

test.concurrent.for([onHub, directly])(
  'a node whose own thread blocks - its threads abort exclusive tasks before they move: %o',
  async (start, { expect, onTestFinished }) => {
    await using scene = await start()
    const { cluster, folder, way } = scene
    const trace = (name: string) =>
      existsSync(join(folder, name)) ? readFileSync(join(folder, name), 'utf8').trim().split('\n') : []
    const input = (name: string) => ({ name, folder })
    const node = new TestProcess(process.execPath, [fileURLToPath(tasks), way, folder])
    onTestFinished(async () => void (await node.kill()))
    await node.line(line => line === 'joined' || undefined)
    await cluster.queue('long').configure({ leaseMs: 120_000 })
    const moved = [
      await cluster.queue('q').add('hold', input('key'), { orderKey: 'k' }),
      await cluster.queue('late').add('hold', input('late')),
    ]
    await cluster.queue('long').add('hold', input('long'))
    const job = await cluster.submit('hold', [input('job')], { concurrency: 1 })
    await eventually(() => ['key', 'late', 'long', 'job'].every(name => trace(name).length > 0))
    await cluster.queue('late').configure({ concurrency: 1 })
    // This task reaches the node after the news of the limit.
    await cluster.queue('q').add('hold', input('plain'))
    await eventually(() => trace('plain').length > 0)

    process.kill(node.pid, 'SIGUSR2')
    await scene.join({ tasks, nodeId: 'other', slots: 8, threads: 1 })
    await Promise.all([...moved.map(task => task.result()), all(job.results())])
    for (const name of ['key', 'late', 'job'])
      expect(trace(name), name).toEqual(['starts blocked', 'WORKER_CUT_OFF blocked', 'starts other'])
    expect(trace('plain')).not.toContain('WORKER_CUT_OFF blocked')
    if (start === onHub) expect(trace('long')).toEqual(['starts blocked'])
  },
)
