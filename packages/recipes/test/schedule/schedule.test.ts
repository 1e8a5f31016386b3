import { ZooKeeper } from '@conclave/client'
import { sleep } from '@conclave/core'
import {
  readSchedule,
  Schedule,
  type Lease,
  type ScheduledRun,
  type ScheduleOptions,
} from '@conclave/recipes'
import { disturb, seededRandom, SimulatedServer, type SimulatedProcess } from '@conclave/testing'
import { afterEach, beforeEach, describe, expect, test } from 'vitest'

const MINUTE_MS = 60_000
const minutely = { next: (afterMs: number) => (Math.floor(afterMs / MINUTE_MS) + 1) * MINUTE_MS }

describe('schedule', () => {
  let simulated: SimulatedServer
  const members: {
    readonly process: SimulatedProcess
    readonly zk: ZooKeeper
    readonly schedule: Schedule
  }[] = []
  /** The member and the minute of each run. */
  const runs: [member: number, minute: number, attempt: number][] = []
  let work: (run: ScheduledRun) => unknown

  const minuteOf = (time: Date): number => time.getTime() / MINUTE_MS

  async function join(options: Partial<ScheduleOptions> = {}): Promise<void> {
    const process = simulated.process()
    const zk = await ZooKeeper.connect(simulated.connectString, {
      platform: process.platform,
      sessionTimeoutMs: 4_000,
    })
    const member = members.length
    const schedule = new Schedule(zk, '/backup', {
      times: minutely,
      run: run => {
        runs.push([member, minuteOf(run.time), run.attempt])
        return work(run)
      },
      ...options,
    })
    schedule.start()
    members.push({ process, zk, schedule })
    await simulated.clock.advance(100)
  }

  beforeEach(async () => {
    simulated = await SimulatedServer.start()
    runs.length = members.length = 0
    work = () => {}
  })

  afterEach(async () => {
    for (const { process } of members) {
      process.thaw()
      process.heal()
    }
    const closing = Promise.all(
      members.map(async ({ zk, schedule }) => {
        await schedule.close()
        await zk.close()
      }),
    )
    await simulated.clock.advance(10_000)
    await closing
    await simulated.close()
    expect(simulated.clock.timers).toBe(0)
  })

  test('several processes - each time runs once', { tags: ['ci'] }, async () => {
    const first = Math.floor(simulated.clock.wallMs() / MINUTE_MS) + 1
    await join()
    await join()
    await join()
    await simulated.clock.advance(3 * MINUTE_MS)
    expect(runs).toEqual([first, first + 1, first + 2].map(minute => [0, minute, 1]))
    expect(await readSchedule(members[1]!.zk, '/backup')).toMatchObject({ state: 'succeeded', attempt: 1 })
  })

  test(
    'new times - their past times do not count as missed, but later ones do',
    { tags: ['ci'] },
    async () => {
      const startMs = simulated.clock.wallMs()
      const every10From = minute => ({
        next(afterMs) {
          const firstMs = startMs + minute * MINUTE_MS
          return firstMs + (Math.floor((afterMs - firstMs) / (10 * MINUTE_MS)) + 1) * 10 * MINUTE_MS
        },
      })
      await join({ times: every10From(8) })
      await simulated.clock.advance(5 * MINUTE_MS)
      await members[0].schedule.close()
      await join({ times: every10From(3) })
      await members[1].schedule.close()
      expect(runs).toEqual([])
      await simulated.clock.advance(10 * MINUTE_MS)
      await join({ times: every10From(3) })
      expect(runs).toEqual([[2, minuteOf(new Date(startMs + 13 * MINUTE_MS)), 1]])
    },
  )

  test.each(['no JSON', '{}', '[]', '{"time":"soon","state":"waiting"}'])(
    'the znode contains %s - the schedule begins anew',
    async data => {
      const zk = await ZooKeeper.connect(simulated.connectString, { platform: simulated.process().platform })
      await zk.create('/backup', data)
      await zk.close()
      await join()
      await simulated.clock.advance(2 * MINUTE_MS)
      expect(runs).toHaveLength(2)
    },
  )

  test('the holder is cut off between two times - another process goes on', { tags: ['ci'] }, async () => {
    await join()
    await join()
    await simulated.clock.advance(MINUTE_MS)
    members[0]!.process.hold()
    await simulated.clock.advance(2 * MINUTE_MS)
    expect(runs.map(([member]) => member)).toEqual([0, 1, 1])
    expect(runs[2]![1] - runs[0]![1]).toBe(2)
  })

  test.each([
    [1, 1],
    [2, 2],
  ])('the holder is cut off in a run, with %d attempts - it runs %d times', async (attempts, count) => {
    let isAborted = false
    work = ({ attempt, signal }) =>
      attempt > 1 ||
      new Promise((_, reject) =>
        signal.addEventListener('abort', () => {
          isAborted = true
          reject(signal.reason as Error)
        }),
      )
    await join({ attempts })
    await join({ attempts })
    await simulated.clock.advance(MINUTE_MS)
    members[0]!.process.hold()
    await simulated.clock.advance(20_000)
    expect(isAborted).toBe(true)
    const minute = runs[0]![1]
    expect(runs.filter(run => run[1] === minute)).toHaveLength(count)
  })

  test('a run takes longer than the time between two - runs do not overlap, and the newest missed one follows', async () => {
    let running = 0
    let maxRunning = 0
    work = async ({ signal }) => {
      maxRunning = Math.max(maxRunning, ++running)
      await sleep(simulated.clock, 2.4 * MINUTE_MS, signal)
      running--
    }
    await join()
    await simulated.clock.advance(6 * MINUTE_MS)
    const first = runs[0]![1]
    expect(runs.map(([, minute]) => minute - first)).toEqual([0, 2, 4])
    expect(maxRunning).toBe(1)
  })

  test.each([1, 2, 3])(
    'processes are frozen, late or cut off - no time runs twice, and no two runs hold a lease (seed %d)',
    { tags: ['ci'] },
    async seed => {
      const leases: Lease[] = []
      const held = (): number => leases.filter(lease => lease.isHeld()).length
      work = async ({ lease, signal }) => {
        if (!leases.includes(lease)) leases.push(lease)
        await sleep(simulated.clock, 10_000, signal)
      }
      for (let i = 0; i < 3; i++) await join()
      await disturb(
        simulated,
        members.map(({ process }) => process),
        {
          random: seededRandom(seed),
          steps: 60,
          maxStepMs: 20_000,
          onStep: () => expect(held()).toBeLessThan(2),
        },
      )
      await simulated.clock.advance(3 * MINUTE_MS)
      const minutes = runs.map(([, minute]) => minute)
      expect(minutes).toEqual([...new Set(minutes)].sort((a, b) => a - b))
      expect(minutes.at(-1)).toBe(Math.floor(simulated.clock.wallMs() / MINUTE_MS))
    },
  )

  test('a run fails - the error is recorded, and the next time runs', async () => {
    work = () => Promise.reject(new Error('no space'))
    await join()
    await simulated.clock.advance(MINUTE_MS)
    expect(await readSchedule(members[0]!.zk, '/backup')).toMatchObject({
      state: 'failed',
      error: 'no space',
    })
    await simulated.clock.advance(MINUTE_MS)
    expect(runs).toHaveLength(2)
  })
})
