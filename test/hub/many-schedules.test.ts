import { eventually } from '@conclave/testing'
import { expect, test } from 'vitest'
import { hubScene } from './support/scene.ts'

test('hub - schedules that are due together run once each, whatever their queues and sizes', async () => {
  await using scene = await hubScene({ dashboard: { port: 0 } })
  const cluster = await scene.connect()
  const names = Array.from({ length: 130 }, (_, at) => `customer-${1000 + at}`)
  // The last run blocks the next, and no worker runs yet.
  await Promise.all(
    names.map((name, at) =>
      cluster.schedules.set(name, {
        times: '* * * * * *',
        task: 'bill',
        queue: at % 2 === 0 ? 'even' : 'odd',
        input: { name, padding: at < 6 ? 'x'.repeat(200_000) : '' },
        ...(at % 3 === 0 && { orderKey: name }),
      }),
    ),
  )
  const schedules = await eventually(async () => {
    const all = await cluster.schedules.list({ prefix: 'customer-' })
    return all.every(({ lastTaskId }) => lastTaskId !== undefined) && all
  })
  const inputs = await Promise.all(
    schedules.map(async ({ lastTaskId }) => (await cluster.task(lastTaskId!).info()).input),
  )
  expect(inputs.map(({ name }) => name)).toEqual(names)
  expect([await cluster.queue('even').count(), await cluster.queue('odd').count()]).toEqual([65, 65])

  await cluster.task(schedules[7]!.lastTaskId!).cancel()
  await eventually(async () => (await cluster.queue('odd').stats()).added === 66)
  const page = await fetch(`${scene.hub.dashboard!.url}/api/v1/schedules?prefix=customer-111&limit=2`)
  expect(await page.json()).toMatchObject([{ name: 'customer-1110' }, { name: 'customer-1111' }])
})
