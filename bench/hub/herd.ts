// Kills a hub whose workers each run one keyed task, and measures their return.

import { once } from 'node:events'
import { setTimeout as sleep } from 'node:timers/promises'
import { connect, createSecureContext, type TLSSocket } from 'node:tls'
import { eventually, TestProcess } from '@conclave/testing'
import { connectCluster } from 'conclave'
import type { Build } from '../cluster/builds.ts'
import { format, medianOf } from '../cluster/turns.ts'
import { cpuSecondsOf } from '../cpu-time.ts'
import { startHubProcess, type HubProcess } from '../support/hub-process.ts'
import { ThreeHubs } from '../support/three-hubs.ts'
import { Crowd, programOf } from './crowd.ts'

const HANDSHAKES = 1_000
/** Covers the work that a hub defers, and the slowest reporting interval. */
const SETTLE_MS = 15_000
const WORKERS_OF_THREE_HUBS = 300

export interface HerdSetup {
  readonly name: string
  readonly hub: Build
  readonly workers: Build
}

export async function measureHerd(
  setups: readonly HerdSetup[],
  workers: number,
  rounds: number,
): Promise<void> {
  const results = setups.map(() => new Array<Record<string, number>>())
  for (let round = 0; round < rounds; round++)
    for (const [i, setup] of setups.entries()) results[i]!.push(await crash(setup, workers))
  console.log(`\nA crash with ${workers} workers: the median of ${rounds} rounds, and each round`)
  console.log(['', ...setups.map(({ name }) => name)].join(' | '))
  for (const title of Object.keys(results[0]![0]!)) {
    const figures = results.map(all => all.map(each => each[title]!))
    const cells = figures.map(all => `${format(medianOf(all))} (${all.map(format).join('; ')})`)
    console.log([title, ...cells].join(' | '))
  }
}

async function crash(setup: HerdSetup, workers: number): Promise<Record<string, number>> {
  const handshakeMs = await measureHandshake()
  await using hub = await startHubProcess([], setup.hub)
  await using cluster = await connectCluster({ connect: hub.connectString })
  const cpuMs = (): number => 1000 * cpuSecondsOf(hub.pid)
  const cpuMsOf = async (work: () => Promise<unknown>): Promise<number> => {
    const beforeMs = cpuMs()
    await work()
    return cpuMs() - beforeMs
  }
  await using crowd = new Crowd(hub.connectString, workers, setup.workers)
  const joinMs = await cpuMsOf(() => crowd.untilSaid('linked'))
  await crowd.hold(cluster)
  await sleep(SETTLE_MS)
  const holdMs = await cpuMsOf(() => sleep(SETTLE_MS))

  const killedAtMs = performance.now()
  const seconds = (): number => (performance.now() - killedAtMs) / 1000
  const ready = await secondsToRestart(hub, crowd)
  const [firstAdd, [renewed, renewalMs]] = await Promise.all([
    cluster
      .queue('other')
      .add('run', null)
      .then(seconds, () => Infinity),
    crowd.untilSaid('renewed').then(() => [seconds(), cpuMs()] as const),
  ])
  const linked = await crowd.untilSaid('linked', 2).then(seconds)
  await sleep(SETTLE_MS)
  const aborted = crowd.count('aborted')

  await crowd.process.kill()
  await cluster.close()
  const readyAlone = await secondsToRestart(hub)
  return {
    'aborted handlers': aborted,
    's until /readyz passes': ready,
    'the same without clients': readyAlone,
    's until the first add': firstAdd,
    's until all leases are renewed': renewed,
    's until all workers are linked': linked,
    'CPU of a bare X25519 handshake, µs': 1000 * handshakeMs,
    'CPU until a lease is renewed, in handshakes': (renewalMs - cpuMs()) / workers / handshakeMs,
    'CPU for a new worker, in handshakes': joinMs / workers / handshakeMs,
    'CPU while all hold a task, % of a core': (100 * holdMs) / SETTLE_MS,
  }
}

async function secondsToRestart(hub: HubProcess, crowd?: Crowd): Promise<number> {
  const startMs = performance.now()
  const isReady = (): Promise<boolean> =>
    fetch(`http://${new URL(hub.connectString).host}/readyz`).then(
      ({ ok }) => ok,
      () => false,
    )
  let ready!: Promise<number>
  await hub.restart(async () => {
    crowd?.process.signal('SIGHUP')
    ready = eventually(isReady, { timeoutMs: 120_000, everyMs: 50 }).then(() => performance.now())
  })
  return ((await ready) - startMs) / 1000
}

/** Returns the CPU time in milliseconds that a bare TLS server needs for one connection. */
async function measureHandshake(): Promise<number> {
  const server = new TestProcess(process.execPath, [programOf('tls-server')])
  const port = await server.line(Number)
  const secureContext = createSecureContext({ ca: [], ecdhCurve: 'X25519' })
  const before = cpuSecondsOf(server.pid)
  const sockets: TLSSocket[] = []
  while (sockets.length < HANDSHAKES) {
    sockets.push(connect({ host: '127.0.0.1', port, secureContext, rejectUnauthorized: false }))
    await once(sockets.at(-1)!, 'data')
  }
  const seconds = cpuSecondsOf(server.pid) - before
  for (const socket of sockets) socket.destroy()
  await server.kill()
  return (1000 * seconds) / HANDSHAKES
}

export async function measureHerdOfThreeHubs(): Promise<void> {
  for (const signal of ['SIGKILL', 'SIGSTOP'] as const) {
    await using hubs = new ThreeHubs()
    await hubs.serve()
    await using cluster = await connectCluster({ connect: hubs.url })
    await using crowd = new Crowd(hubs.url, WORKERS_OF_THREE_HUBS)
    await crowd.untilSaid('linked')
    await crowd.hold(cluster)
    const { leader } = await cluster.status()
    const lostAtMs = performance.now()
    hubs.signal(
      hubs.hosts.findIndex(host => leader!.nodeId.includes(`@${host}:`)),
      signal,
    )
    crowd.process.signal('SIGHUP')
    await crowd.untilSaid('renewed')
    const seconds = format((performance.now() - lostAtMs) / 1000)
    // The election of the stand-in follows, and all workers link once more.
    await sleep(2 * SETTLE_MS)
    console.log(
      `${signal} of the leading hub of three: ${crowd.count('aborted')} of ${WORKERS_OF_THREE_HUBS} handlers abort, and all leases are renewed after ${seconds} s`,
    )
  }
}
