// Measures how the shards of `examples/counters` move and pause. It prints the rows of the table in docs/performance.md.

import { setTimeout as sleep } from 'node:timers/promises'
import { eventually } from '@conclave/testing'
import { Choice, readArguments } from '../arguments.ts'
import { cpuSecondsOfTree } from '../cpu-time.ts'
import { pidOf } from '../support/example-site.ts'
import type { Call, Cost } from './caller.ts'
import { Site } from './site.ts'

const SHARDS = 256
/** Until a replica has been ready for this time, a new replica gets shards at once. */
const SETTLE_MS = 15_000
/** Ends well before the replacement of a killed replica has settled. */
const AFTER_KILL_MS = 3_000
/** One restart with slow loads takes half a minute. */
const MAX_SLOW_RESTARTS = 2
const COST_REQUESTS = 1_000
const COST_ROUNDS = 7

const { rows, restarts, kills, seconds } = readArguments('npm run bench -- shards', {
  rows: new Choice(['cost', 'restarts', 'kill', 'cut-off', 'counts', 'slow']),
  restarts: 10,
  kills: 3,
  seconds: 20,
})
if (process.getuid?.() !== 0) {
  console.error('This benchmark needs Linux and root, because its hosts are network namespaces.')
  process.exit(2)
}

const print = (what: string, result: string, goal: string): void =>
  console.log(`| ${what} | ${result} | ${goal} |`)
const whole = (value: number): string => Math.round(value).toLocaleString('en-US')
const longestMs = (calls: readonly Call[]): number =>
  calls.reduce((most, { tookMs }) => Math.max(most, tookMs), 0)
const median = (values: readonly number[]): number => values.toSorted((a, b) => a - b)[values.length >> 1]!

function failuresIn(calls: readonly Call[]): string {
  const failures = calls.flatMap(({ failure }) => failure ?? [])
  for (const failure of new Set(failures)) console.error(failure)
  return `${whole(failures.length)} of ${whole(calls.length)} requests failed`
}

async function measureCost(site: Site): Promise<void> {
  // Each replica updates its record once, when it has settled, and the caller then reads that record.
  await sleep(SETTLE_MS + 5_000)
  const costs: Record<'fetch' | 'fetchOwner', Cost[]> = { fetch: [], fetchOwner: [] }
  // The first round warms up. The order alternates, so that a drift favours neither method.
  for (let round = 0; round <= COST_ROUNDS; round++)
    for (const method of round % 2 === 0
      ? (['fetch', 'fetchOwner'] as const)
      : (['fetchOwner', 'fetch'] as const)) {
      const cost = await site.ask('cost', method, COST_REQUESTS)
      if (round > 0) costs[method].push(cost)
    }
  const ratio = (field: keyof Cost): string =>
    median(costs.fetchOwner.map((cost, round) => cost[field] / costs.fetch[round]![field])).toFixed(2)
  const requests = costs.fetchOwner.reduce((sum, { requestsToHub }) => sum + requestsToHub, 0)
  print(
    '`fetchOwner` against `fetch`',
    `${ratio('cpuMicroseconds')} times the caller's CPU time, ${ratio('medianMs')} times the latency; ${requests} requests to the hub`,
    '1.1 times; no request',
  )
}

/** Describes the requests and the loads during these restarts. */
async function restartUnderLoad(site: Site, restarts: number): Promise<string> {
  await site.takeLoads()
  await site.ask('startLoad')
  for (let round = 0; round < restarts; round++) await site.ask('restart')
  const calls = await site.ask('stopLoad')
  await site.untilBalanced()
  const moves = (await site.takeLoads()).length / site.count / restarts
  return `${failuresIn(calls)}; ${moves.toFixed(2)} loads per shard and restart; longest wait ${whole(longestMs(calls))} ms`
}

async function measureRestarts(site: Site): Promise<void> {
  print(`${restarts} rolling restarts`, await restartUnderLoad(site, restarts), 'none; 1.1; 1,000 ms')
}

async function measureSlowLoads(): Promise<void> {
  await using site = new Site(SHARDS, { isSlow: true })
  await site.start()
  const rounds = Math.min(restarts, MAX_SLOW_RESTARTS)
  print(
    `slow loads: ${rounds === 1 ? 'a rolling restart' : `${rounds} rolling restarts`}`,
    await restartUnderLoad(site, rounds),
    'none; 1.1',
  )
  await sleep(SETTLE_MS)
  const owners = await site.untilBalanced()
  const victim = owners[0]!
  const shards = [...owners.keys()].filter(shard => owners[shard] === victim)
  await site.ask('startLoad')
  const tookMs = await outageMs(site, shards, () => process.kill(pidOf(victim), 'SIGKILL'))
  await eventually(async () => !(await site.ask('owners')).includes(victim))
  await site.untilBalanced()
  const calls = await site.ask('stopLoad')
  // The survivor gets these shards, and later passes as many to the replacement.
  const loads = (await site.takeLoads()).length / (2 * shards.length)
  print(
    'slow loads: `kill -9` of a replica',
    `${failuresIn(calls)}; ${loads.toFixed(2)} loads per moved shard; its shards serve after ${whole(tookMs)} ms`,
    'only those in flight; 1.1',
  )
}

/** Returns how long after the fault the last of these shards has answered a read. */
async function outageMs(site: Site, shards: readonly number[], fault: () => void): Promise<number> {
  const startMs = Date.now()
  fault()
  const reads = await site.ask('read', shards)
  const failed = reads.find(({ failure }) => failure !== undefined)
  if (failed !== undefined) throw new Error(`shard ${failed.shard} has not served again: ${failed.failure}`)
  return Math.max(...reads.map(({ sentAtMs, tookMs }) => sentAtMs + tookMs)) - startMs
}

async function measureKills(site: Site): Promise<void> {
  const [outages, otherWaits]: [number[], number[]] = [[], []]
  let otherMoves = 0
  await sleep(SETTLE_MS)
  for (let round = 0; round < kills; round++) {
    const owners = await site.untilBalanced()
    const victim = [...new Set(owners)][round % 6]!
    const shards = [...owners.keys()].filter(shard => owners[shard] === victim)
    await site.takeLoads()
    await site.ask('startLoad')
    outages.push(await outageMs(site, shards, () => process.kill(pidOf(victim), 'SIGKILL')))
    await sleep(AFTER_KILL_MS)
    otherWaits.push(longestMs((await site.ask('stopLoad')).filter(({ shard }) => !shards.includes(shard))))
    otherMoves += (await site.takeLoads()).filter(shard => !shards.includes(shard)).length
  }
  print(
    `\`kill -9\` of a replica, worst of ${kills}`,
    `its shards serve after ${whole(Math.max(...outages))} ms; ${otherMoves} other shards move, and their longest wait is ${whole(Math.max(...otherWaits))} ms`,
    '1,000 ms; none',
  )
}

async function measureCutOff(site: Site): Promise<void> {
  const owners = await site.untilBalanced()
  const shards = [...owners.keys()].filter(shard => owners[shard]!.startsWith('host-0:'))
  const tookMs = await outageMs(site, shards, () => site.hosts.disconnect(0))
  print('a host is cut off', `its shards serve after ${whole(tookMs)} ms`, '12,000 ms')
}

/** Returns the hub's CPU time in milliseconds while it idles, and during one restart. */
async function measureCount(count: number): Promise<{ idleMs: number; restartMs: number; tookMs: number }> {
  await using site = new Site(count)
  await site.start()
  const hubMs = async (work: () => Promise<unknown>): Promise<number> => {
    const before = cpuSecondsOfTree([site.hubPid])
    await work()
    return (cpuSecondsOfTree([site.hubPid]) - before) * 1_000
  }
  // The hub still compiles and collects garbage after the start.
  await sleep(5_000)
  const idleMs = await hubMs(() => sleep(seconds * 1_000))
  const startMs = performance.now()
  const restartMs = await hubMs(() => site.ask('restart'))
  return { idleMs, restartMs, tookMs: performance.now() - startMs }
}

const MEASURES = {
  cost: measureCost,
  restarts: measureRestarts,
  kill: measureKills,
  'cut-off': measureCutOff,
}
const chosen = Object.entries(MEASURES).filter(([row]) => (rows as readonly string[]).includes(row))
if (chosen.length > 0) {
  await using site = new Site(SHARDS)
  await site.start()
  for (const [, measure] of chosen) await measure(site)
}
if (rows.includes('counts')) {
  const [few, many] = [await measureCount(128), await measureCount(1_024)]
  const both = (field: keyof typeof few): string => `${whole(many[field])} ms against ${whole(few[field])} ms`
  print(
    `1,024 shards against 128: idle for ${seconds} s`,
    `the hub's CPU time is ${both('idleMs')}`,
    'the same',
  )
  print(
    '1,024 shards against 128: one restart',
    `the hub's CPU time is ${both('restartMs')}; the restart takes ${both('tookMs')}`,
    'at most 8 times',
  )
}
if (rows.includes('slow')) await measureSlowLoads()
