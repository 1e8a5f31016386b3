import { deferred } from '@conclave/core'
import { eventually } from '@conclave/testing'
import { batched } from 'conclave'
import { expect, test } from 'vitest'
import { hubScene } from './support/scene.ts'

const HOUR_MS = 3_600_000

test('batches - fill without a concurrency, keep the order of keys, and retry single tasks', async () => {
  await using scene = await hubScene()
  const queue = (await scene.connect()).queue('rows')
  const seen: number[][] = []
  const double = batched(
    (inputs: number[], { tasks }) => {
      seen.push(inputs)
      return inputs.map((n, at) => (n === 7 && tasks[at]!.attempt === 1 ? new Error('once') : 2 * n))
    },
    { size: 20, waitMs: HOUR_MS },
  )
  const options = (n: number) => ({ orderKey: `key-${n % 20}`, backoff: { delayMs: 1 } })
  const inputs = Array.from({ length: 60 }, (_, n) => n)
  const tasks = await Promise.all(
    [
      ...inputs,
      ...inputs
        .slice(0, 20)
        .filter(n => n !== 7)
        .map(n => n + 60),
    ].map(n => queue.add('double', n, options(n))),
  )
  await queue.work({ double })
  expect((await Promise.all(tasks.map(task => task.result()))).slice(0, 60)).toEqual(inputs.map(n => 2 * n))
  expect(seen.map(batch => new Set(batch.map(n => n % 20)).size)).toEqual([20, 20, 20, 20])
  expect(seen.flat().filter(n => n % 20 === 7)).toEqual([7, 7, 27, 47])
})

test('batches - leave out a cancelled task, begin before a timeout, and at once in a stop', async () => {
  await using scene = await hubScene()
  const queue = (await scene.connect()).queue('rows')
  const seen: string[][] = []
  const worker = await queue.work(batched((inputs: string[]) => void seen.push(inputs), { waitMs: HOUR_MS }))
  const events: string[] = []
  for (const name of ['started', 'interrupted'] as const) worker.on(name, () => events.push(name))
  const cancelled = await queue.add('save', 'cancelled')
  await eventually(() => events.length === 1)
  await cancelled.cancel()
  await eventually(() => events.includes('interrupted'))
  await (await queue.add('save', 'urgent', { timeoutMs: 6_000 })).result()
  const last = await queue.add('save', 'last')
  await eventually(() => events.length === 4)
  await worker.close()
  await last.result()
  expect(seen).toEqual([['urgent'], ['last']])
})

test('batches - can await the close of their own worker', async () => {
  await using scene = await hubScene()
  const queue = (await scene.connect()).queue('rows')
  const tasks = await queue.addMany([1, 2].map(input => ({ task: 'save', input })))
  const save = (inputs: number[]): Promise<number[]> => worker.close().then(() => inputs)
  const worker = await queue.work(batched(save, { size: 2, waitMs: HOUR_MS }))
  expect(await Promise.all(tasks.map(task => task.result()))).toEqual([1, 2])
})

test('batches - of calls keep to the concurrency, and can call their own handler', async () => {
  await using scene = await hubScene()
  const cluster = await scene.connect()
  const [seen, gate] = [[], deferred()]
  const save = async (inputs: number[]) => {
    seen.push(inputs)
    await (inputs[0] === 4 ? cluster.call('rows#save', 5) : gate.promise)
  }
  const worker = await cluster.queue('rows').work({ save: batched(save, { waitMs: 0 }) })
  const calls = []
  let started = 0
  worker.on('started', () => started++)
  for (const n of [1, 2, 3]) {
    calls.push(cluster.call('rows#save', n))
    await eventually(() => started === n)
  }
  gate.resolve()
  await Promise.all(calls)
  await cluster.call('rows#save', 4)
  expect(seen).toEqual([[1], [2, 3], [4], [5]])
})
