// @module-tag ci

import { ZooKeeper } from '@conclave/client'
import { silentLogger } from '@conclave/core'
import { SimulatedServer } from '@conclave/testing'
import { expect, test } from 'vitest'
import { KeyStore } from '../../../src/consul/store/key-store.ts'
import { put, settings } from './commands.ts'

const MINUTE_MS = 60_000

test('key store - six hours of locks and deployments leave nothing behind, and move no other index', async () => {
  const simulated = await SimulatedServer.start({ seed: 1 })
  const { clock, connectString } = simulated
  const zk = await ZooKeeper.connect(connectString, {
    platform: simulated.process().platform,
    sessionTimeoutMs: 40_000,
  })
  const [store, late] = [new KeyStore(zk, '/store', silentLogger), new KeyStore(zk, '/store', silentLogger)]
  await store.start()
  await store.write({ type: 'transaction', operations: [put('config/size', '1'), put('config/old', '1')] })
  await store.write({ type: 'delete', key: 'config/old' })
  const configIndex = store.state.indexOfPrefix('config/')
  const count = async (folder: string) => (await zk.getChildren(`/store/${folder}`)).children.length

  let longestLog = 0
  for (let n = 0; n < 360; n++) {
    // Once an hour, a holder dies, and its session expires.
    const dies = n % 60 === 0
    const id = `session-${n}`
    await store.write({
      type: 'open',
      session: settings(id, { behavior: 'delete', lockDelayMs: 15_000, ttlMs: dies ? 10_000 : 0 }),
    })
    await store.write(put(`jobs/${n}/lock`, '', { type: 'acquire', session: id }))
    const operations = [
      put(`releases/${n}/a`, ''),
      put(`releases/${n}/b`, ''),
      { type: 'deleteTree', prefix: `releases/${n - 1}/` } as const,
    ]
    await store.write({ type: 'transaction', operations })
    if (!dies) await store.write({ type: 'end', id })
    await clock.advance(MINUTE_MS)
    longestLog = Math.max(longestLog, await count('log'))
  }

  await late.start()
  for (const { state } of [store, late]) {
    expect([...state.entries.keys()].sort()).toEqual(['config/size', 'releases/359/a', 'releases/359/b'])
    expect(state.indexOfPrefix('config/')).toBe(configIndex)
  }
  expect(longestLog).toBeLessThan(200)
  expect([await count('sessions'), await count('head')]).toEqual([0, 1])
  await Promise.all([store.close(), late.close(), zk.close()])
  await simulated.close()
})
