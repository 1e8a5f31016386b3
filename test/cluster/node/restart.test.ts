import { existsSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { connectCluster, joinCluster, type Cluster, type ClusterNode, type Job } from '@conclave/cluster'
import { EmbeddedServerProcess, eventually, freePort, TemporaryFolder, TestProcess } from '@conclave/testing'
import { beforeEach, describe, expect, it } from 'vitest'
import { LONG_SESSION } from '../../support/engines.ts'

/** Enough for a busy machine: a node that loses its session or must stop early repeats tasks. */
const PATIENT = { sessionTimeoutMs: 40_000, drainTimeoutMs: 60_000 }

const program = fileURLToPath(new URL('../support/node.js', import.meta.url))
const tasks = new URL('../support/tasks.js', import.meta.url)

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
  await using cluster = await connectCluster<typeof import('../support/tasks.js')>({ connect })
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

describe('nodes that stop together', () => {
  let folder: TemporaryFolder
  let cluster: Cluster<typeof import('../support/tasks.js')>
  /** In the order of the election, so `a` leads. */
  let a: ClusterNode, b: ClusterNode, c: ClusterNode

  beforeEach(async () => {
    const server = await EmbeddedServerProcess.start()
    const { connectString: connect } = server
    folder = new TemporaryFolder()
    cluster = await connectCluster({ connect })
    const start = async (nodeId: string, place: number): Promise<ClusterNode> => {
      const node = await joinCluster({ connect, tasks, nodeId, labels: [nodeId], slots: 1, ...PATIENT })
      await untilCandidates(place)
      return node
    }
    a = await start('a', 1)
    b = await start('b', 2)
    c = await start('c', 3)
    return async () => {
      const nodes = [a, b, c]
      for (const node of nodes) endTaskOn(node)
      await Promise.all([cluster, ...nodes].map(each => each.close()))
      await Promise.all([server[Symbol.asyncDispose](), folder.remove()])
    }
  })

  async function untilCandidates(count: number): Promise<void> {
    const isReached = async (): Promise<boolean> =>
      (await cluster.zk.exists('/conclave/default/election'))?.numChildren === count
    await eventually(isReached, { what: `${count} candidates` })
  }

  async function startTaskOn({ id }: ClusterNode): Promise<Job<unknown>> {
    const files = { trace: join(folder.path, `trace-${id}`), end: join(folder.path, `end-${id}`) }
    const job = await cluster.submit('runsUntil', [files], { needs: [id] })
    await eventually(() => existsSync(files.trace), { what: `a running task on ${id}` })
    return job
  }

  function endTaskOn({ id }: ClusterNode): void {
    writeFileSync(join(folder.path, `end-${id}`), '')
  }

  async function expectToRecord(node: ClusterNode, job: Job<unknown>): Promise<void> {
    endTaskOn(node)
    await node.closed
    expect(await job.record()).toMatchObject({ state: 'finished', end: { succeeded: 1 } })
  }

  it('workers - record their results although the leader has gone', async () => {
    const [ofB, ofC] = await Promise.all([startTaskOn(b), startTaskOn(c)])
    void b.close()
    void c.close()
    await a.close()
    await expectToRecord(b, ofB)
    await expectToRecord(c, ofC)
  })

  it('a leader - records its result although its successors have gone', async () => {
    const job = await startTaskOn(a)
    void a.close()
    await eventually(() => b.role === 'leader', { what: 'the next leader' })
    await Promise.all([b.close(), c.close()])
    await expectToRecord(a, job)
  })

  it('a node that stays - leads before a leaving node', async () => {
    const job = await startTaskOn(b)
    const roles: string[] = []
    b.on('role', ({ role }) => roles.push(role))
    void b.close()
    await a.close()
    await expectToRecord(b, job)
    expect([roles, c.role]).toEqual([[], 'leader'])
  })
})
