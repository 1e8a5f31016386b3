// A service on three hosts loses its only hub, at 80 requests per second. The flags of `up` and the configuration of HAProxy are
// those of docs/guides/three-machines.md. All timeouts and limits are the defaults.
// @module-tag root
// @module-tag haproxy

import { readFileSync, rmSync } from 'node:fs'
import { eventually } from '@conclave/testing'
import { afterAll, afterEach, beforeAll, beforeEach, expect, test } from 'vitest'
import { addressOf } from '../cluster/support/hosts.ts'
import {
  APP_HOSTS,
  failuresIn,
  Fleet,
  PATIENCE,
  REPLICAS_PER_HOST,
  type Answer,
  type Traffic,
} from './support/fleet.ts'
import { blockOf } from './support/guides.ts'

const [PLAIN, PEER, ADD, LEADER] = ['/version', '/search/peer', '/search/add', '/search/leader'] as const
const RATES = { [PLAIN]: 13, [PEER]: 13, [ADD]: 27, [LEADER]: 27 }
const REPLICAS = APP_HOSTS.length * REPLICAS_PER_HOST
const FLAGS = /:3000 (.*) --connect /
  .exec(blockOf('three-machines', 'conclave up'))!
  .slice(1)
  .join(' ')
  .replaceAll("'", '')
  .split(' ')
const BALANCER = blockOf('three-machines', 'listen shop')
  .replace(/bind :80\n.*v6only/, 'bind 127.0.0.1:8080')
  .replace(/host-(\d)(?=:3000)/g, (_, number) => addressOf(number - 1))
/** The `defaults` are Debian's. */
const HAPROXY = `
global
  maxconn 4000
  nbthread 1
  log stdout format raw daemon notice
defaults
  log global
  mode http
  timeout connect 5s
  timeout client 50s
  timeout server 50s
${BALANCER}`
/** From the middle of the outage to its end. The garbage collector alone moves a process by about half of this. */
const MAX_GROWTH_MB = 40
const SLOW = { timeout: 900_000 }

let fleet: Fleet
let hub: number
let traffic: Traffic
let replicas: string[]

beforeAll(async () => {
  fleet = new Fleet()
  hub = fleet.hubHosts[0]!
  await fleet.install({ replica: new URL('support/outage-replica.js', import.meta.url), haproxy: HAPROXY })
  for (const host of APP_HOSTS) fleet.startAgent(host, FLAGS)
  await fleet.untilStatus(({ ready }) => expect(ready).toBe(REPLICAS))
  await fleet.operate('scale', '--name', 'shop', String(REPLICAS))
}, SLOW.timeout)
afterAll(() => fleet[Symbol.asyncDispose](), 120_000)

beforeEach(async ({ onTestFailed }) => {
  onTestFailed(() => void process.stderr.write(fleet.logs))
  traffic = fleet.traffic(RATES)
  replicas = await untilAllRoutesWork()
}, SLOW.timeout)
afterEach(async () => {
  if (fleet.hosts.processesOn(hub).length === 0) await bootHub()
  await traffic.stop()
}, SLOW.timeout)

test(
  'hub outage - the routes that need no hub survive three minutes, a crash and a reboot',
  SLOW,
  async () => {
    const pids = [...replicas.map(pidOf), ...fleet.agents.map(({ pid }) => pid!)]
    const starts = fleet.journal('starts').length
    await switchOff(hub)
    const firstHalf = await answersDuring(90)
    const halfwayMb = pids.map(residentMb)
    const outage = [...firstHalf, ...(await answersDuring(90))]
    const growthMb = Math.max(...pids.map((pid, at) => residentMb(pid) - halfwayMb[at]!))
    report(
      `Without the hub: ${outage.length} answers; memory grew by at most ${growthMb} MB from ${halfwayMb.join(', ')} MB`,
      outage,
    )
    expect(failuresIn(on(outage, PLAIN, PEER))).toEqual({})
    expect(growthMb).toBeLessThan(MAX_GROWTH_MB)

    process.kill(pidOf(replicas.find(replica => hostOf(replica) === 0)!), 'SIGKILL')
    await switchOff(1)
    const downAtMs = Date.now()
    await answersDuring(30)
    boot(1)
    const serving = await eventually(async () => {
      const seen = replicasIn(on(await answersDuring(10), PLAIN))
      return seen.filter(replica => !replicas.includes(replica)).length === 1 + REPLICAS_PER_HOST && seen
    }, PATIENCE)
    // A replica that has started without the hub knows no peers.
    const later = on(traffic.answers, PLAIN, PEER).filter(({ sentAtMs }) => sentAtMs > downAtMs)
    report(`After the crash and the power cut: ${later.length} answers that need no hub`, later)
    expect(failuresIn(later.filter(({ body }) => body !== 'not connected'))).toEqual({})

    const returnedAtMs = Date.now()
    await bootHub()
    await untilAllRoutesWork()
    // The old sessions expire meanwhile.
    await answersDuring(30)
    expect(await untilAllRoutesWork()).toEqual(expect.arrayContaining(serving))
    expect(fleet.journal('starts').slice(starts)).toHaveLength(1 + REPLICAS_PER_HOST)
    expect(failuresIn(on(traffic.answers, PLAIN).filter(({ sentAtMs }) => sentAtMs > returnedAtMs))).toEqual(
      {},
    )
  },
)

test('hub outage - the balancer avoids a host that is cut off from the hub only', SLOW, async () => {
  const host = hostOf(fleet.leaders.at(-1)!)
  const logged = fleet.balancer!.stdout.length
  fleet.hosts.losePackets(host, hub)
  fleet.hosts.losePackets(hub, host)
  try {
    await eventually(() => hostOf(fleet.leaders.at(-1)!) !== host, PATIENCE)
    await eventually(() => fleet.balancer!.stdout.includes(`shop/host-${host + 1} is DOWN`, logged), PATIENCE)
    const movedAtMs = Date.now()
    await answersDuring(40)
    const answers = (await traffic.stop()).filter(({ sentAtMs }) => sentAtMs > movedAtMs)
    report(`With a host cut off: ${answers.length} answers`, answers)
    expect(failuresIn(answers)).toEqual({})
  } finally {
    for (const each of [host, hub]) fleet.hosts.deliverPackets(each)
  }
})

test.each([
  ['a drained host', ['drain', 'host-2'], ['drain', '--undo', 'host-2'], /drained/],
  ['a stopped program', ['stop', 'shop'], ['start', 'shop'], /stopped/],
])('hub outage - %s starts nothing after a reboot', SLOW, async (_, command, undo, reason) => {
  const startsOnHost = () => fleet.journal('starts').filter(({ replica }) => hostOf(replica) === 2)
  await fleet.operate(...command)
  await eventually(
    () => !replicas.some(replica => fleet.hosts.processesOn(2).includes(pidOf(replica))),
    PATIENCE,
  )
  const before = startsOnHost()
  await switchOff(hub)
  await switchOff(2)
  boot(2)
  try {
    await eventually(() => reason.test(fleet.agents[2]!.stderr), PATIENCE)
    await answersDuring(10)
    expect(startsOnHost()).toEqual(before)
  } finally {
    await bootHub()
    await fleet.operate(...undo)
  }
})

test('hub outage - all routes work again after the hub returns with an empty disk', SLOW, async () => {
  // Raised tokens are far above those of an empty hub.
  await fleet.operate('zk', 'raise-tokens')
  await fleet.operate('restart', '--name', 'shop')
  const before = await untilAllRoutesWork()
  await switchOff(hub)
  rmSync(fleet.project.beside(`hub-${hub}`), { recursive: true })
  await bootHub()
  expect(await untilAllRoutesWork()).toEqual(before)
  expect(await fleet.operate('status')).toContain('zk raise-tokens')

  await fleet.operate('zk', 'raise-tokens')
  await fleet.operate('restart', '--name', 'shop')
  expect(await fleet.operate('status')).not.toContain('zk raise-tokens')
  await fleet.operate('scale', '--name', 'shop', String(REPLICAS))
})

/** Closes no connection, like a power cut. */
async function switchOff(host: number): Promise<void> {
  fleet.hosts.disconnect(host)
  await fleet.crash(host)
}

function boot(host: number): void {
  fleet.hosts.reset(host)
  fleet.startAgent(host, FLAGS)
}

async function bootHub(): Promise<void> {
  fleet.hosts.reset(hub)
  await fleet.startHub()
}

/** Measures the time in answers. */
async function answersDuring(seconds: number): Promise<Answer[]> {
  const from = traffic.answers.length
  await traffic.next(seconds * RATES[PLAIN], PLAIN)
  return traffic.answers.slice(from)
}

/** Waits for a stretch without failures, in which two replicas of each host add tasks. Returns those replicas. */
async function untilAllRoutesWork(): Promise<string[]> {
  await fleet.untilStatus(({ ready }) => expect(ready).toBe(REPLICAS))
  return eventually(async () => {
    const answers = await answersDuring(5)
    const adding = replicasIn(on(answers, ADD))
    expect(failuresIn(answers)).toEqual({})
    expect(new Set(answers.map(({ path }) => path))).toEqual(new Set(Object.keys(RATES)))
    expect(adding.map(hostOf)).toEqual([0, 0, 1, 1, 2, 2])
    return adding
  }, PATIENCE)
}

function on(answers: readonly Answer[], ...paths: string[]): Answer[] {
  return answers.filter(({ path }) => paths.includes(path))
}

function replicasIn(answers: readonly Answer[]): string[] {
  return [...new Set(answers.filter(({ status }) => status === 200).map(({ body }) => body))].sort()
}

function hostOf(replica: string): number {
  return Number(/\d+/.exec(replica)![0])
}

function pidOf(replica: string): number {
  return Number(replica.split(':')[1])
}

function residentMb(pid: number): number {
  return Math.round(Number(/VmRSS:\s+(\d+)/.exec(readFileSync(`/proc/${pid}/status`, 'utf8'))![1]) / 1_024)
}

function report(line: string, answers: readonly Answer[]): void {
  const calls = on(answers, PEER)
  const slow = calls.filter(({ sentAtMs, answeredAtMs }) => answeredAtMs - sentAtMs > 5_000)
  process.stderr.write(
    `${line}. ${slow.length} of ${calls.length} peer calls took over 5 s. Failures: ${JSON.stringify(failuresIn(answers))}\n`,
  )
}
