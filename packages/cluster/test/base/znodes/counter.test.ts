import { LeaderElection } from '@conclave/recipes'
import { expect, test } from 'vitest'
import { numberAt, reserveNumbers } from '../../../src/base/znodes/counter.ts'
import { readPublishedToken, takeTokens } from '../../../src/base/znodes/term-tokens.ts'
import { formatTaskId, parseTaskId, type TaskId } from '../../../src/base/tasks/task-id.ts'
import { SimulatedCoordination } from '../../support/simulated-coordination.ts'

const NOW = numberAt(Date.UTC(2030, 0, 1))

test('counter - gives disjoint ranges to processes that ask at once, also after the clock has gone back', async () => {
  await using coordination = await SimulatedCoordination.start()
  const { layout } = coordination
  const clients = [await coordination.connect(), await coordination.connect(), await coordination.connect()]
  const takeAll = (floor: number): Promise<number[]> =>
    coordination.passing(
      Promise.all(clients.map(({ zk }) => reserveNumbers(zk, layout, { count: 10, floor }))),
    )
  const firsts = [...(await takeAll(NOW)), ...(await takeAll(NOW - 1e9))]
  expect(firsts.map(first => first - NOW).sort((a, b) => a - b)).toEqual([0, 10, 20, 30, 40, 50])
})

test.for(['5', 'nonsense', '-1', '1e300'])(
  'counter - follows the clock after a restore has left %s',
  async data => {
    await using coordination = await SimulatedCoordination.start()
    const { layout } = coordination
    const { zk } = await coordination.connect()
    await coordination.passing(zk.create(layout.counter, data))
    expect(await coordination.passing(reserveNumbers(zk, layout, { count: 1, floor: NOW }))).toBe(NOW)
  },
)

test('counter - its numbers are ids that every release can parse, and no release has used', () => {
  const last = numberAt(Date.UTC(2056, 0, 1))
  for (const id of [last, -last] as TaskId[]) expect(parseTaskId(formatTaskId(id))).toBe(id)
  expect(formatTaskId(numberAt(0) as TaskId)).toBe('262144-0')
})

test('tokens - rise with each zxid beyond the first range, and the next term is above them all', async () => {
  await using coordination = await SimulatedCoordination.start()
  const { layout } = coordination
  const { zk } = await coordination.connect()
  const lease = await coordination.passing(new LeaderElection(zk, layout.election).campaign())
  const options = { zk, layout, lease, isElected: true }
  const tokens = await coordination.passing(takeTokens(options))
  const seen = [tokens.after(lease.fencingToken)]
  for (let write = 1n; write <= 25_000n; write++) {
    // The zxids of an ensemble jump with each of its leaders.
    seen.push(tokens.after(lease.fencingToken + (write << 32n)))
    if (write % 1_000n === 0n) await coordination.passing(zk.sync('/').then(() => zk.sync('/')))
  }
  expect(seen[0]).toBe(tokens.first)
  expect(seen.filter((token, at) => token <= (seen[at - 1] ?? 0n))).toEqual([])
  expect((await coordination.passing(takeTokens(options))).first).toBeGreaterThan(seen.at(-1)!)
  await coordination.passing(lease.release())
  await expect(coordination.passing(takeTokens(options))).rejects.toMatchObject({ code: 'DEPOSED' })
})

test('tokens - come from the counter, and the elected leader publishes its token', async () => {
  await using coordination = await SimulatedCoordination.start()
  const { layout } = coordination
  const { zk } = await coordination.connect()
  const lease = await coordination.passing(new LeaderElection(zk, layout.election).campaign())
  const take = async (): Promise<bigint> =>
    (await coordination.passing(takeTokens({ zk, layout, lease, isElected: true }))).first
  const counted = await take()
  expect(counted).toBeGreaterThanOrEqual(numberAt(0))
  const later = await take()
  expect(later).toBeGreaterThan(counted)
  expect(await coordination.passing(readPublishedToken(zk, layout))).toEqual({
    zxid: lease.fencingToken,
    token: later,
  })
})
