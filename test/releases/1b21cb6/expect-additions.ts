import { expect } from 'vitest'
import { expectAdditions as expectEarlierAdditions } from '../eecf225/expect-additions.ts'
import { connectAs } from '../expect-cluster.ts'

export const PROGRAMS = [
  { name: 'web', target: { min: 3, max: 3 } },
  { name: 'worker', target: { min: 1, max: 8 } },
]

/** Checks what 0.6.0 and 0.7.0 were the first to store. */
export async function expectAdditions(addresses: readonly string[], source: string): Promise<void> {
  await expectEarlierAdditions(addresses, source)
  await using cluster = await connectAs('operator', addresses)
  const { programs } = await cluster.status()
  expect(programs.filter(({ name }) => name !== null)).toMatchObject(PROGRAMS)
  expect(await cluster.queue('steps').task('failed').info()).toMatchObject({
    state: 'parked',
    expiresAtMs: Date.UTC(2200, 0),
  })
}
