// The time without a result when one of three hubs fails. A frozen hub with a frozen server plays the lost host: it answers nothing,
// and closes no connection.

import { ZooKeeper } from '@conclave/client'
import { connectCluster, type Cluster } from '@conclave/cluster'
import { nodeClock, sleep } from '@conclave/core'
import { Lock } from '@conclave/recipes'
import { eventually } from '@conclave/testing'
import { ThreeHubs } from '../support/three-hubs.ts'

const WAITING_TASKS = 10_000
const HOLDERS = 40
/** Longer than the session of a hub, so that the election after the stand-in counts too. */
const WATCH_MS = 16_000
const PAUSE_MS = 2_000

export async function measureThreeHubs(rounds: number): Promise<void> {
  await using hubs = new ThreeHubs()
  await hubs.serve()
  await using cluster = await connectCluster({ connect: hubs.url })
  await cluster
    .queue('waiting')
    .addMany(Array.from({ length: WAITING_TASKS }, () => ({ task: 'nothing', input: 0 })))
  await cluster.queue('probes').work({ nothing: () => {} })
  const epoch = async (): Promise<bigint> => (await cluster.zk.setData('/locks', null)).mzxid >> 32n
  const faults: Record<string, (hub: number) => Promise<unknown>> = {
    'the host of both leaders is lost (goal: 5,000 ms)': async hub => {
      hubs.signal(hub, 'SIGSTOP')
      await sleep(nodeClock, WATCH_MS)
      await hubs.kill(hub)
    },
    'the hub with both leaders restarts (goal: 1,500 ms)': async hub => {
      await hubs.processes[hub]!.terminate()
      await hubs.serve([hub])
    },
    'the leading server pauses for 2 s (goal: no election)': async hub => {
      process.kill(hubs.serverPid(hub)!, 'SIGSTOP')
      await sleep(nodeClock, PAUSE_MS)
      process.kill(hubs.serverPid(hub)!, 'SIGCONT')
      await sleep(nodeClock, PAUSE_MS)
    },
  }
  for (const [title, fault] of Object.entries(faults)) {
    const gapsMs: number[] = []
    let [lost, elections] = [0, 0n]
    for (let round = 0; round < rounds; round++) {
      const hub = await gatherLeaders(hubs, cluster)
      const holders = await Promise.all(Array.from({ length: HOLDERS }, () => ZooKeeper.connect(hubs.url)))
      const leases = await Promise.all(holders.map((zk, i) => new Lock(zk, `/locks/${i}`).acquire()))
      await longestGapMs(cluster, () => sleep(nodeClock, PAUSE_MS))
      elections -= await epoch()
      gapsMs.push(Math.round(await longestGapMs(cluster, () => fault(hub))))
      elections += await epoch()
      lost += leases.filter(lease => !lease.isHeld()).length
      await Promise.all(holders.map(zk => zk.close()))
      if (!hubs.processes[hub]!.isRunning) await hubs.serve([hub])
    }
    console.log(
      `three hubs, ${title}: no result for ${gapsMs.sort((a, b) => a - b).join(', ')} ms; ${lost} of ${rounds * HOLDERS} locks lost; ${elections} elections of servers`,
    )
  }
}

/** Restarts leading hubs until the hub of the leading server leads. */
export async function gatherLeaders(hubs: ThreeHubs, cluster: Cluster): Promise<number> {
  for (;;) {
    const { nodeId } = await eventually(async () => (await cluster.status()).leader ?? false)
    const hub = hubs.hosts.findIndex(host => nodeId.includes(`@${host}:`))
    if (hub === (await hubs.quorumLeader())) return hub
    await hubs.processes[hub]!.terminate()
    await hubs.serve([hub])
  }
}

async function longestGapMs(cluster: Cluster, during: () => Promise<unknown>): Promise<number> {
  let [isOver, longestMs] = [false, 0]
  const fault = during().finally(() => (isOver = true))
  while (!isOver) {
    const sinceMs = performance.now()
    await (await cluster.queue('probes').add('nothing', 0)).result()
    longestMs = Math.max(longestMs, performance.now() - sinceMs)
    await sleep(nodeClock, 20)
  }
  await fault
  return longestMs
}
