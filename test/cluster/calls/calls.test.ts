import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import {
  CallFailedError,
  CallLostError,
  connectCluster,
  NoTaskNodeError,
  startAgent,
  type Agent,
  type Cluster,
} from '@conclave/cluster'
import { TimeoutError, UsageError } from '@conclave/core'
import { EmbeddedServerProcess, eventually, TemporaryFolder } from '@conclave/testing'
import { afterAll, beforeAll, beforeEach, expect, test } from 'vitest'

type Tasks = typeof import('../support/tasks.js')

const program = fileURLToPath(new URL('../support/node.js', import.meta.url))
const folder = new TemporaryFolder()

/** Enough for new nodes on a busy machine. */
const NODES_MS = 120_000

let server: EmbeddedServerProcess
let agent: Agent
let cluster: Cluster<Tasks>

beforeAll(async () => {
  server = await EmbeddedServerProcess.start()
  const connect = server.connectString
  const healing = { stableMs: 0, maxLaunchesPerMinute: 1_000 }
  agent = await startAgent({
    connect,
    cluster: 'calls',
    nodes: 3,
    program,
    args: [connect, 'calls'],
    healing,
  })
  cluster = await connectCluster<Tasks>({ connect, cluster: 'calls' })
})

// Some tests kill nodes.
beforeEach(async () => {
  const isComplete = async (): Promise<boolean> => {
    const { leader, workers } = await cluster.status()
    const members = [leader?.pid, ...workers.map(({ pid }) => pid)]
    const nodes = agent.nodes()
    return (
      workers.length === 2 &&
      nodes.some(({ role }) => role === 'leader') &&
      nodes.every(({ state, pid }) => state === 'up' && members.includes(pid))
    )
  }
  await eventually(isComplete, { what: 'a leader and two workers', timeoutMs: NODES_MS })
})

afterAll(async () => {
  await cluster.close()
  await agent.close()
  await server.close()
  await folder.remove()
})

test('calls - many at once get their own answers, although a job keeps all slots busy', async () => {
  const end = join(folder.path, 'end-of-job')
  const job = await cluster.submit('waitsForFile', [end, end, end, end])
  const inputs = Array.from({ length: 200 }, (_, i) => i)
  const answers = await Promise.all(inputs.map(input => cluster.call('double', input)))
  expect(answers).toEqual(inputs.map(input => 2 * input))
  writeFileSync(end, '')
  for await (const _ of job.results());
})

test('calls - errors say what happened, and whether the task may have run', async () => {
  const failure = await cluster.call('fails', 1).catch((error: unknown) => error)
  expect(failure).toBeInstanceOf(CallFailedError)
  expect(failure).toMatchObject({
    outcome: 'unknown',
    error: { name: 'RangeError', message: 'no luck with 1' },
  })
  await expect(cluster.call('exits', 'exit')).rejects.toThrow('process.exit(3)')
  const late = await cluster.call('waitsForAbort', 1, { timeoutMs: 50 }).catch((error: unknown) => error)
  expect(late).toBeInstanceOf(TimeoutError)
  expect(late).toMatchObject({ outcome: 'unknown' })
  const signal = AbortSignal.timeout(50)
  await expect(cluster.call('waitsForAbort', 1, { signal })).rejects.toMatchObject({ code: 'ABORTED' })
  await expect(cluster.call('double', 1, { attempts: 0 })).rejects.toThrow(UsageError)
  await expect(cluster.call('double', 10n as never)).rejects.toThrow('cannot be written as JSON')
})

test('calls - a durable one leaves no job behind', async () => {
  expect(await cluster.call('failsOnce', 7, { durable: true })).toEqual([7, 2])
  expect((await cluster.status()).jobs.filter(({ task }) => task === 'failsOnce')).toEqual([])
})

test('calls - one goes on when the leader and then its worker are killed', { tags: ['quick'] }, async () => {
  const trace = join(folder.path, 'trace')
  const end = join(folder.path, 'end')
  const runs = (): string[] => readFileSync(trace, 'utf8').trim().split('\n')
  writeFileSync(trace, '')
  const answer = cluster.call('runsUntil', { trace, end })
  const first = Number(await eventually(() => runs()[0] || undefined, { what: 'the first run' }))
  const leader = agent.nodes().find(({ role }) => role === 'leader')!
  expect(leader.pid).not.toBe(first)
  process.kill(leader.pid!, 'SIGKILL')
  await eventually(() => agent.nodes().some(({ role, pid }) => role === 'leader' && pid !== leader.pid), {
    what: 'another leader',
  })
  expect(runs()).toEqual([String(first)])
  process.kill(first, 'SIGKILL')
  const second = Number(await eventually(() => runs()[1], { what: 'the second run' }))
  expect(second).not.toBe(first)
  writeFileSync(end, '')
  expect(await answer).toEqual({ pid: second, attempt: 2 })
})

test('calls - one that kills its node fails after the allowed attempts', async () => {
  await expect(cluster.call('killsProcess', 'kill', { attempts: 2, timeoutMs: NODES_MS })).rejects.toThrow(
    CallLostError,
  )
  expect(await cluster.call('killsProcess', 'live', { timeoutMs: NODES_MS })).toBe('live')
})

test('calls - without a node that has the task, the error names the tasks that there are', async () => {
  const error = await cluster.call('missing' as 'double', 1).catch((reason: unknown) => reason)
  expect(error).toBeInstanceOf(NoTaskNodeError)
  expect(error).toMatchObject({
    outcome: 'not-applied',
    message: expect.stringContaining('tasks#double') as string,
  })
})
