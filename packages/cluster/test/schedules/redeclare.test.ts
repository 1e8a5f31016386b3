import { ZooKeeper } from '@conclave/client'
import { expect, test, vi } from 'vitest'
import { planOf } from '../../src/schedules/redeclare.ts'
import { Schedules } from '../../src/schedules/schedules.ts'
import { SimulatedCoordination } from '../support/simulated-coordination.ts'

const HOUR_MS = 3_600_000
const DAY_MS = 24 * HOUR_MS

/** An expression is the hour of a daily run. The zone `east` is two hours ahead. */
function parse(hour, { timeZone }) {
  const offsetMs = (Number(hour) - (timeZone === 'east' ? 2 : 0)) * HOUR_MS
  return { next: afterMs => (Math.floor((afterMs - offsetMs) / DAY_MS) + 1) * DAY_MS + offsetMs }
}

/** Declares a daily run at 20:00, at the hour 0. No leader runs it. */
async function declared(coordination, options = {}) {
  const { simulated, layout } = coordination
  let nowMs = 0
  const { platform } = simulated.process()
  const clock = { ...platform.clock, wallMs: () => nowMs }
  const zk = await ZooKeeper.connect(simulated.connectString, { platform: { ...platform, clock } })
  const schedules = new Schedules(zk, layout, parse)
  const set = changes =>
    schedules.set('daily', { times: '20', timeZone: 'west', task: 'work', ...options, ...changes })
  await set({})
  return {
    [Symbol.asyncDispose]: () => zk.close(),
    schedules,
    set,
    setHour: hour => (nowMs = hour * HOUR_MS),
    version: async () => (await zk.exists(coordination.layout.schedule('daily'))).version,
    /** What a leader would do. */
    async plan() {
      const [schedule] = await schedules.list()
      const plan = planOf(schedule, parse(schedule.times, schedule), nowMs)
      return plan.type === 'run' ? `run ${plan.timeMs / HOUR_MS}` : `wait ${plan.untilMs / HOUR_MS}`
    },
  }
}

test.each([
  ['an hour that has passed', {}, 19, { times: '9' }, 'wait 33'],
  ['a time zone in which the hour has passed', {}, 19, { timeZone: 'east' }, 'wait 42'],
  ['an hour that is still to come', {}, 10, { times: '11' }, 'wait 11'],
  ['the same declaration after a missed run', {}, 22, {}, 'run 20'],
  ['another input after a missed run', {}, 22, { input: 1, attempts: 9 }, 'run 20'],
  ['a limit that would revive a skipped run', { maxMissed: 0 }, 22, { maxMissed: 1 }, 'wait 44'],
  ['a limit that would revive older runs', { maxMissed: 1 }, 70, { maxMissed: 5 }, 'run 68'],
])('declaration of %s - makes no run due, and keeps a due one', async (_name, first, hour, changes, plan) => {
  await using coordination = await SimulatedCoordination.start()
  await using daily = await declared(coordination, first)
  daily.setHour(hour)
  await daily.set(changes)
  expect(await daily.plan()).toBe(plan)
})

test('a schedule - stores maxLosses where older releases ignore it', async () => {
  await using coordination = await SimulatedCoordination.start()
  await using scene = await declared(coordination, { queue: 'q', key: 'k', maxLosses: 2 })
  await scene.set({})
  expect(await scene.version()).toBe(0)
  expect(await scene.schedules.list()).toMatchObject([{ keys: { key: 'k', maxLosses: 2 } }])
  const { zk } = await coordination.connect()
  expect(String((await zk.getData(coordination.layout.schedule('daily'))).data)).toContain(
    '"keys":{"key":"k"}',
  )
})

test('same declaration - writes nothing', async () => {
  await using coordination = await SimulatedCoordination.start()
  await using daily = await declared(coordination, { input: { at: new Date(0) }, priority: 1 })
  daily.setHour(22)
  await daily.set({})
  expect(await daily.version()).toBe(0)
})

test('declaration - ends no pause', async () => {
  await using coordination = await SimulatedCoordination.start()
  await using daily = await declared(coordination)
  await daily.schedules.pause('daily')
  await daily.set({})
  await daily.set({ times: '9' })
  expect(await daily.schedules.list()).toMatchObject([{ isPaused: true, times: '9' }])
})

test('machine with a late clock - revives no run by an edit or by a resumption', async () => {
  await using coordination = await SimulatedCoordination.start()
  await using daily = await declared(coordination)
  daily.setHour(22)
  await daily.set({ times: '21' })
  daily.setHour(5)
  await daily.set({ times: '20' })
  await daily.schedules.pause('daily')
  await daily.schedules.resume('daily')
  daily.setHour(23)
  expect(await daily.plan()).toBe('wait 44')
})

test('declaration without a time zone - keeps the zone of the first machine', async () => {
  await using coordination = await SimulatedCoordination.start()
  const zoneOf = async daily => (await daily.schedules.list())[0].timeZone
  const options = vi.spyOn(Intl.DateTimeFormat.prototype, 'resolvedOptions')
  try {
    options.mockReturnValue({ timeZone: 'west' })
    await using daily = await declared(coordination, { timeZone: undefined })
    options.mockReturnValue({ timeZone: 'east' })
    await daily.set({})
    expect(await zoneOf(daily)).toBe('west')
    expect((await daily.schedules.list())[0]).not.toHaveProperty('hasDefaultZone')
    await daily.set({ timeZone: 'north' })
    await daily.set({})
    expect(await zoneOf(daily)).toBe('east')
  } finally {
    options.mockRestore()
  }
})
