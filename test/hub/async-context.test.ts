// @module-tag ci

import { AsyncLocalStorage } from 'node:async_hooks'
import { batched } from 'conclave'
import { testCluster } from 'conclave/testing'
import { expect, test } from 'vitest'
import { hubScene } from './support/scene.ts'
import { enter } from './support/tenant-tasks.mjs'

async function leaksIn(queue) {
  const tasks = await queue.addMany(Array.from({ length: 20 }, (_, n) => ({ task: 'enter', input: `t${n}` })))
  return (await Promise.all(tasks.map(task => task.result()))).filter(seen => seen !== null)
}

test('async context - leaks from no handler, batch, step or listener', async () => {
  await using scene = await hubScene()
  const cluster = await scene.connect()
  const handlers = {
    plain: enter,
    batch: batched(inputs => Array(inputs.length).fill(enter('batch')), { size: 2 }),
    step: (tenant, { step }) => step('enter', () => enter(tenant)),
  }
  for (const [name, handler] of Object.entries(handlers)) {
    const worker = await cluster.queue(name).work(handler, { concurrency: 4 })
    for (const event of ['started', 'succeeded'] as const) worker.on(event, () => void enter(event))
    expect([name, await leaksIn(cluster.queue(name))]).toEqual([name, []])
  }
})

test('async context - leaks from no task of a module', async () => {
  await using local = await testCluster({ tasks: new URL('./support/tenant-tasks.mjs', import.meta.url) })
  expect(await leaksIn(local.cluster.queue('q'))).toEqual([])
})

test('async context - comes from the caller of work, but never from a task', async () => {
  await using local = await testCluster()
  const [outer, inner] = ['outer', 'inner'].map(name => local.cluster.queue(name))
  const storage = new AsyncLocalStorage()
  const read = () => storage.getStore()
  const create = async (input, context) => {
    const inherited = read()
    storage.enterWith('tenant')
    await inner.work(read)
    return [inherited, await batched(rows => rows.map(read))(input, context), read()]
  }
  await storage.run('app', () => outer.work(create))
  expect(await (await outer.add('create')).result()).toEqual(['app', 'app', 'tenant'])
  expect(await (await inner.add('read')).result()).toBe('app')
})
