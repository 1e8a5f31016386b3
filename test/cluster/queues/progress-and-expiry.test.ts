// @module-tag ci

import { testCluster } from 'conclave/testing'
import { expect, test } from 'vitest'

const FLOWS = {
  async 'between steps'({ progress, step, sleep }, query) {
    for (const percent of [20, 40, 60, 80]) {
      await step(`part ${percent}`, () => {})
      await query()
      progress(percent - 10)
      await sleep(`pause ${percent}`, 60_000)
      progress(percent)
    }
  },
  async 'inside steps'({ progress, step, sleep }) {
    for (let percent = 10; percent <= 80; percent += 10) {
      await step(`part ${percent}`, () => progress(percent))
      await sleep(`pause ${percent}`, 60_000)
    }
  },
  'in parallel branches': ({ progress, sleep }) =>
    Promise.all(
      [1, 2, 3, 4, 5, 6, 7, 8].map(n => sleep(`pause ${n}`, n * 3_600_000).then(() => progress(10 * n))),
    ),
}

test.for(Object.entries(FLOWS))(
  'progress - a replay publishes no earlier value again: %s',
  async ([, flow]) => {
    await using local = await testCluster()
    const queue = local.cluster.queue('reports')
    await queue.work(async (_input, context) => {
      context.progress(0)
      await flow(context, () => local.cluster.zk.exists('/'))
    })
    const task = await queue.add('render', null)
    await local.skipAll()
    const values: unknown[] = []
    for await (const event of task.events()) if (event.type === 'progress') values.push(event.value)
    expect(values).toEqual([0, 10, 20, 30, 40, 50, 60, 70, 80])
  },
)

test('expiry - each way to start after the deadline is accepted with a warning', async () => {
  const warned: string[] = []
  const log = (_level, message) =>
    void warned.push(...(/(?<=task ').*(?=' of .* after its deadline)/.exec(message) ?? []))
  await using local = await testCluster({ logger: { log } })
  const HOUR_MS = 3_600_000
  const [soon, later] = [Date.now() + HOUR_MS, Date.now() + 3 * HOUR_MS]
  const queue = local.cluster.queue('codes', { defaults: { expiresInMs: 2 * HOUR_MS } })
  await (await queue.add('in time', 1, { at: soon })).change({ delayMs: HOUR_MS })
  await queue.add('at', 1, { at: later })
  await queue.add('delay', 1, { delayMs: 2 * HOUR_MS })
  await queue.addMany([{ task: 'expiresAt', input: 1, delayMs: 1.5 * HOUR_MS, expiresAt: soon }])
  await (await queue.add('change', 1)).change({ at: later })
  expect(warned).toEqual(['at', 'delay', 'expiresAt', 'change'])
})
