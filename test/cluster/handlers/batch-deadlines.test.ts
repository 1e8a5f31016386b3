// Batches overlap only to meet a deadline.

import { expect } from 'vitest'
import { type Stage, outputOf, test } from '../../support/stage.ts'

/** Makes ten calls, the last nine while the first batch runs. Overlapping batches lose an update of the total. */
async function totalOf(
  stage: Stage,
  durable: boolean,
  firstBatchMs: number,
  timeoutMs = 60_000,
): Promise<number> {
  const script = stage.script(`
    import { setTimeout } from 'node:timers/promises'
    const cluster = await conclave.connectCluster()
    let total = 0, onBatch
    const started = new Promise(resolve => (onBatch = resolve))
    await cluster.queue('q').work({
      count: conclave.batched(async inputs => {
        const before = total
        onBatch()
        if (inputs.includes('first')) await setTimeout(${firstBatchMs})
        total = before + inputs.length
      }),
    })
    const call = input => cluster.call('q#count', input, { durable: ${durable}, timeoutMs: ${timeoutMs} })
    await Promise.all([call('first'), ...Array.from({ length: 9 }, () => started.then(() => call('later')))])
    console.log(String(total))
    await cluster.close()`)
  return Number(await outputOf(script))
}

test('batches - of durable calls do not overlap', async ({ stage }) => {
  await stage.server()
  expect(await totalOf(stage, true, 1_000)).toEqual(10)
})

test('batches - do not overlap while the deadline of a call is far', async ({ stage }) => {
  await stage.server()
  expect(await totalOf(stage, false, 8_000)).toEqual(10)
})

test('batches - do not overlap early in a short timeout', async ({ stage }) => {
  await stage.server()
  expect(await totalOf(stage, false, 2_000, 15_000)).toEqual(10)
})

/** Runs a module that has `cluster` and `queue`. Resolves to the JSON that it prints. */
async function resultOf(stage: Stage, text: string, options: string = '{}'): Promise<unknown> {
  await stage.server()
  const prelude = `const cluster = await conclave.connectCluster(${options}); const queue = cluster.queue('q')`
  return JSON.parse(await outputOf(stage.script(`${prelude}\n${text}`)))
}

/** No batch ends before the fourth input has got its own batch. So a batch that waits for another misses any deadline. */
const slowBatches = (send: string, before: string = ''): string => `
  let onBatch, release
  const released = new Promise(resolve => (release = resolve))
  await queue.work({ save: conclave.batched(([input]) => (input === 'fast' ? undefined : (onBatch(), released))) })
  ${before}
  const ends = []
  for (const input of [1, 2, 3, 4])
    await new Promise(resolve => {
      onBatch = resolve
      ends.push(${send}.then(() => 'succeeded', error => (resolve(), error.code)))
    })
  release()
  console.log(JSON.stringify(await Promise.all(ends)))
  await cluster.close()`

test('batches - overlap before their tasks expire', async ({ stage }) => {
  expect(
    await resultOf(
      stage,
      slowBatches("queue.add('save', input, { expiresInMs: 3_000 }).then(task => task.result())"),
    ),
  ).toEqual(Array(4).fill('succeeded'))
})

test('batches - overlap before their calls time out', async ({ stage }) => {
  expect(await resultOf(stage, slowBatches("cluster.call('q#save', input, { timeoutMs: 15_000 })"))).toEqual(
    Array(4).fill('succeeded'),
  )
})

test('batches - overlap before their durable calls time out', async ({ stage }) => {
  expect(
    await resultOf(stage, slowBatches("cluster.call('q#save', input, { durable: true, timeoutMs: 15_000 })")),
  ).toEqual(Array(4).fill('succeeded'))
})

test('batches - overlap for their calls, even after a fast batch', async ({ stage }) => {
  expect(
    await resultOf(
      stage,
      slowBatches(
        "cluster.call('q#save', input, { timeoutMs: 15_000 })",
        "await cluster.call('q#save', 'fast')",
      ),
    ),
  ).toEqual(Array(4).fill('succeeded'))
})
