// @module-tag ci

import { once } from 'node:events'
import { fileURLToPath } from 'node:url'
import * as client from '@conclave/client'
import { readTreeAt } from '@conclave/server'
import { EmbeddedServerProcess, SimulatedServer, TestProcess } from '@conclave/testing'
import {
  connect,
  connectCluster,
  decodeInstance,
  encodeInstance,
  FrameDecoder,
  LeaderElection,
  randomly,
  Registration,
  roundRobin,
  sequenceOf,
  ServiceCache,
  ServiceProvider,
  ServiceRegistry,
  sticky,
  StoredJob,
  ZooKeeper,
} from 'conclave'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'

// What programs of release a387db4 do, and later programs do in another way.

const bin = fileURLToPath(new URL('../../../packages/conclave/bin/conclave.js', import.meta.url))
const tasks = fileURLToPath(new URL('../../cluster/support/tasks.js', import.meta.url))
let server: EmbeddedServerProcess

beforeAll(async () => {
  server = await EmbeddedServerProcess.start()
})

afterAll(() => server.close())

async function run(...args: string[]): Promise<{ code: number | null; stdout: string; stderr: string }> {
  const program = new TestProcess(process.execPath, args)
  const { code } = await program.ended
  return { code, stdout: program.stdout, stderr: program.stderr }
}

const instance = (id: string, status = 'up') => ({
  ...{ serviceName: 'web', address: '127.0.0.1', port: 80, payload: null, registeredAtMs: 0 },
  id,
  status,
})

describe('leases', () => {
  test('a387db4 - a listener that is added after isHeld hears of the end, once', async () => {
    const simulated = await SimulatedServer.start()
    const frozen = simulated.process()
    const zk = await ZooKeeper.connect(simulated.connectString, { platform: frozen.platform })
    const lease = await new LeaderElection(zk, '/election').campaign()
    const heard: string[] = []
    lease.signal.addEventListener('abort', () => heard.push('early'))
    frozen.freeze()
    await simulated.clock.advance(20_000)

    expect([lease.signal.aborted, lease.isHeld(), lease.signal.aborted]).toEqual([false, false, true])
    const removed = () => heard.push('removed')
    lease.signal.addEventListener('abort', removed)
    lease.signal.removeEventListener('abort', removed)
    lease.signal.addEventListener('abort', event => heard.push(`late: ${event.target.reason.code}`))
    await once(lease.signal, 'abort')
    frozen.thaw()
    await simulated.clock.advance(1_000)
    expect(heard).toEqual(['early', 'late: LEASE_ENDED'])
    await zk.close()
    await simulated.close()
  })

  test('a387db4 - a lease has the version of its znode', async () => {
    await using zk = await connect(server.connectString)
    const lease = await new LeaderElection(zk, '/version').campaign()
    expect(lease.version).toBe((await zk.exists(lease.path))!.version)
  })
})

test('a387db4 - ZooKeeper is the class of all sessions', async () => {
  await using zk = await client.ZooKeeper.connect(server.connectString)
  expect(zk).toBeInstanceOf(ZooKeeper)
  expect({}).not.toBeInstanceOf(ZooKeeper)
  expect(ZooKeeper.prototype).toBe(Object.getPrototypeOf(zk))
  expect([typeof ZooKeeper, ZooKeeper.name]).toEqual(['function', 'ZooKeeper'])
})

describe('jobs', () => {
  test('a387db4 - maxAttempts is an option, and a field of records and of status --json', async () => {
    await using cluster = await connectCluster({ connect: server.connectString, cluster: 'attempts' })
    const job = await cluster.submit('double', [1], { maxAttempts: 7 })
    expect(job).toBeInstanceOf(StoredJob)
    await job.pause()
    expect(await job.record()).toMatchObject({ attempts: 7, maxAttempts: 7 })
    const { stdout } = await run(bin, 'status', '-c', server.connectString, '--cluster', 'attempts', '--json')
    expect(JSON.parse(stdout).jobs).toMatchObject([{ attempts: 7, maxAttempts: 7 }])
  })

  test('a387db4 - run has --max-attempts', async () => {
    const options = ['--nodes', '1', '--input', tasks, '--envelope']
    const { code, stdout } = await run(bin, 'run', `${tasks}#fails`, ...options, '--max-attempts', '2')
    expect([code, JSON.parse(stdout).attempt]).toEqual([1, 2])
  })
})

describe('discovery', () => {
  const picks = (provider: ServiceProvider, count: number) =>
    Array.from({ length: count }, () => provider.pick()?.id)

  test('a387db4 - a provider chooses from a list without a start, in the order of the ids', () => {
    const cache = { current: [instance('b'), instance('a'), instance('x', 'outOfService')] }
    expect(picks(new ServiceProvider(cache), 4)).toEqual(['a', 'b', 'a', 'b'])
    const provider = new ServiceProvider(cache, { strategy: sticky(roundRobin()) })
    expect(picks(provider, 2)).toEqual(['a', 'a'])
    cache.current = [instance('b')]
    expect(picks(provider, 1)).toEqual(['b'])
  })

  test('a387db4 - strategies have pick, and randomly takes random numbers', () => {
    const list = [instance('a'), instance('b')]
    const rolls = [0, 0.99, 0.49]
    const strategy = randomly({ bytes: length => new Uint8Array(length), float: () => rolls.shift()! })
    expect([0, 1, 2].map(() => strategy.pick(list)?.id)).toEqual(['a', 'b', 'a'])
    expect(roundRobin().pick([])).toBeUndefined()
  })

  test('a387db4 - a program builds its own registration, cache and strategy', async () => {
    await using zk = await connect(server.connectString)
    for (const id of ['a', 'b']) await new Registration(zk, `/services/web/${id}`, instance(id)).start()
    await using cache = new ServiceCache(zk, '/services/web')
    await cache.start()
    const strategy = { pick: instances => instances.find(({ id }) => id === 'b') }
    expect(new ServiceProvider(cache, { strategy }).pick()).toMatchObject(instance('b'))
    await using provider = new ServiceRegistry(zk, '/services').provider('web', {
      strategy: sticky(strategy),
    })
    await provider.start()
    expect(provider.pick()?.id).toBe('b')
  })

  test('a387db4 - instances are encoded without the later fields, and decoded without an id', () => {
    const encoded = Buffer.from(encodeInstance(instance('a')))
    expect([encoded].map(decodeInstance)).toMatchObject([instance('a')])
  })
})

test('a387db4 - sequenceOf takes a prefix', () => {
  expect(sequenceOf('lock-0000000007', 'lock-')).toBe(7)
  expect(sequenceOf('lock-000000007', 'lock')).toBe(-7)
  expect(sequenceOf('other-0000000007', 'lock-')).toBeUndefined()
  expect(['a-0000000001', 'b-0000000002'].map(sequenceOf)).toEqual([1, 2])
})

test('a387db4 - the limit of a frame decoder can grow', () => {
  const decoder = new FrameDecoder(1)
  decoder.maxFrameBytes = 2
  const lengths: number[] = []
  decoder.push(Buffer.from([0, 0, 0, 2, 7, 7]), (_buffer, start, end) => void lengths.push(end - start))
  expect(lengths).toEqual([2])
})

test('a387db4 - a past znode has version, mzxid and mtimeMs', async () => {
  await using zk = await connect(server.connectString)
  await zk.create('/past')
  const stat = await zk.setData('/past', 'text')
  const tree = await readTreeAt(server.dataDir, Number(stat.mzxid))
  expect(tree.get('/past')).toMatchObject({ version: 1, mzxid: Number(stat.mzxid), mtimeMs: stat.mtime })
})
