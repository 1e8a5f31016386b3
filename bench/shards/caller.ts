// Calls the counters from inside the hosts' network. The benchmark drives this process through a Unix socket.

import { createServer } from 'node:http'
import { json } from 'node:stream/consumers'
import { setTimeout as sleep } from 'node:timers/promises'
import { crc32 } from 'node:zlib'
import { connectCluster } from 'conclave'

const KEYS = Array.from({ length: 10_000 }, (_, index) => `key-${index}`)
const REQUESTS_PER_SECOND = 200
const TICK_MS = 10
const FOLDER = '/service-shards/counters'

export interface Call {
  readonly shard: number
  /** Since 1970. */
  readonly sentAtMs: number
  readonly tookMs: number
  readonly failure: string | undefined
}

export interface Cost {
  readonly cpuMicroseconds: number
  readonly medianMs: number
  readonly requestsToHub: number
}

const [socket, countText] = process.argv.slice(2)
const cluster = await connectCluster({ closeOnSignal: true })
const counters = cluster.service('counters')
const shardOf = (key: string): number => crc32(key) % Number(countText)
let load: { readonly timer: NodeJS.Timeout; readonly calls: Promise<Call>[] } | undefined
let requestsToHub = 0

for (const name of [
  'exists',
  'getData',
  'getChildren',
  'create',
  'setData',
  'delete',
  'multi',
  'sync',
] as const) {
  const original = cluster.zk[name].bind(cluster.zk) as (...args: unknown[]) => unknown
  Object.assign(cluster.zk, { [name]: (...args: unknown[]) => (requestsToHub++, original(...args)) })
}

async function call(key: string, method: string): Promise<Call> {
  const sentAtMs = Date.now()
  const failure = await counters
    .fetchOwner(key, `/own/${key}`, { method })
    .then(async response => (response.ok ? void (await response.text()) : response.text()))
    .catch(String)
  return { shard: shardOf(key), sentAtMs, tookMs: Date.now() - sentAtMs, failure }
}

const commands = {
  /** The member that owns each shard. Its name starts with `host:pid`. */
  async owners(): Promise<string[]> {
    const { data } = await cluster.zk.getData(FOLDER).catch(() => ({ data: null }))
    return JSON.parse(String(data ?? '') || '[]') as string[]
  },
  /** The load is open-loop, so a shard that pauses does not slow the requests to other shards. */
  async startLoad(): Promise<null> {
    const calls: Promise<Call>[] = []
    const tick = (): void => {
      for (let index = 0; index < (REQUESTS_PER_SECOND * TICK_MS) / 1_000; index++)
        calls.push(call(KEYS[calls.length % KEYS.length]!, 'POST'))
    }
    load = { timer: setInterval(tick, TICK_MS), calls }
    await sleep(1_000)
    return null
  },
  stopLoad(): Promise<Call[]> {
    clearInterval(load!.timer)
    return Promise.all(load!.calls)
  },
  /** Reads one key of each shard. */
  read(shards: readonly number[]): Promise<Call[]> {
    const keys = new Map(KEYS.map(key => [shardOf(key), key]))
    return Promise.all(shards.flatMap(shard => (keys.has(shard) ? call(keys.get(shard)!, 'GET') : [])))
  },
  async restart(): Promise<null> {
    await cluster.restart({ trialMs: 0 })
    return null
  },
  /** The path has no route, so both methods cost the replicas the same. */
  async cost(method: 'fetch' | 'fetchOwner', requests: number): Promise<Cost> {
    const [startCpu, startRequests] = [process.cpuUsage(), requestsToHub]
    const latencies: number[] = []
    for (const key of KEYS.slice(0, requests)) {
      const startMs = performance.now()
      await (await (method === 'fetch' ? counters.fetch('/') : counters.fetchOwner(key, '/'))).text()
      latencies.push(performance.now() - startMs)
    }
    const { user, system } = process.cpuUsage(startCpu)
    const medianMs = latencies.sort((a, b) => a - b)[requests >> 1]!
    return {
      cpuMicroseconds: (user + system) / requests,
      medianMs,
      requestsToHub: requestsToHub - startRequests,
    }
  },
}

export type Commands = typeof commands

createServer((request, response) => {
  const command = commands[request.url!.slice(1) as keyof Commands] as (
    ...args: unknown[]
  ) => Promise<unknown>
  json(request)
    .then(args => command(...(args as unknown[])))
    .then(
      result => response.end(JSON.stringify(result)),
      (error: unknown) => response.writeHead(500).end(String(error)),
    )
}).listen(socket, () => console.log('ready'))
