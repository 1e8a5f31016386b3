import { ZooKeeper } from '@conclave/client'
import { blockTtlLocks } from '@conclave/recipes'
import { SimulatedServer } from '@conclave/testing'
import { expect, test } from 'vitest'
import { KeyStore } from '../../../src/consul/store/key-store.ts'
import { put, settings } from './commands.ts'

test('key store - after a restore, a session acquires no key for its time to live and its lock delay', async () => {
  const simulated = await SimulatedServer.start({ seed: 1 })
  const zk = await ZooKeeper.connect(simulated.connectString, { platform: simulated.process().platform })
  const logged: string[] = []
  const store = new KeyStore(zk, '/store', {
    log: (level, message) => void (level === 'warn' && logged.push(message)),
  })
  await store.start()
  await store.write({ type: 'open', session: settings('a', { lockDelayMs: 1_000, ttlMs: 10_000 }) })
  const acquire = (key: string) => put(key, '', { type: 'acquire', session: 'a' })
  await store.write(acquire('own'))
  await blockTtlLocks(zk)

  for (let step = 0; step < 17; step++) await simulated.clock.advance(647)
  expect(await store.write(acquire('own'))).toEqual({ type: 'done' })
  expect(await store.write(acquire('new'))).toEqual({ type: 'refused' })
  expect((await store.write({ type: 'transaction', operations: [acquire('new')] })).type).toBe('rolledBack')
  await simulated.clock.advance(1)
  expect(await store.write(acquire('new'))).toEqual({ type: 'done' })
  expect(logged).toEqual([expect.stringContaining('after a restore')])
  await Promise.all([store.close(), zk.close()])
  await simulated.close()
})
