// @module-tag ci

import { ZooKeeper } from '@conclave/client'
import { deferred, realClock } from '@conclave/core'
import { eventually, FaultProxy, inMemoryServer } from '@conclave/testing'
import { expect, onTestFinished, test } from 'vitest'
import { cron } from '@conclave/host/connect/cron'
import { cronCoordinator } from '../../src/adapters/cron-once/cron-coordinator.ts'
import { oncePerCluster } from '../../src/adapters/cron-once/once-per-cluster.ts'
import { tickFinder, type TimerTimes } from '../../src/adapters/cron-once/tick-times.ts'

const START_MS = Date.parse('2030-01-01T00:00Z')

/** `fire` sets the replica's wall clock, and fires its timer. */
async function scene(times: TimerTimes = '* * * * * *', job: () => unknown = () => {}) {
  const server = await inMemoryServer()
  const proxy = await FaultProxy.start(server.endpoint)
  onTestFinished(async () => void (await Promise.all([proxy.close(), server.close()])))
  const [runs, warnings]: [number[], string[]] = [[], []]
  const logger = { log: (level: string, message: string) => level === 'warn' && warnings.push(message) }
  const replica = async () => {
    let nowMs = START_MS
    const platform = { clock: { ...realClock, wallMs: () => nowMs } }
    const zk = await ZooKeeper.connect(`127.0.0.1:${proxy.endpoint.port}`, { platform, logger })
    onTestFinished(() => zk.close())
    const once = oncePerCluster(
      zk,
      'report',
      times,
      async (second: number) => (runs.push(second), await job(), 'ran'),
    )
    return { zk, fire: (second: number) => ((nowMs = START_MS + second * 1_000), once(second)) }
  }
  return { server, proxy, runs, warnings, replica }
}

test.each<[TimerTimes, string, string]>([
  ['* * * * * *', '2030-01-01T03:00:07.600Z', '2030-01-01T03:00:07'],
  ['* * * * * *', '2030-01-01T03:00:06.998Z', '2030-01-01T03:00:07'],
  ['0/20 * * * * *', '2030-01-01T03:00:41Z', '2030-01-01T03:00:40'],
  ['@Minutely', '2030-01-01T03:00:41Z', '2030-01-01T03:00:00'],
  ['* * * feb/3 *', '2030-05-15T03:00:41Z', '2030-05-15T03:00:00'],
  ['@minutely', '2030-01-01T03:00:41Z', '2030-01-01T03:00:00'],
  [cron('0 3 * * *', { timeZone: 'UTC' }), '2030-01-01T05:00Z', '2030-01-01T03:00:00'],
  [cron('0 3 * * *', { timeZone: 'UTC' }), '2030-01-01T02:59:55Z', '2030-01-01T03:00:00'],
  [cron('*/20 * * * *', { timeZone: 'Europe/Berlin' }), '2030-10-27T01:20:01Z', '2030-10-27T01:20:00'],
  [60_000, '2030-01-01T03:00:59Z', '2030-01-01T03:00:00'],
])('ticks - a timer for %j that fires at %s serves the tick %s', (times, now, tick) => {
  expect(tickFinder(times)(Date.parse(now))).toBe(Date.parse(`${tick}Z`))
})

test('oncePerCluster - each tick runs once, although clocks differ and replicas restart', async () => {
  const { runs, replica } = await scene()
  const [slow, punctual] = [await replica(), await replica()]
  for (let second = 0; second < 12; second++) {
    // This replica's first ticks lie ahead of those that the others have yet to run.
    const fast = await replica()
    await Promise.all([fast.fire(second + 4), punctual.fire(second + 2.3), slow.fire(second)])
    await fast.zk.close()
  }
  expect(runs.map(Math.floor).sort((a, b) => a - b)).toEqual(Array.from({ length: 16 }, (_, i) => i))
})

test('oncePerCluster - one of many simultaneous timers runs, and only it gets the result', async () => {
  const { replica } = await scene(10_000)
  const replicas = await Promise.all(Array.from({ length: 8 }, replica))
  expect((await Promise.all(replicas.map(({ fire }, i) => fire(i)))).filter(Boolean)).toEqual(['ran'])
})

test('oncePerCluster - an evicted tick does not run again, and a clock in the future blocks nobody', async () => {
  const { replica } = await scene()
  const [first, second] = [await replica(), await replica()]
  for (let i = 0; i <= 100; i++) await first.fire(i)
  expect(await second.fire(0)).toBeUndefined()
  for (let i = 0; i < 100; i++) await first.fire(86_400 + i)
  expect(await second.fire(101)).toBe('ran')
})

test('oncePerCluster - a claim whose reply is lost still runs', async () => {
  const { server, replica } = await scene()
  const { zk, fire } = await replica()
  const setData = zk.setData.bind(zk)
  zk.setData = async (...write) => {
    zk.setData = setData
    await setData(...write)
    const lost = setData('/ticks', '')
    server.dropConnections()
    return lost
  }
  expect(await fire(0)).toBe('ran')
})

test('oncePerCluster - in an outage, the latest tick waits, and earlier ticks are skipped with a warning', async () => {
  const { proxy, runs, warnings, replica } = await scene()
  const { fire } = await replica()
  proxy.refuse()
  proxy.cut()
  const [early, late] = [fire(0), fire(1)]
  expect(await early).toBeUndefined()
  expect(warnings).toContain('this replica skips a tick of report, because it could not claim it')
  proxy.heal()
  expect([await late, runs]).toEqual(['ran', [1]])
})

test('oncePerCluster - a shutdown waits for the running tick, and leaves the next tick to the others', async () => {
  const gate = deferred()
  const { runs, replica } = await scene(1_000, () => gate.promise)
  const [leaving, staying] = [await replica(), await replica()]
  const running = leaving.fire(0).then(() => leaving.zk.state)
  await eventually(() => runs.length === 1)
  const closing = leaving.zk.close()
  expect(await leaving.fire(1)).toBeUndefined()
  await leaving.zk.exists('/')
  gate.resolve()
  expect([await running, await staying.fire(1)]).toEqual(['connected', 'ran'])
  await closing
})

test('oncePerCluster - a shutdown in an outage does not wait for a claim', async () => {
  const { proxy, runs, replica } = await scene()
  const { zk, fire } = await replica()
  proxy.refuse()
  proxy.cut()
  await eventually(() => zk.state !== 'connected')
  const [waiting, closing] = [fire(0), zk.close()]
  proxy.heal()
  await Promise.all([waiting, closing])
  expect(runs).toEqual([])
})

test('oncePerCluster - passes an error on, and warns of a timer that does not match its times', async () => {
  const { warnings, replica } = await scene('0 * * * *', () => Promise.reject(new Error('no disk')))
  const { fire } = await replica()
  await expect(fire(0)).rejects.toThrow('no disk')
  for (const second of [60, 120, 180]) await fire(second)
  expect(warnings).toEqual([expect.stringContaining('fires more often than its times say')])
})

test('oncePerCluster - refuses bad arguments at once', async () => {
  const { zk } = await (await scene()).replica()
  const job = () => {}
  expect(() => oncePerCluster(Promise.resolve(zk) as never, 'a', 1, job)).toThrow('needs the awaited result')
  expect(() => oncePerCluster(zk, '', 1, job)).toThrow('not a valid job name')
  expect(() => oncePerCluster(zk, 'a', 'daily', job)).toThrow('no cron expression')
  for (const times of [0, NaN, null, {}])
    expect(() => oncePerCluster(zk, 'a', times as never, job)).toThrow('must be a cron expression')
  expect(() => oncePerCluster(zk, 'a', job as never, undefined as never)).toThrow('the times and a function')
  await expect(cronCoordinator(zk).shouldRun('report')).rejects.toThrow('not a key of node-cron')
})
