// @module-tag ci

import { LeaderElection, type Lease } from '@conclave/recipes'
import { UsageError } from '@conclave/core'
import { expect, test } from 'vitest'
import { decodeJobRecord, encodeJobRecord } from '../../src/jobs/job-record.ts'
import type { CronParser } from '../../src/schedules/schedule-record.ts'
import { rememberTimes } from '../../src/schedules/remember-times.ts'
import { ScheduleAgenda } from '../../src/schedules/schedule-agenda.ts'
import { Scheduler } from '../../src/schedules/scheduler.ts'
import { ScheduleNotFoundError, Schedules } from '../../src/schedules/schedules.ts'
import { SimulatedCoordination, type SimulatedClient } from '../support/simulated-coordination.ts'
import { sourceOf } from '../support/stored-jobs.ts'

const MINUTE_MS = 60_000

/** The only expression is `minutely`. */
const parse: CronParser = expression => {
  if (expression !== 'minutely') throw new UsageError(`'${expression}' is no cron expression`)
  return { next: afterMs => (Math.floor(afterMs / MINUTE_MS) + 1) * MINUTE_MS }
}

interface Term extends SimulatedClient {
  readonly lease: Lease
  readonly scheduler: Scheduler
}

/** Starts a scheduler on a new leader. */
async function lead(coordination: SimulatedCoordination, parser = parse): Promise<Term> {
  const { layout } = coordination
  const client = await coordination.connect()
  const { zk } = client
  const lease = await coordination.passing(new LeaderElection(zk, layout.election).campaign())
  const scheduler = new Scheduler({ ...sourceOf(zk, layout), lease, parse: parser })
  await coordination.passing(scheduler.start())
  return { ...client, lease, scheduler }
}

/** Ends all jobs. Returns their ids, by time. */
async function finishJobs({ layout }: SimulatedCoordination, { zk }: SimulatedClient): Promise<string[]> {
  const { children } = await zk.getChildren(layout.jobs)
  for (const id of children) {
    const path = layout.job(id)
    const record = decodeJobRecord((await zk.getData(path)).data, path)
    const end = { succeeded: 1, failed: 0, finishedAtMs: 0, resultBytes: 0 }
    if (record.state === 'submitted')
      await zk.setData(path, encodeJobRecord({ ...record, state: 'finished', end }))
  }
  return [...children].sort()
}

test('scheduler - each time runs once, although leaders die, and one is deposed while it sleeps', async () => {
  await using coordination = await SimulatedCoordination.start()
  const client = await coordination.connect()
  const schedules = new Schedules(client.zk, coordination.layout, parse)
  await schedules.set('backup', { times: 'minutely', task: 'work', input: { all: true } })
  const terms = [await lead(coordination)]
  for (const fault of ['none', 'frozen', 'closed'] as const) {
    await coordination.advance(MINUTE_MS)
    const { process, lease, scheduler } = terms.at(-1)!
    if (fault === 'none') continue
    if (fault === 'frozen') process.freeze()
    else {
      await coordination.passing(scheduler.close())
      await coordination.passing(lease.release())
    }
    await finishJobs(coordination, client)
    terms.push(await lead(coordination))
    process.thaw()
  }
  await finishJobs(coordination, client)
  await coordination.advance(MINUTE_MS)
  const ids = await finishJobs(coordination, client)
  const minutes = ids.map(id => Date.parse(id.replace('backup-', '')) / MINUTE_MS)
  expect(minutes.length).toBeGreaterThan(2)
  expect(new Set(minutes).size).toBe(minutes.length)
  expect(minutes.every(Number.isInteger)).toBe(true)
  const { inputBytes, taskCount, task } = decodeJobRecord(
    (await client.zk.getData(coordination.layout.job(ids[0]!))).data,
    ids[0]!,
  )
  expect([task, taskCount, inputBytes]).toEqual(['work', 1, '{"all":true}'.length])
  for (const { scheduler } of terms) await coordination.passing(scheduler.close())
})

test('scheduler - runs do not overlap, and only the newest missed one is made up for', async () => {
  await using coordination = await SimulatedCoordination.start()
  const client = await coordination.connect()
  const schedules = new Schedules(client.zk, coordination.layout, parse)
  await schedules.set('backup', { times: 'minutely', task: 'work' })
  const { scheduler } = await lead(coordination)
  await coordination.advance(5 * MINUTE_MS)
  expect(await finishJobs(coordination, client)).toHaveLength(1)
  await coordination.advance(1_000)
  const ids = await finishJobs(coordination, client)
  const [first, second] = ids.map(id => Date.parse(id.replace('backup-', '')) / MINUTE_MS)
  expect(ids).toHaveLength(2)
  expect(second! - first!).toBe(4)
  await coordination.passing(scheduler.close())
})

test('schedules - can be replaced, paused, resumed and removed', async () => {
  await using coordination = await SimulatedCoordination.start()
  const client = await coordination.connect()
  const schedules = new Schedules(client.zk, coordination.layout, parse)
  expect(await schedules.list()).toEqual([])
  await expect(schedules.set('backup', { times: 'never', task: 'work' })).rejects.toThrow(UsageError)
  await expect(schedules.set('a/b', { times: 'minutely', task: 'work' })).rejects.toThrow(UsageError)
  const { scheduler } = await lead(coordination)
  await schedules.set('backup', { times: 'minutely', task: 'work', timeZone: 'UTC' })
  await schedules.pause('backup')
  await coordination.advance(3 * MINUTE_MS)
  expect(await finishJobs(coordination, client)).toEqual([])
  expect(await schedules.list()).toMatchObject([{ name: 'backup', isPaused: true, next: undefined }])
  await schedules.resume('backup')
  await schedules.set('backup', { times: 'minutely', task: 'other', timeZone: 'UTC' })
  const [info] = await schedules.list()
  await coordination.advance(MINUTE_MS)
  expect(await finishJobs(coordination, client)).toEqual([`backup-${info!.next!.replace('.000', '')}`])
  await schedules.remove('backup')
  await coordination.advance(MINUTE_MS)
  expect(await finishJobs(coordination, client)).toHaveLength(1)
  for (const change of ['pause', 'resume', 'remove'] as const) {
    await expect(schedules[change]('backup')).rejects.toThrow(ScheduleNotFoundError)
  }
  await coordination.passing(scheduler.close())
})

test('schedules - a removal succeeds though its reply is lost', async () => {
  await using coordination = await SimulatedCoordination.start()
  const { zk } = await coordination.connect()
  const schedules = new Schedules(zk, coordination.layout, parse)
  await schedules.set('backup', { times: 'minutely', task: 'work' })
  coordination.simulated.network.last.cutAfter('toClient', 1)
  await coordination.passing(schedules.remove('backup'))
  expect(await schedules.list()).toEqual([])
  await expect(schedules.remove('backup')).rejects.toThrow(ScheduleNotFoundError)
})

test('schedules - a list can have a prefix and a limit', async () => {
  await using coordination = await SimulatedCoordination.start()
  const schedules = new Schedules((await coordination.connect()).zk, coordination.layout, parse)
  for (const name of ['ab', 'b', 'a', 'ac']) await schedules.set(name, { times: 'minutely', task: 'work' })
  const names = async options => (await schedules.list(options)).map(({ name }) => name)
  expect(await names({ prefix: 'a' })).toEqual(['a', 'ab', 'ac'])
  expect(await names({ prefix: 'a', limit: 1 })).toEqual(['a'])
  await expect(names({ limit: 0 })).rejects.toThrow(UsageError)
})

test('scheduler - a change makes it look at no other schedule', async () => {
  await using coordination = await SimulatedCoordination.start()
  const { zk } = await coordination.connect()
  const asked: string[] = []
  const distant: CronParser = times => ({ next: () => void asked.push(times) })
  const schedules = new Schedules(zk, coordination.layout, distant)
  for (const name of ['a', 'b', 'c']) await schedules.set(name, { times: name, task: 'work' })
  const { scheduler } = await lead(coordination, distant)
  await coordination.advance(1_000)
  expect(new Set(asked.splice(0))).toEqual(new Set('abc'))
  await schedules.set('b', { times: 'other', task: 'work' })
  await coordination.advance(MINUTE_MS)
  expect(new Set(asked)).toEqual(new Set(['other']))
  await coordination.passing(scheduler.close())
})

test('agenda - gives each name once, at the earliest of its times, also after many outdated entries', () => {
  const agenda = new ScheduleAgenda()
  for (let atMs = 5_000; atMs >= 10; atMs--) agenda.lookAt('often', atMs)
  for (const [name, atMs] of [
    ['late', 30],
    ['early', 5],
    ['early', 40],
    ['never', Infinity],
  ])
    agenda.lookAt(name, atMs)
  expect([agenda.takeDue(4, 9), agenda.takeDue(30, 2), agenda.takeDue(1e9, 9)]).toEqual([
    [],
    ['early', 'often'],
    ['late'],
  ])
  expect(agenda.nextAtMs).toBe(Infinity)
})

test('times - the remembered answers are those of the expression', () => {
  const times = rememberTimes(parse)({ times: 'minutely', timeZone: 'UTC' })
  const moments = [30_000, 59_999, 60_000, 29_999, 0, -1, 300_000, 120_000, 119_999]
  expect(moments.map(atMs => times.next(atMs))).toEqual(moments.map(atMs => parse('minutely', {}).next(atMs)))
})
