// Compares topics on a hub with Redis Streams and Redis pub/sub. It prints the rows of the table in docs/performance.md.

import { fork } from 'node:child_process'
import { setTimeout as sleep } from 'node:timers/promises'
import { freePort, temporaryFolder, TestProcess } from '@conclave/testing'
import { Choice, readArguments } from '../arguments.ts'
import { cpuSecondsOfTree } from '../cpu-time.ts'
import { startHubProcess } from '../support/hub-process.ts'
import type { Observer } from './observer.ts'
import { nowMs, PROGRAMS, SYSTEMS, type SystemName } from './systems.ts'

/** With its timestamp, a message has about 200 bytes. */
const PAD = 'x'.repeat(163)
const WARM_UP_MS = 2_000
/** Subscribers learn their number, and so their poll interval, with their first report of metrics. */
const WARM_UP_MS_PER_SUBSCRIBER = 200
const PEAK_UNDELIVERED = 2_000
const FLOOD_UNCONFIRMED = 5_000

interface Load {
  /** Messages per second. `peak` follows the subscribers, and `flood` ignores them. */
  readonly rate: number | 'peak' | 'flood'
  readonly publishers: number
  readonly subscribers: number
  readonly takesLocks?: true
}

type Figures = Readonly<Record<'perSecond' | 'latencyMs' | 'corePercent' | 'lockMs', number>>

class ObserverProcess {
  delivered = 0
  readonly #child = fork(new URL('observer.js', import.meta.url))
  #resolve: (reply: never) => void = () => {}

  constructor() {
    this.#child.on('message', ({ delivered, reply }: { delivered?: number; reply: never }) => {
      if (delivered === undefined) this.#resolve(reply)
      else this.delivered = delivered
    })
    this.#child.on('exit', code => code === 0 || process.exit(1))
  }

  ask<Name extends keyof Observer>(
    name: Name,
    ...args: Parameters<Observer[Name]>
  ): Promise<Awaited<ReturnType<Observer[Name]>>> {
    this.#child.send([name, ...args])
    return new Promise(resolve => (this.#resolve = resolve))
  }

  [Symbol.dispose](): void {
    this.#child.disconnect()
  }
}

const { rows, rounds, seconds } = readArguments('npm run bench -- topics', {
  rows: new Choice(['peak', 'latency', 'fan-out', 'locks']),
  rounds: 3,
  seconds: 3,
})
const [folder, port] = [temporaryFolder(), await freePort()]
const flags = `--bind 127.0.0.1 --port ${port} --appendonly yes --appendfsync always --auto-aof-rewrite-percentage 0`
const redis = new TestProcess(`${PROGRAMS}/redis/run/redis-server`, [
  ...flags.split(' '),
  '--dir',
  folder.path,
  '--save',
  '',
])
await redis.line(line => line.includes('Ready to accept connections') || undefined)
await using hub = await startHubProcess()
using audience = new ObserverProcess()
using locker = new ObserverProcess()

async function measure(
  system: SystemName,
  { rate, publishers, subscribers, takesLocks }: Load,
): Promise<Figures> {
  const [address, pid] = system === 'topic' ? [hub.connectString, hub.pid] : [`127.0.0.1:${port}`, redis.pid]
  await audience.ask('open', system, address, subscribers)
  audience.delivered = 0
  const clients = await Promise.all(Array.from({ length: publishers }, () => SYSTEMS[system](address)))
  const [firstMs, count] = [nowMs(), { sent: 0, confirmed: 0 }]
  const due = (): number => {
    if (rate === 'peak') return audience.delivered + PEAK_UNDELIVERED
    return rate === 'flood' ? count.confirmed + FLOOD_UNCONFIRMED : ((nowMs() - firstMs) * rate) / 1_000
  }
  const sending = setInterval(() => {
    while (count.sent < due())
      void clients[count.sent++ % publishers]!.publish({ sentAtMs: nowMs(), pad: PAD }).then(
        () => count.confirmed++,
      )
  }, 1)
  await sleep(system === 'topic' ? Math.max(WARM_UP_MS, subscribers * WARM_UP_MS_PER_SUBSCRIBER) : WARM_UP_MS)
  const cpuBefore = cpuSecondsOfTree([pid])
  await audience.ask('report')
  const startMs = nowMs()
  const lockMs = await (takesLocks
    ? locker.ask('lock', address, seconds * 1_000)
    : sleep(seconds * 1_000, NaN))
  const { delivered, gaps, latencyMs } = await audience.ask('report')
  const elapsed = (nowMs() - startMs) / 1_000
  const corePercent = (100 * (cpuSecondsOfTree([pid]) - cpuBefore)) / elapsed
  clearInterval(sending)
  while (count.confirmed < count.sent) await sleep(10)
  await Promise.all([audience.ask('close'), ...clients.map(client => client.close())])
  if (rate !== 'flood' && (gaps > 0 || (rate !== 0 && delivered === 0)))
    throw new Error(`${system} has lost messages`)
  return { perSecond: delivered / elapsed, latencyMs, corePercent, lockMs }
}

/** The systems alternate, so that a drift favours none of them. */
async function compare(load: Load, titles: Partial<Record<keyof Figures, string>>): Promise<void> {
  const systems: SystemName[] = load.takesLocks ? ['topic'] : ['topic', 'streams', 'pubsub']
  const results = new Map(systems.map(system => [system, [] as Figures[]]))
  for (let round = 0; round < rounds; round++)
    for (const system of round % 2 === 0 ? systems : systems.toReversed())
      results.get(system)!.push(await measure(system, load))
  for (const [figure, title] of Object.entries(titles)) {
    const medians = [...results.values()].map(
      all => all.map(each => each[figure as keyof Figures]).sort((a, b) => a - b)[rounds >> 1]!,
    )
    console.log(
      `| ${title} | ${medians.map(value => value.toLocaleString('en', { maximumSignificantDigits: 3 })).join(' | ')} |`,
    )
  }
}

console.log('| | topic | Redis Streams | Redis pub/sub |')
const crowd = { publishers: 10, subscribers: 20 }
if (rows.includes('peak'))
  await compare(
    { ...crowd, rate: 'peak' },
    { perSecond: 'peak messages per second: 10 publishers, 20 subscribers' },
  )
if (rows.includes('latency'))
  await compare(
    { rate: 100, publishers: 1, subscribers: 20 },
    { latencyMs: 'median latency with 20 subscribers, ms' },
  )
if (rows.includes('fan-out'))
  await compare(
    { rate: 100, publishers: 1, subscribers: 100 },
    {
      latencyMs: 'median latency with 100 subscribers, ms',
      corePercent: "the server's share of a core with 100 subscribers, %",
    },
  )
if (rows.includes('locks')) {
  await compare(
    { ...crowd, rate: 'flood', takesLocks: true },
    { lockMs: 'time to take a lock during a flood, ms' },
  )
  await compare({ ...crowd, rate: 0, takesLocks: true }, { lockMs: 'time to take a lock on an idle hub, ms' })
}
await redis.terminate()
await folder.remove()
