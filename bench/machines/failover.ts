// What the users of a service notice when one of its three machines loses power.

import { setTimeout as sleep } from 'node:timers/promises'
import { eventually } from '@conclave/testing'
import { provide } from '../queues/harness/install.ts'
import type { Call } from '../service/steady-load.ts'
import { MACHINES, NAMES, PATIENCE, ThreeMachines } from './three-machines.ts'

const REPLICAS = 2
const REQUEST_INTERVAL_MS = 50
const WARM_UP_MS = 3_000
const WATCH_MS = 30_000

export async function measureMachines(rounds: number): Promise<void> {
  if (process.getuid?.() !== 0)
    return console.log('Machines: only root can create the namespaces that act as hosts.')
  provide('haproxy')
  await using site = new ThreeMachines(REPLICAS)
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

async function lose(site: ThreeMachines, machine: number, title: string): Promise<void> {
  const sending = sendSteadily(site, WARM_UP_MS + WATCH_MS)
  await sleep(WARM_UP_MS)
  const lostAtMs = performance.now()
  await site.powerOff(machine)
  const calls = await sending
  const failed = calls.filter(({ isOk }) => !isOk)
  const longestMs = Math.max(...calls.map(({ tookMs }) => tookMs))
  const served = calls.filter(
    ({ isOk, sentAtMs, text }) => isOk && sentAtMs > lostAtMs && !text.startsWith(NAMES[machine]!),
  )
  const leaderMs = Math.min(...served.map(({ sentAtMs, tookMs }) => sentAtMs + tookMs)) - lostAtMs
  console.log(
    `${title} loses power: ${failed.length} of ${calls.length} requests failed, the longest took ${Math.round(longestMs)} ms, a leader served after ${Math.round(leaderMs)} ms (goal: 15,000 ms)`,
  )
  const reasons = failed.map(({ text }) => text.split('\n')[0])
  for (const reason of new Set(reasons))
    console.log(`  ${reasons.filter(each => each === reason).length} times: ${reason}`)
  site.boot(machine)
  await site.untilComplete()
}

/** Sends at a fixed rate, because real users do not wait for each other's answers. */
async function sendSteadily(site: ThreeMachines, forMs: number): Promise<readonly Call[]> {
  const send = async (delayMs: number): Promise<Call> => {
    await sleep(delayMs)
    const sentAtMs = performance.now()
    const result = await site.ask('/leader').then(
      text => ({ isOk: true, text }),
      (error: Error) => ({ isOk: false, text: error.message }),
    )
    return { ...result, sentAtMs, tookMs: performance.now() - sentAtMs }
  }
  const length = forMs / REQUEST_INTERVAL_MS
  return Promise.all(Array.from({ length }, (_, at) => send(at * REQUEST_INTERVAL_MS)))
}
