import { existsSync, writeFileSync } from 'node:fs'
import { join as joinPath } from 'node:path'
import { connectCluster, joinCluster } from '@conclave/cluster'
import { EmbeddedServerProcess, eventually, TemporaryFolder } from '@conclave/testing'
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest'

const TASKS = new URL('../support/tasks.js', import.meta.url)
const PROBLEM = 'the disk is <full>'

let server: EmbeddedServerProcess
let clusters = 0

beforeAll(async () => {
  server = await EmbeddedServerProcess.start()
})

afterAll(() => server.close())

/** A cluster of its own. The checks of the nodes in `failing` fail. */
async function start() {
  const connection = { connect: server.connectString, cluster: `health-${clusters++}` }
  const failing = new Set<string>()
  const join = async (nodeId: string, options = {}) => {
    const check = () => {
      if (failing.has(nodeId)) throw new Error(PROBLEM)
    }
    const health = { check, intervalMs: 10, timeoutMs: 60_000 }
    const node = await joinCluster({
      ...connection,
      nodeId,
      slots: 1,
      health,
      workWhileLeading: false,
      ...options,
    })
    onTestFinished(() => node.close())
    await eventually(async () => (await node.cluster.status()).candidates.includes(nodeId))
    return node
  }
  const cluster = await connectCluster(connection)
  onTestFinished(() => cluster.close())
  const untilProblem = (nodeId: string, problem: string | undefined) =>
    eventually(async () =>
      (await cluster.status()).workers.some(each => each.nodeId === nodeId && each.healthProblem === problem),
    )
  const untilLeader = (nodeId: string) =>
    eventually(async () => (await cluster.status()).leader?.nodeId === nodeId, { what: `leader ${nodeId}` })
  const run = async (task: string, inputs: readonly unknown[]) => {
    const values = []
    for await (const { index, value } of (await cluster.submit(task, inputs)).results()) values[index] = value
    return values
  }
  const workersOfJob = async () => {
    const results = await run('contextOf', Array(20).fill(0))
    return [...new Set(results.map(({ workerId }) => workerId))]
  }
  const workersOfCalls = async () => {
    const results = await Promise.all(Array.from({ length: 20 }, () => cluster.call('contextOf', 0)))
    return [...new Set(results.map(({ workerId }) => workerId))]
  }
  return { cluster, run, failing, join, untilProblem, untilLeader, workersOfJob, workersOfCalls }
}

test('node health - a failing node gets neither tasks nor calls, until it recovers', async () => {
  const { failing, join, untilProblem, workersOfJob, workersOfCalls } = await start()
  await join('leader')
  failing.add('a')
  const a = await join('a', { tasks: TASKS })
  await join('b', { tasks: TASKS })
  expect(a.healthProblem).toBe(PROBLEM)
  expect([await workersOfJob(), await workersOfCalls()]).toEqual([['b'], ['b']])
  failing.delete('a')
  failing.add('b')
  await Promise.all([untilProblem('a', undefined), untilProblem('b', PROBLEM)])
  expect([await workersOfJob(), await workersOfCalls()]).toEqual([['a'], ['a']])
})

test('node health - on a failing single node, the running task ends, and calls and jobs say why they cannot run', async () => {
  const { cluster, run, failing, join } = await start()
  await using folder = new TemporaryFolder()
  const files = { trace: joinPath(folder.path, 'trace'), end: joinPath(folder.path, 'end') }
  const warnings: string[] = []
  const log = (level, message, fields) => level === 'warn' && warnings.push(`${message}: ${fields?.reason}`)
  const node = await join('only', { tasks: TASKS, logger: { log } })
  const running = run('runsUntil', [files])
  await eventually(() => existsSync(files.trace))
  failing.add('only')
  await eventually(() => node.healthProblem !== undefined)
  writeFileSync(files.end, '')
  expect(await running).toEqual([{ pid: process.pid, attempt: 1 }])
  await expect(cluster.call('double', 1)).rejects.toMatchObject({
    code: 'NO_TASK_NODE',
    message: `no node runs 'double': node only fails a health check: ${PROBLEM}`,
  })
  const waiting = run('double', [1, 2])
  await eventually(() => warnings.length >= 2)
  expect(warnings).toEqual([
    `the node takes no tasks, because a health check fails: ${PROBLEM}`,
    "tasks wait for a node: the nodes that could run 'double' fail their health checks",
  ])
  failing.clear()
  expect([await waiting, await cluster.call('double', 3)]).toEqual([[2, 4], 6])
})

test('node health - a failing node gives its partitions to others, and gets a share again', async () => {
  const { failing, join } = await start()
  const owners = new Map<number, string>()
  const partitionsOf = (nodeId: string) => ({
    count: 2,
    run: async (partition, { signal }) => {
      owners.set(partition, nodeId)
      await new Promise(resolve => signal.addEventListener('abort', resolve))
      owners.delete(partition)
    },
  })
  const untilOwners = (wanted: string) =>
    eventually(() => [...owners.values()].sort().join() === wanted, { what: `the owners ${wanted}` })
  await join('a', { partitions: partitionsOf('a') })
  await join('b', { partitions: partitionsOf('b') })
  await untilOwners('a,b')
  failing.add('a')
  await untilOwners('b,b')
  failing.clear()
  await untilOwners('a,b')
  expect(owners.size).toBe(2)
})

test('priority - the waiting node with the highest priority leads next, and deposes nobody', async () => {
  const { cluster, join, untilLeader } = await start()
  const first = await join('first')
  await join('low', { priority: 1 })
  await join('high', { priority: 5 })
  await join('none')
  expect(await cluster.status()).toMatchObject({ leader: { nodeId: 'first' }, successor: 'high' })
  await first.close()
  await untilLeader('high')
})

test('priority - a drained node does not win the leadership back', async () => {
  const { cluster, join, untilLeader } = await start()
  const high = await join('high', { priority: 5 })
  await join('other')
  await cluster.drain('high')
  await untilLeader('other')
  await eventually(async () => (await cluster.status()).candidates.length === 2)
  const { children } = await high.zk.getChildren(`/conclave/${(await cluster.status()).cluster}/election`)
  expect(children.filter(name => name.includes('-p5-'))).toEqual([])
})

test.each([
  [{ priority: -1 }, 'priority is -1; it must be a whole number from 0'],
  [{ health: () => true }, 'health must be an object whose `check` is a function'],
  [{ health: { check: 'http://127.0.0.1/' } }, 'health must be an object whose `check` is a function'],
  [{ health: { check: () => true, intervalMs: 0 } }, 'health.intervalMs is 0'],
  [{ health: { check: () => true, interval: 1 } }, "'interval'"],
])('node health - the options %j are refused', async (options, message) => {
  await expect(joinCluster({ connect: server.connectString, ...options })).rejects.toThrow(message)
})
