import { ZooKeeper } from '@conclave/client'
import { deferred, sleep, type Clock } from '@conclave/core'
import { SimulatedServer } from '@conclave/testing'
import { onTestFinished } from 'vitest'
import { HealthMonitor, type HealthOptions } from '../../src/health/health-monitor.ts'
import { OwnReadiness } from '../../src/service/own-readiness.ts'
import { readShardOutages, readShardSummaries } from '../../src/shards/read-shards.ts'
import { shardOf } from '../../src/shards/shard-key.ts'
import { ShardOwner } from '../../src/shards/shard-owner.ts'
import { shardPathsOf } from '../../src/shards/shard-records.ts'
import { ShardRoute } from '../../src/shards/shard-route.ts'
import type { ShardLease, ShardOptions } from '../../src/shards/shards.ts'

interface ReplicaOptions extends ShardOptions<unknown> {
  readonly health?: HealthOptions
  readonly drainTimeoutMs?: number
}

/** Replicas without HTTP servers, in virtual time. The first has port 1, and so on. */
export async function start(count: number) {
  const simulated = await SimulatedServer.start()
  onTestFinished(() => simulated.close())
  const warnings: string[] = []
  const logger = { log: (level: string, message: string) => level === 'warn' && warnings.push(message) }
  const connect = async () => {
    const process = simulated.process()
    const zk = await ZooKeeper.connect(simulated.connectString, { platform: process.platform, logger })
    return { process, zk }
  }
  const { zk: observer } = await connect()
  const paths = shardPathsOf('shop')
  let ports = 0
  /** Each call of `advance` lets only a limited number of round trips pass. */
  const pass = async (ms: number): Promise<void> => {
    for (let left = ms; left > 0; left -= 50) await simulated.clock.advance(Math.min(left, 50))
  }
  return {
    clock: simulated.clock,
    pass,
    warnings,
    observer,
    route: new ShardRoute(observer, paths, 'shop'),
    keyOf(shard: number): string {
      for (let key = 0; ; key++) if (shardOf(`k${key}`, count) === shard) return `k${key}`
    },
    async replica(
      load: (lease: ShardLease) => unknown = () => {},
      { health, drainTimeoutMs, ...options }: ReplicaOptions = {},
    ) {
      const { process, zk } = await connect()
      const monitor = health && new HealthMonitor(process.platform, health)
      await monitor?.start()
      const registration = {
        get health() {
          return monitor?.current ?? { isHealthy: true, problem: undefined }
        },
      }
      const candidacy = {
        address: { id: 'a', address: 'a', port: ++ports, sslPort: null },
        noticeMs: 0,
        readiness: new OwnReadiness(registration, health),
      }
      const shards = new ShardOwner(zk, {
        ...options,
        paths,
        serviceName: 'shop',
        count,
        load,
        candidacy: () => candidacy,
      })
      const stopping = new AbortController()
      const serving = shards.serve({ signal: stopping.signal, drainTimeoutMs })
      for (let step = 0; step < 10; step++) await simulated.clock.advance(10)
      return { process, zk, shards, serving, stop: () => stopping.abort() }
    },
    shares: async () => (await readShardSummaries(observer))[0]!.replicas.map(({ shards }) => shards),
    outages: () => readShardOutages(observer, undefined),
  }
}

/** Returns a function that holds one of the pool's connections for a time. Callers wait in line. */
export function poolOf(clock: Clock, size: number): (ms: number) => Promise<void> {
  const waiting: (() => void)[] = []
  let free = size
  return async ms => {
    if (free-- <= 0) {
      const { promise, resolve } = deferred()
      waiting.push(resolve)
      await promise
    }
    if (ms > 0) await sleep(clock, ms)
    free++
    waiting.shift()?.()
  }
}

export const never = (): Promise<never> => new Promise(() => {})
