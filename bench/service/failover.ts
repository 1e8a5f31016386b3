import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { eventually, TestProcess } from '@conclave/testing'
import { connectCluster } from 'conclave'
import { THIS_BUILD } from '../cluster/builds.ts'
import { startHubProcess } from '../support/hub-process.ts'
import { SteadyLoad } from './steady-load.ts'

const REPLICAS = 3
const BIN = join(THIS_BUILD, 'packages/conclave/bin/conclave.js')
const REPLICA = fileURLToPath(new URL('./replica.js', import.meta.url))

/** Measures how long requests to a service's leader wait during rolling restarts, and after the leader is killed. */
export async function measureService(rounds: number): Promise<void> {
  await using hub = await startHubProcess()
  await using cluster = await connectCluster({ connect: hub.operatorUrl })
  const service = cluster.service('bench')
  const agent = new TestProcess(
    process.execPath,
    [BIN, 'up', '-n', String(REPLICAS), '--', process.execPath, REPLICA],
    {
      env: { CONCLAVE_CONNECT: hub.connectString },
    },
  )
  const untilComplete = (): Promise<unknown> =>
    eventually(async () => (await cluster.zk.exists('/elections/bench'))?.numChildren === REPLICAS, {
      timeoutMs: 60_000,
      everyMs: 100,
    })
  const leaderPid = async (): Promise<number> => Number(await (await service.fetchLeader('/leader')).text())
  const faults: Record<string, () => Promise<unknown>> = {
    'rolling restarts': () => cluster.restart(),
    'kills of the leader': async () => {
      const pid = await leaderPid()
      process.kill(pid, 'SIGKILL')
      await eventually(async () => (await leaderPid()) !== pid)
    },
  }
  try {
    await untilComplete()
    for (const [title, cause] of Object.entries(faults)) {
      await using load = new SteadyLoad(() => service.fetch('/', { method: 'POST' }), {
        callers: 4,
        pauseMs: 10,
      })
      for (let round = 0; round < rounds; round++) await cause().then(untilComplete)
      const failed = await load.stop()
      const longestMs = load.calls.reduce((longest, { tookMs }) => Math.max(longest, tookMs), 0)
      console.log(
        `a service, ${rounds} ${title}: ${failed.length} of ${load.calls.length} requests failed, the longest took ${Math.round(longestMs)} ms (goal: 1,000 ms)`,
      )
    }
  } finally {
    await agent.terminate()
  }
}
