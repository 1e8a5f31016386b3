import { fileURLToPath } from 'node:url'
import { eventually, TestProcess } from '@conclave/testing'
import type { WorkOptions } from 'conclave'
import { expect, onTestFinished, test } from 'vitest'
import { TaskCluster } from '../support/task-cluster.ts'

const APP = fileURLToPath(new URL('../support/handler-app.js', import.meta.url))

async function startApp(scene: TaskCluster, options: WorkOptions = {}) {
  const app = new TestProcess(process.execPath, [APP, scene.connect, scene.path(''), JSON.stringify(options)])
  onTestFinished(async () => void (await app.kill()))
  return { app, id: await app.line(line => /^working (.*)/.exec(line)?.[1]) }
}

test('handlers - one that blocks the leading process for 30 s runs once, and delays no other worker', async () => {
  await using scene = await TaskCluster.start()
  const queue = scene.cluster.queue('work')
  const first = await startApp(scene, { concurrency: 10 })
  const blocked = await queue.add('block', 'free')
  await eventually(() => scene.lines('runs').length === 1)
  const { leader } = await scene.cluster.status()
  const second = await startApp(scene, { lead: false })
  // The process stays blocked until the last task has run.
  const others = await queue.addMany(
    [0, 0, 0, 0, 15_000, 30_000].map(delayMs => ({ task: 'who', input: null, delayMs })),
  )
  for (const task of others) expect(await task.result()).toBe(second.id)
  const status = await scene.cluster.status()
  expect(status.leader).toEqual(leader)
  expect(status.workers.find(({ pid }) => pid === first.app.pid)!.queues).toMatchObject([
    { state: 'blocked' },
  ])
  scene.write('free')
  expect(await blocked.result()).toBe(first.id)
  expect(scene.lines('runs')).toEqual(['block 1'])
})

test('handlers - a process that stays blocked loses its task, and works again afterwards', async () => {
  await using scene = await TaskCluster.start()
  const queue = scene.cluster.queue('work')
  const first = await startApp(scene, { maxBlockedMs: 1_000 })
  const task = await queue.add('block', 'free')
  await eventually(() => scene.lines('runs').length === 1)
  const second = await startApp(scene)
  await eventually(() => scene.lines('runs').length === 2)
  scene.write('free')
  expect(await task.result()).toBe(second.id)
  expect(scene.lines('runs')).toEqual(['block 1', 'block 2'])
  await second.app.kill()
  expect(await (await queue.add('who')).result()).toBe(first.id)
})

test('handlers - the death of a worker with one slot costs the 100 tasks behind its task nothing', async () => {
  await using scene = await TaskCluster.start({})
  const queue = scene.cluster.queue('work', { defaults: { attempts: 2 } })
  const { app } = await startApp(scene)
  const add = (inputs: boolean[]) => queue.addMany(inputs.map(input => ({ task: 'trap', input })))
  const harmless = Array.from({ length: 100 }, () => false)
  // After these short tasks, the worker fetches ahead.
  for (const task of await add(harmless)) await task.result()
  const tasks = await add([true, ...harmless])
  await app.ended
  await startApp(scene)
  expect(await Promise.all(tasks.map(task => task.result()))).toEqual([2, ...harmless.map(() => 1)])
})

test('handlers - maxLosses lets a task with one attempt outlive that many processes', async () => {
  await using scene = await TaskCluster.start()
  const task = await scene.cluster.queue('work').add('block', 'never', { attempts: 1, maxLosses: 1 })
  for (const runs of [1, 2]) {
    const app = new TestProcess(process.execPath, [APP, scene.connect, scene.path(''), '{}'])
    onTestFinished(async () => void (await app.kill()))
    await eventually(() => scene.lines('runs').length === runs)
    await app.kill()
  }
  await startApp(scene)
  await expect(task.result()).rejects.toMatchObject({
    outcome: 'unknown',
    error: { name: 'WorkerLostError' },
  })
  expect(scene.lines('runs')).toEqual(['block 1', 'block 1'])
})

test('handlers - a worker without a port keeps its running task when the leader is killed', async () => {
  await using scene = await TaskCluster.start()
  const queue = scene.cluster.queue('work')
  const leader = await startApp(scene)
  const portless = await startApp(scene, { lead: false, labels: ['far'] })
  const successor = await startApp(scene)
  const task = await queue.add('block', 'free', { needs: ['far'] })
  await eventually(() => scene.lines('runs').length === 1)
  await leader.app.kill()
  expect(await (await queue.add('who')).result()).toBe(successor.id)
  scene.write('free')
  expect(await task.result()).toBe(portless.id)
  expect(scene.lines('runs')).toEqual(['block 1'])
})

test('handlers - a task that kills the only process uses up its attempts', async () => {
  await using scene = await TaskCluster.start()
  const task = await scene.cluster.queue('work').add('crash', null, { attempts: 2 })
  for (let life = 1; life <= 2; life++) await (await startApp(scene)).app.ended
  await startApp(scene)
  await expect(task.result()).rejects.toThrow('the worker process died in attempt 2')
  expect(scene.lines('runs')).toEqual(['crash 1', 'crash 2'])
})
