// @module-tag ci

import { AsyncLocalStorage } from 'node:async_hooks'
import { once } from 'node:events'
import { eventually } from '@conclave/testing'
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
    worker.on('succeeded', () => void enter('succeeded'))
    expect([name, await leaksIn(cluster.queue(name))]).toEqual([name, []])
  }
})

test("async context - an attempt's listeners, middleware and handler share it, and no other task sees it", async () => {
  await using scene = await hubScene()
  const queue = (await scene.connect()).queue('q')
  const seen = new Map<string, unknown[]>()
  const visit = (input, place) =>
    void seen.set(input, [...(seen.get(input) ?? []), enter(`${input} ${place}`)])
  const handler = async (input, { signal }) => {
    visit(input, 'handler')
    if (input === 'hangs') await once(signal, 'abort')
    if (input !== 'succeeds') throw new Error('no')
  }
  const middleware = (input, _context, next) => (visit(input, 'middleware'), next())
  const worker = await queue.work(handler, { concurrency: 3, middleware })
  for (const event of ['started', 'succeeded', 'failed'] as const)
    worker.on(event, ({ input }) => visit(input, event))
  const inputs = ['hangs', 'succeeds', 'throws']
  await queue.addMany(
    inputs.map(input => ({ task: 't', input, attempts: 1, ...(input === 'hangs' && { timeoutMs: 200 }) })),
  )
  await queue.drained()
  await eventually(() => seen.get('hangs')?.length === 4)
  expect(inputs.map(input => seen.get(input))).toEqual(
    inputs.map(input => [null, `${input} started`, `${input} middleware`, `${input} handler`]),
  )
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
