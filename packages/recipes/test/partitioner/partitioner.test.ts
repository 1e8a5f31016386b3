import { ZooKeeper } from '@conclave/client'
import { Partitioner, type OwnedPartition, type PartitionerOptions } from '@conclave/recipes'
import { disturb, seededRandom, SimulatedServer, type SimulatedProcess } from '@conclave/testing'
import { afterEach, beforeEach, describe, expect, test } from 'vitest'

const PARTITIONS = 60

describe('partitioner', () => {
  let simulated: SimulatedServer
  let members: {
    readonly process: SimulatedProcess
    readonly zk: ZooKeeper
    readonly partitioner: Partitioner
  }[]
  /** Every lease that was granted, by partition. */
  let grants: Map<number, OwnedPartition[]>

  beforeEach(async () => {
    simulated = await SimulatedServer.start()
    members = []
    grants = new Map()
  })

  async function join(work: PartitionerOptions['work'] = () => {}): Promise<number> {
    const process = simulated.process()
    const zk = await ZooKeeper.connect(simulated.connectString, {
      platform: process.platform,
      sessionTimeoutMs: 4_000,
    })
    const partitioner = new Partitioner(zk, '/orders', {
      partitions: PARTITIONS,
      work: owned => {
        const before = grants.get(owned.partition) ?? []
        grants.set(owned.partition, [...before, owned])
        return work(owned)
      },
    })
    await partitioner.start()
    return members.push({ process, zk, partitioner }) - 1
  }

  const shares = (): number[] => members.map(({ partitioner }) => partitioner.owned.size)
  /** How many members hold each partition now. */
  const holders = (): number[] =>
    Array.from(
      { length: PARTITIONS },
      (_, partition) => (grants.get(partition) ?? []).filter(({ lease }) => lease.isHeld()).length,
    )
  const moves = (): number => [...grants.values()].reduce((sum, list) => sum + list.length, 0)

  afterEach(async () => {
    for (const { process } of members) {
      process.thaw()
      process.heal()
    }
    const closing = Promise.all(
      members.map(async ({ zk, partitioner }) => {
        await partitioner.close()
        await zk.close()
      }),
    )
    await simulated.clock.advance(10_000)
    await closing
    await simulated.close()
    expect(simulated.clock.timers).toBe(0)
  })

  test('members join and leave - equal shares, and the fewest partitions move', async () => {
    await join()
    await join()
    await simulated.clock.advance(2_000)
    expect(shares()).toEqual([30, 30])
    expect(moves()).toBe(60)
    await join()
    await simulated.clock.advance(2_000)
    expect(shares()).toEqual([20, 20, 20])
    expect(moves()).toBe(80)
    const closing = members[0]!.partitioner.close()
    await simulated.clock.advance(2_000)
    await closing
    expect(shares()).toEqual([0, 30, 30])
    expect(moves()).toBe(100)
    expect(holders()).toEqual(Array(PARTITIONS).fill(1))
  })

  test('many partitions arrive - each function starts in its own turn of the event loop', async () => {
    const turns = new Set<number>()
    let turn = 0
    let counter = setImmediate(function count() {
      turn++
      counter = setImmediate(count)
    })
    await join(() => turns.add(turn))
    for (let step = 0; step < 10; step++) await simulated.clock.advance(200)
    clearImmediate(counter)
    expect(turns.size).toBe(PARTITIONS)
  })

  test('a partition moves - the next owner waits until the last one has finished', async () => {
    const slow = ({ signal }: OwnedPartition): Promise<void> =>
      new Promise(resolve =>
        signal.addEventListener('abort', () => simulated.clock.setTimer(10_000, () => resolve())),
      )
    await join(slow)
    await simulated.clock.advance(1_000)
    await join()
    await simulated.clock.advance(9_000)
    expect(shares()).toEqual([60, 0])
    await simulated.clock.advance(3_000)
    expect(shares()).toEqual([30, 30])
  })

  test('the znode contains no JSON - the members replace it', async () => {
    const zk = await ZooKeeper.connect(simulated.connectString, { platform: simulated.process().platform })
    await zk.create('/orders', 'no JSON')
    await zk.close()
    await join()
    await simulated.clock.advance(2_000)
    expect(shares()).toEqual([60])
  })

  test('the work fails - it is called again', async () => {
    const failures: number[] = []
    let isBroken = true
    const member = await join(({ partition }) => {
      if (isBroken && partition === 7) throw new Error('broken')
    })
    members[member]!.partitioner.on('failed', ({ partition }) => failures.push(partition))
    await simulated.clock.advance(2_000)
    expect([...new Set(failures)]).toEqual([7])
    isBroken = false
    await simulated.clock.advance(10_000)
    expect(shares()).toEqual([60])
  })

  test.each([1, 2, 3])(
    'members are frozen, late or cut off - never two owners, and in the end one (seed %d)',
    { tags: ['ci'] },
    async seed => {
      for (let i = 0; i < 3; i++) await join()
      await simulated.clock.advance(2_000)
      await disturb(
        simulated,
        members.map(({ process }) => process),
        {
          random: seededRandom(seed),
          steps: 20,
          onStep: () => expect(Math.max(...holders())).toBeLessThan(2),
        },
      )
      await simulated.clock.advance(60_000)
      expect(shares()).toEqual([20, 20, 20])
      expect(holders()).toEqual(Array(PARTITIONS).fill(1))
    },
  )
})
