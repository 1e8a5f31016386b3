import { existsSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { connectCluster, joinCluster, type ClusterNode } from '@conclave/cluster'
import { EmbeddedServerProcess, eventually, freePort, TemporaryFolder, TestProcess } from '@conclave/testing'
import { expect, it } from 'vitest'
import { LONG_SESSION } from '../support/engines.ts'

/** Enough for a busy machine: a node that loses its session or must stop early repeats tasks. */
const PATIENT = { sessionTimeoutMs: 40_000, drainTimeoutMs: 60_000 }

const program = fileURLToPath(new URL('./support/node.js', import.meta.url))
const tasks = new URL('./support/tasks.js', import.meta.url)

it('a node that died - can be started again with the same id and port, and leads at once', async () => {
  const settings = { maxSessionTimeout: LONG_SESSION.sessionTimeoutMs }
  await using server = await EmbeddedServerProcess.start({ settings })
  const { connectString: connect } = server
  const place = { ...LONG_SESSION, nodeId: 'n', port: await freePort() }
  const first = new TestProcess(process.execPath, [program, connect, 'default', JSON.stringify(place)])
  await using cluster = await connectCluster({ connect })
  await eventually(async () => (await cluster.status()).leader !== null)
  await first.kill()
  await using node = await joinCluster({ connect, ...place })
  expect(node.endpoint.port).toBe(place.port)
  await eventually(() => node.role === 'leader', { what: 'the new leader' })
})

it('a rolling restart - repeats no task that can finish in time', async () => {
  await using server = await EmbeddedServerProcess.start()
  await using folder = new TemporaryFolder()
  const { connectString: connect } = server
  await using cluster = await connectCluster<typeof import('./support/tasks.js')>({ connect })
  const start = async (nodeId: string): Promise<TestProcess> => {
    const args = [program, connect, 'default', JSON.stringify({ nodeId, ...PATIENT })]
    const node = new TestProcess(process.execPath, args)
    const hasJoined = async (): Promise<boolean> => {
      const { leader, workers } = await cluster.status()
      return leader?.nodeId === nodeId || workers.some(worker => worker.nodeId === nodeId)
    }
    await eventually(hasJoined, { what: `node ${nodeId}` })
    return node
  }
  const nodes = [await start('a'), await start('b'), await start('c')]
  const indexes = Array.from({ length: 12 }, (_, index) => index)
  for (const [place, old] of nodes.entries()) {
    nodes[place] = await start(`next-${place}`)
    const trace = join(folder.path, `trace-${place}`)
    const inputs = indexes.map(() => trace)
    const job = await cluster.submit('leavesTrace', inputs, { attempts: 1 })
    await eventually(() => existsSync(trace), { what: 'a running task' })
    expect(await old.terminate(PATIENT.drainTimeoutMs)).toEqual({ code: 0, signal: null })
    for await (const _ of job.results());
    const runs = readFileSync(trace, 'utf8').trimEnd().split('\n').map(Number)
    expect(runs.toSorted((a, b) => a - b)).toEqual(indexes)
  }
  await Promise.all(nodes.map(node => node.terminate()))
})

it.each(['worker', 'leader'])(
  'a stop of all nodes - records the result of a task that still runs on the %s',
  async role => {
    await using server = await EmbeddedServerProcess.start()
    await using folder = new TemporaryFolder()
    const { connectString: connect } = server
    await using cluster = await connectCluster<typeof import('./support/tasks.js')>({ connect })
    const start = (nodeId: string): Promise<ClusterNode> =>
      joinCluster({ connect, tasks, nodeId, labels: [nodeId], slots: 1, ...PATIENT })
    await using leader = await start('leader')
    await eventually(() => leader.role === 'leader', { what: 'the first leader' })
    await using worker = await start('worker')
    const candidates = (): Promise<number> => cluster.zk.getAllChildrenNumber('/conclave/default/election')
    await eventually(async () => (await candidates()) === 2, { what: 'the second candidate' })
    const files = { trace: join(folder.path, 'trace'), end: join(folder.path, 'end') }
    const job = await cluster.submit('runsUntil', [files], { needs: [role] })
    await eventually(() => existsSync(files.trace), { what: 'a running task' })

    const [busy, idle] = role === 'worker' ? [worker, leader] : [leader, worker]
    const left = busy.close()
    await eventually(() => idle.role === 'leader', { what: 'the idle node to lead' })
    await idle.close()
    writeFileSync(files.end, '')
    await left
    expect(await job.record()).toMatchObject({ state: 'finished', end: { succeeded: 1 } })
  },
)
