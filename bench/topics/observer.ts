// A process that runs the subscribers, or takes locks.

import { setTimeout as sleep } from 'node:timers/promises'
import { connectCluster } from 'conclave'
import { nowMs, SYSTEMS, type Client, type Message, type SystemName } from './systems.ts'

const PROGRESS_MESSAGES = 250
/** A prime, so that the samples cover all subscribers. */
const SAMPLE_EVERY = 7

let clients: Client[] = []
let seen = { received: 0, gaps: 0, latenciesMs: [] as number[] }

const median = (values: readonly number[]): number =>
  values.toSorted((a, b) => a - b)[values.length >> 1] ?? NaN

export interface Observer {
  open(system: SystemName, address: string, count: number): Promise<void>
  /** Returns the figures since the last report. */
  report(): { delivered: number; gaps: number; latencyMs: number }
  close(): Promise<unknown>
  /** Resolves with the median time to acquire a lock. */
  lock(connect: string, forMs: number): Promise<number>
}

const observer: Observer = {
  async open(system, address, count) {
    let total = 0
    const onMessage = ({ sentAtMs }: Message): void => {
      if (++seen.received % SAMPLE_EVERY === 0) seen.latenciesMs.push(nowMs() - sentAtMs)
      if (++total % (PROGRESS_MESSAGES * count) === 0) process.send!({ delivered: total / count })
    }
    for (clients = []; clients.length < count;) {
      clients.push(await SYSTEMS[system](address))
      await clients.at(-1)!.subscribe(onMessage, () => seen.gaps++)
    }
  },
  report() {
    const { received, gaps, latenciesMs } = seen
    seen = { received: 0, gaps: 0, latenciesMs: [] }
    return { delivered: received / clients.length, gaps, latencyMs: median(latenciesMs) }
  },
  close: () => Promise.all(clients.map(client => client.close())),
  async lock(connect, forMs) {
    await using cluster = await connectCluster({ connect })
    const timesMs: number[] = []
    for (const endMs = nowMs() + forMs; nowMs() < endMs; await sleep(10)) {
      const startMs = nowMs()
      await cluster.lock('bench').withLock(() => timesMs.push(nowMs() - startMs))
    }
    return median(timesMs)
  },
}

process.on('disconnect', () => process.exit())
process.on('message', ([name, ...args]: [keyof Observer, ...unknown[]]) => {
  void Promise.resolve(Reflect.apply(observer[name], observer, args)).then(reply => process.send!({ reply }))
})
