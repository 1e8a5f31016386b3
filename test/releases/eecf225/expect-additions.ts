import { serveRegistry } from '@conclave/registry'
import { ZooKeeper } from 'conclave'
import { Counter, TtlLocks } from 'conclave/recipes'
import { expect } from 'vitest'
import { consulApi } from '../../registry/consul/support.ts'
import { urlOf } from '../data/hub-access.mjs'
import { AUTH } from '../data/writing.mjs'
import { connectAs, today } from '../expect-cluster.ts'

const EXPIRES_AT_MS = Date.UTC(2120, 0)

/** Checks what 0.6.0 was the first to store. Removes its schedule, so that `expectCluster` can follow. */
export async function expectAdditions(addresses: readonly string[], source: string): Promise<void> {
  await using cluster = await connectAs('operator', addresses)
  await using app = await connectAs('app', addresses)
  // A backup leaves out the fleet's settings.
  if (source !== 'backup') expect(await cluster.status()).toMatchObject({ target: { min: 0, max: 3 } })
  expect((await cluster.queue('tasks').task('lost').info()).history).toMatchObject([
    { state: 'lost', isInterrupted: true },
  ])
  if (source !== 'three hubs') {
    const backlog = cluster.queue('backlog')
    const infos = await Promise.all(['n300', 'n301'].map(id => backlog.task(id).info()))
    expect(infos.map(({ expiresAtMs }) => expiresAtMs)).toEqual([undefined, EXPIRES_AT_MS])
  }
  await expectQueues(cluster)
  await expectSchedule(cluster)
  await expectZnodes(app.zk, source)
  await expect(app.zk.getData('/private')).rejects.toMatchObject({ code: 'NO_AUTH' })
  await using owner = await ZooKeeper.connect(urlOf('app', addresses), { auth: AUTH })
  expect(String((await owner.getData('/private')).data)).toBe('mine')
}

async function expectQueues(cluster): Promise<void> {
  const [codes, alerts] = [cluster.queue('codes'), cluster.queue('alerts')]
  expect(await codes.stats()).toMatchObject({
    expired: 1,
    dead: 1,
    settings: { failureTask: { task: 'echo', queue: 'alerts' }, leaseMs: 20_000 },
  })
  expect(await codes.task('expired').info()).toMatchObject({
    state: 'failed',
    error: { code: 'TASK_EXPIRED' },
  })
  expect(await codes.task('expired').input()).toBe('late')
  expect(await codes.task('waiting').info()).toMatchObject({ expiresAtMs: EXPIRES_AT_MS })

  await codes.work({ halts: today, fails: () => Promise.reject(new Error('no')) })
  expect(await codes.task('waiting').result()).toEqual(today(2))
  await expect((await codes.add('fails', null, { id: 'new', attempts: 1 })).result()).rejects.toThrow('no')

  const failures: unknown[] = []
  await alerts.work({ echo: failure => void failures.push(failure) }, { concurrency: 1 })
  await alerts.drained()
  expect(failures).toMatchObject([
    { ownId: 'expired', queue: 'codes', error: { code: 'TASK_EXPIRED' } },
    { ownId: 'dead', task: 'picky', error: { message: '1 is odd' } },
    { ownId: 'new' },
  ])
}

async function expectSchedule(cluster): Promise<void> {
  expect(await cluster.schedules.list({ prefix: 'expiring' })).toMatchObject([
    { queue: 'yearly', input: 9, isPaused: true, keys: { expiresInMs: 3_600_000 } },
  ])
  const { taskId } = await cluster.schedules.runNow('expiring')
  expect(await cluster.task(taskId).info()).toMatchObject({ expiresAtMs: expect.any(Number) })
  await cluster.schedules.remove('expiring')
}

async function expectZnodes(zk, source: string): Promise<void> {
  expect(await new Counter(zk, '/counter').add()).toBe(42n)
  const item = await zk.create('/sequence/item-', null, { mode: 'persistentSequential' })
  expect(item.path).toBe('/sequence/item-0000000001')
  const owner = source === 'backup' ? 'restored:pipeline' : 'pipeline'
  expect(await new TtlLocks(zk, '/deploys').release('staging', { owner })).toBe(true)

  await using registry = await serveRegistry(zk, { consul: 0 })
  const consul = consulApi(registry.endpoints.consul!.port)
  expect((await consul.get('kv/app/colour')).json).toMatchObject([{ Value: btoa('red'), Flags: 7 }])
  expect(await consul.passing('web', '&consistent')).toEqual(['web'])
}
