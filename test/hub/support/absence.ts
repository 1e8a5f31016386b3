import { aborted } from 'node:util'
import { deferred } from '@conclave/core'
import { eventually, FaultProxy } from '@conclave/testing'
import { connectCluster } from 'conclave'
import { hubScene } from './scene.ts'

/** The workers of `q` keep their tasks for longer than any test takes. */
export const LEASE_MS = 170_000

/** A hub with a dashboard, and a worker behind a proxy of its own. The worker runs `first`, and `second` has the same order key. */
export async function absenceScene(leaseMs: number | null = LEASE_MS) {
  const scene = await hubScene({ dashboard: { port: 0 } })
  const proxy = await FaultProxy.start(scene.proxy.endpoint)
  const cluster = await scene.connect()
  const queue = cluster.queue('q')
  await queue.configure({ leaseMs })
  const connect = scene.url.replace(`:${scene.proxy.endpoint.port}`, `:${proxy.endpoint.port}`)
  const remote = await connectCluster({ connect })
  const holding = deferred()
  const run = (_input, { signal }) => aborted(signal, remote)
  const hold = (input, context) => (holding.resolve(), run(input, context))
  await remote.queue('q').work({ run, hold }, { concurrency: 2 })
  const first = await queue.add('run', 1, { orderKey: 'k' })
  const second = await queue.add('run', 2, { orderKey: 'k' })
  await eventually(async () => (await first.info()).state === 'running')
  const { nodeId, pid, host } = (await cluster.status()).workers[0]!
  const operator = await scene.hub.addSecret({ name: 'ops', scope: 'operate' })
  return {
    scene,
    cluster,
    queue,
    first,
    second,
    nodeId,
    pid,
    host,
    env: { CONCLAVE_CONNECT: operator },
    dashboardUrl: scene.hub.dashboard!.url,
    /** Resolves to the absence of the worker. */
    cutOff() {
      proxy.refuse()
      proxy.cut()
      return eventually(async () => (await cluster.status()).workers[0]?.absence)
    },
    /** Resolves when the worker runs the only attempt at the job's task. */
    async runJob() {
      const job = await cluster.submit('q#hold', [0], { attempts: 1 })
      await holding.promise
      return job
    },
    async replace() {
      await queue.work({ run: () => 'moved' })
    },
    async [Symbol.asyncDispose]() {
      proxy.heal()
      await remote.close({ timeoutMs: 0 })
      await proxy.close()
      await scene[Symbol.asyncDispose]()
    },
  }
}
