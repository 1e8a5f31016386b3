// What the users of a service notice when one of its three machines loses power.

import { randomUUID } from 'node:crypto'
import { setTimeout as sleep } from 'node:timers/promises'
import { eventually } from '@conclave/testing'
import { provide } from '../queues/harness/install.ts'
import type { Call } from '../service/steady-load.ts'
import { MACHINES, NAMES, PATIENCE, ThreeMachines } from './three-machines.ts'

const REPLICAS = 2
const SHARDS = 16
/** After a boot, the machine's replicas take their shards back within this time. Its hub then ends short leases again. */
const SETTLE_MS = 20_000
/** By then another hub stands in for a lost leader. Later adds show whether its election costs a second pause. */
const STAND_IN_MS = 8_000
const WARM_UP_MS = 3_000
const WATCH_MS = 30_000

export async function measureMachines(rounds: number, shortLease: boolean): Promise<void> {
  if (process.getuid?.() !== 0)
    return console.log('Machines: only root can create the namespaces that act as hosts.')
  provide('haproxy')
  await using site = new ThreeMachines(REPLICAS, {
    CONNECT_OPTIONS: JSON.stringify({ shortLease }),
  })
  console.log(shortLease ? 'With the short lease:' : 'With the session timeout:')
  await site.start()
  for (let round = 0; round < rounds; round++) {
    const leader = await uniteLeaders(site)
    await lose(site, (leader + 1) % MACHINES.length, 'a machine that leads nothing')
    await lose(site, await uniteLeaders(site), 'the machine that leads the servers, the hubs and the service')
  }
  for (const machine of MACHINES) {
    const processes = site.memoryOf(machine)
    const mibOf = (pattern: RegExp): number =>
      Math.round(processes.reduce((sum, { command, mib }) => sum + (pattern.test(command) ? mib : 0), 0))
    const [hub, java] = [mibOf(/^(?!unshare).* hub --peers/), mibOf(/QuorumPeerMain/)]
    console.log(
      `RSS on ${NAMES[machine]}: the hub ${hub} MiB + Java ${java} MiB = ${hub + java} MiB; ${mibOf(/./)} MiB with the agent and ${REPLICAS} replicas`,
    )
  }
}

/** Restarts hubs and agents until the machine of the leading server leads everything. Returns that machine. */
async function uniteLeaders(site: ThreeMachines): Promise<number> {
  for (;;) {
    const { servers, hubs, service } = await eventually(async () => {
      const leaders = await site.leaders()
      return !Object.values(leaders).includes(-1) && leaders
    }, PATIENCE)
    if (hubs !== servers) {
      await site.hubs[hubs]!.terminate()
      site.startHub(hubs)
    } else if (service !== servers) {
      await site.agents[service]!.terminate()
      site.startAgent(service)
    } else return servers
    await site.untilComplete()
  }
}

/** Returns a key for each shard. */
async function findKeys(site: ThreeMachines): Promise<readonly string[]> {
  const keys = new Map<string, string>()
  for (let key = 0; keys.size < SHARDS; key++) keys.set(await site.ask(`/shardOf/${key}`), String(key))
  return [...keys.values()]
}

async function lose(site: ThreeMachines, machine: number, title: string): Promise<void> {
  const name = NAMES[machine]!
  const keys = await findKeys(site)
  await eventually(async () => (await site.ask(`/keepLock/${name}`)) === name, { ...PATIENCE, everyMs: 50 })
  await sleep(SETTLE_MS)
  const sending = Promise.all([
    sendSteadily(site, 50, () => '/leader'),
    sendSteadily(site, 50, at => `/owner/${keys[at % SHARDS]}`),
    sendSteadily(site, 100, () => `/note/${randomUUID()}`),
  ])
  await sleep(WARM_UP_MS)
  const lostAtMs = performance.now()
  await site.powerOff(machine)
  const locking = eventually(() => site.ask('/lock'), { ...PATIENCE, everyMs: 50 }).then(() =>
    performance.now(),
  )
  const [[toLeader, toShards, allAdds], lockedAtMs] = await Promise.all([sending, locking])
  const servedAfterMs = (calls: readonly Call[]): number => {
    const served = calls.filter(
      ({ isOk, sentAtMs, text }) => isOk && sentAtMs > lostAtMs && !text.startsWith(name),
    )
    return Math.min(...served.map(({ sentAtMs, tookMs }) => sentAtMs + tookMs)) - lostAtMs
  }
  const shardsMs = Math.max(
    ...keys.map((_, shard) => servedAfterMs(toShards.filter((_, at) => at % SHARDS === shard))),
  )
  const calls = [...toLeader, ...toShards]
  const failed = calls.filter(({ isOk }) => !isOk)
  // An add that was inside the lost machine only waits for HAProxy's timeout.
  const adds = allAdds.filter(({ isOk }) => isOk)
  const lateAdds = adds.filter(({ sentAtMs }) => sentAtMs > lostAtMs + STAND_IN_MS)
  console.log(
    `${title} loses power: a leader served after ${seconds(servedAfterMs(toLeader))}, all shards after ${seconds(shardsMs)}, a lock after ${seconds(lockedAtMs - lostAtMs)} (goal: 7 s); the longest call took ${longest(calls)}; ${failed.length} of ${calls.length} requests failed`,
  )
  const reasons = failed.map(({ text }) => text.split('\n')[0]!.replace(/\d+/g, 'N'))
  for (const reason of new Set(reasons))
    console.log(`  ${reasons.filter(each => each === reason).length} times: ${reason}`)
  console.log(
    `  the longest successful add took ${longest(adds)}, and ${longest(lateAdds)} after the first ${seconds(STAND_IN_MS)}`,
  )
  site.boot(machine)
  await site.untilComplete()
}

const seconds = (ms: number): string => `${(ms / 1_000).toFixed(2)} s`
const longest = (calls: readonly Call[]): string => seconds(Math.max(...calls.map(({ tookMs }) => tookMs)))

/** Sends at a fixed rate, because real users do not wait for each other's answers. */
async function sendSteadily(
  site: ThreeMachines,
  intervalMs: number,
  pathOf: (at: number) => string,
): Promise<readonly Call[]> {
  const send = async (at: number): Promise<Call> => {
    await sleep(at * intervalMs)
    const sentAtMs = performance.now()
    const result = await site.ask(pathOf(at)).then(
      text => ({ isOk: true, text }),
      (error: Error) => ({ isOk: false, text: error.message }),
    )
    return { ...result, sentAtMs, tookMs: performance.now() - sentAtMs }
  }
  return Promise.all(Array.from({ length: (WARM_UP_MS + WATCH_MS) / intervalMs }, (_, at) => send(at)))
}
