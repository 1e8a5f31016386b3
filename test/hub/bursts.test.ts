// More calls, bytes and workers at once than fit into the budgets of a 2 GB hub.

import { expect } from 'vitest'
import { type Stage, outputOf, printed, test } from '../support/stage.ts'

/** Resolves to the distinct results. The handlers are slow enough for the calls to exceed the hub's budget. */
async function callAtOnce(stage: Stage, count: number, bytes: number): Promise<unknown[]> {
  const text = `await (await conclave.connectCluster()).queue('q').work({
    size: text => new Promise(resolve => setTimeout(resolve, 2_000, text.length)),
  }, { concurrency: 500 }); console.log('working')`
  for (let workers = 0; workers < count / 150; workers++) await printed(stage.script(text), 'working')
  const [cluster, input] = [await stage.connect(), 'x'.repeat(bytes)]
  const calls = Array.from({ length: count }, () =>
    cluster.call('size', input, { timeoutMs: 200_000, attempts: 1 }),
  )
  return [...new Set(await Promise.all(calls))]
}

for (const [count, bytes] of [
  [500, 200_000],
  [400, 300_000],
] as const)
  test(`hub - takes ${count} calls of ${bytes} bytes at once`, async ({ stage }) => {
    await stage.hub()
    expect(await callAtOnce(stage, count, bytes)).toEqual([bytes])
  })

test('hub - takes 30 tasks of 10 MB for two queues at once', async ({ stage }) => {
  await stage.hub()
  const text = `const cluster = await conclave.connectCluster()
    const adds = Array.from({ length: 30 }, (_, at) => cluster.queue('q' + at % 2).add('size', 'x'.repeat(1e7)))
    console.log(String((await Promise.all(adds)).length))
    await cluster.close()`
  expect(await outputOf(stage.script(text, { NODE_OPTIONS: '--max-old-space-size=2048' }))).toEqual('30')
})

test('hub - reports the metrics of 51 workers', async ({ stage }) => {
  await stage.hub()
  const text =
    "for (let count = 0; count < 51; count++) await conclave.joinCluster({ slots: 7 }); console.log('joined')"
  await printed(stage.script(text), 'joined')
  const nodes = JSON.parse(await outputOf(stage.conclave('nodes --json')))
  expect(nodes.filter(({ slots, memoryBytes }) => slots === 7 && memoryBytes > 0).length).toEqual(51)
})
