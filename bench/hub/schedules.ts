// Measures how the costs of a hub depend on the number of its schedules.

import { setTimeout as sleep } from 'node:timers/promises'
import { connectCluster, type Cluster } from 'conclave'
import { format } from '../cluster/turns.ts'
import { cpuSecondsOfTree } from '../cpu-time.ts'
import { startHubProcess, type HubProcess } from '../support/hub-process.ts'

const CHANGES = 2_000
const CALLS_IN_FLIGHT = 64
/** The schedules are due this much later than their creation should end. */
const MARGIN = 1.3
const NEW_YEAR = '0 0 1 1 *'

async function setAll(cluster: Cluster, count: number, times: string): Promise<void> {
  let next = 0
  const set = async (): Promise<void> => {
    while (next < count)
      await cluster.schedules.set(`customer-${next++}`, { times, task: 'bill', queue: 'bills' })
  }
  await Promise.all(Array.from({ length: CALLS_IN_FLIGHT }, set))
}

async function secondsOf(work: () => Promise<unknown>): Promise<number> {
  const beganAtMs = performance.now()
  await work()
  return (performance.now() - beganAtMs) / 1000
}

/** Resolves to the hub's CPU time for one change, in milliseconds. The first half warms the hub up. */
async function costOfChange(hub: HubProcess, cluster: Cluster): Promise<number> {
  let before = 0
  for (let input = -CHANGES; input < CHANGES; input++) {
    if (input === 0) before = cpuSecondsOfTree([hub.pid])
    await cluster.schedules.set('other', { times: NEW_YEAR, task: 'bill', queue: 'bills', input })
  }
  return (1000 * (cpuSecondsOfTree([hub.pid]) - before)) / CHANGES
}

export async function measureSchedules(counts: readonly number[]): Promise<void> {
  console.log(
    '\nschedules | s to create | ms of CPU for a change | s to list | s to run all | s until a task after a restart',
  )
  let secondsPerSchedule = 0.01
  for (const count of counts) {
    await using hub = await startHubProcess()
    await using cluster = await connectCluster({ connect: hub.connectString })
    const queue = cluster.queue('bills')
    await queue.work({ bill: () => {} }, { concurrency: 100 })
    const due = new Date(Date.now() + 1000 * (MARGIN * secondsPerSchedule * count + 5))
    const times = `${due.getSeconds()} ${due.getMinutes()} ${due.getHours()} * * *`
    const creation = await secondsOf(() => setAll(cluster, count, times))
    if (count >= CHANGES / 2) secondsPerSchedule = creation / count
    if (due.setMilliseconds(0) < Date.now()) throw new Error('the schedules were due before all existed')
    await sleep(due.getTime() - Date.now())
    const run = await secondsOf(async () => {
      while ((await queue.stats()).added < count) await sleep(20)
    })
    await queue.drained()
    const change = await costOfChange(hub, cluster)
    const list = await secondsOf(() => cluster.schedules.list())
    const restart = await secondsOf(async () => {
      await hub.restart()
      await (await queue.add('bill', null)).result()
    })
    console.log([count, creation, change, list, run, restart].map(format).join(' | '))
  }
}
