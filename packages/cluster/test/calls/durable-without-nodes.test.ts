import { expect, test } from 'vitest'
import { withApplications } from '../support/applications.ts'

test('durable call - is a queued task even before any node runs', () =>
  withApplications(async ({ connect, world }) => {
    const [caller, worker] = [await connect('a'), await connect('b')]
    const answer = caller.cluster.call('double', 4, { durable: true })
    await world.sleep(5_000)
    expect((await caller.cluster.status()).jobs).toEqual([])
    await worker.work({ double: (value: number) => 2 * value })
    expect(await answer).toBe(8)
  }))
