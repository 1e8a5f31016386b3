// Whether healthy holders keep their short leases through an election of the servers, with as many sessions as the hubs allow.
// A frozen hub with a frozen server plays the lost machine.

import { ZooKeeper } from '@conclave/client'
import { connectCluster } from '@conclave/cluster'
import { nodeClock, sleep } from '@conclave/core'
import { Lock, type Lease } from '@conclave/recipes'
import { eventually } from '@conclave/testing'
import { ThreeHubs } from '../support/three-hubs.ts'
import { gatherLeaders } from './failover.ts'

/** The hubs' bound. One of these sessions is lost with the machine, and another waits for its lock. */
const SESSIONS = 100
/** Sessions without the option, for comparison. */
const ORDINARY_SESSIONS = 20
/** Longer than a hub closes nothing after its start. */
const SETTLE_MS = 11_000
const WATCH_MS = 16_000

interface Holder {
  readonly zk: ZooKeeper
  readonly lease: Lease
}

export async function measureShortLeases(losses: number): Promise<void> {
  await using hubs = new ThreeHubs()
  await hubs.serve()
  await using cluster = await connectCluster({ connect: hubs.url })
  let lostInAll = 0
  for (let loss = 1; loss <= losses; loss++) {
    const hub = await gatherLeaders(hubs, cluster)
    const hold = async (url: string, name: string, shortLease: boolean): Promise<Holder> => {
      const zk = await ZooKeeper.connect(url, { shortLease })
      return { zk, lease: await new Lock(zk, `/locks/${loss}-${name}`).acquire() }
    }
    const holdMany = async (count: number, shortLease: boolean): Promise<Holder[]> => {
      const holders: Holder[] = []
      for (let at = 0; at < count; at++) holders.push(await hold(hubs.url, `${shortLease}-${at}`, shortLease))
      return holders
    }
    const victim = await hold(hubs.urlOf(hub), 'victim', true)
    const healthy = await holdMany(SESSIONS - 1, true)
    const ordinary = await holdMany(ORDINARY_SESSIONS, false)
    await eventually(() => [victim, ...healthy].every(({ zk }) => zk.hasShortLease), { timeoutMs: 30_000 })
    const moved = new Lock(healthy[0]!.zk, `/locks/${loss}-victim`).acquire().then(() => performance.now())
    await sleep(nodeClock, SETTLE_MS)
    const [shortBefore, ordinaryBefore] = [healthy, ordinary].map(countLost)
    const sessionIds = healthy.map(({ zk }) => zk.sessionId)
    const lostAtMs = performance.now()
    hubs.signal(hub, 'SIGSTOP')
    const [movedAtMs] = await Promise.all([moved, sleep(nodeClock, WATCH_MS)])
    const ended = healthy.filter(({ zk }, at) => zk.sessionId !== sessionIds[at]).length
    lostInAll += countLost(healthy)
    console.log(
      `loss ${loss}: ${countLost(healthy)} of ${healthy.length} healthy short leases ended (${shortBefore} before the loss; ${ended} sessions ended too), and ${countLost(ordinary)} of ${ordinary.length} ordinary leases (${ordinaryBefore} before); the lost holder's lock moved after ${Math.round(movedAtMs - lostAtMs)} ms`,
    )
    await Promise.all([hubs.kill(hub), ...[victim, ...healthy, ...ordinary].map(({ zk }) => zk.close())])
    await hubs.serve([hub])
  }
  console.log(`${lostInAll} healthy holders lost their short lease in ${losses} losses (goal: 0)`)
}

function countLost(holders: readonly Holder[]): number {
  return holders.filter(({ lease }) => !lease.isHeld()).length
}
