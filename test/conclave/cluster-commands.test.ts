import { fileURLToPath } from 'node:url'
import { connectCluster, joinCluster, type Cluster, type ClusterNode } from '@conclave/cluster'
import { EmbeddedServerProcess, eventually } from '@conclave/testing'
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest'
import { runConclave, startConclave } from '../support/conclave.ts'

const tasks = new URL('../cluster/support/tasks.js', import.meta.url)

let server: EmbeddedServerProcess
let node: ClusterNode
let cluster: Cluster

beforeAll(async () => {
  server = await EmbeddedServerProcess.start()
  node = await joinCluster({ workWhileLeading: false, connect: server.connectString, tasks, slots: 1 })
  cluster = await connectCluster({ connect: server.connectString })
})

afterAll(async () => {
  await cluster.close()
  await node.close()
  await server.close()
})

async function conclave(...args: string[]) {
  const { code, stdout, stderr } = await runConclave(args, {
    env: { CONCLAVE_CONNECT: server.connectString },
  })
  return { code, lines: stdout.trim().split('\n'), stderr }
}

test('jobs - they are listed, their results can be read, and they can be cancelled and removed', async () => {
  const finished = await cluster.submit('double', [1, 2])
  for await (const _ of finished.results());
  const endless = await cluster.submit('waitsForFile', ['/does/not/exist'])
  const { lines } = await conclave('jobs', 'list')
  expect(lines.map(line => line.split(/\s+/).slice(0, 4))).toEqual([
    ['JOB', 'TASK', 'STATE', 'DONE'],
    [endless.id, 'waitsForFile', 'running', '0/1'],
    [finished.id, 'double', 'finished', '2/2'],
  ])
  expect((await conclave('jobs', 'pause', finished.id)).stderr).toBe(
    `Nothing has changed: job ${finished.id} is over.\n`,
  )
  const results = await conclave('jobs', 'results', finished.id)
  const values = results.lines.map(line => (JSON.parse(line) as { value: unknown }).value)
  expect(new Set(values)).toEqual(new Set([2, 4]))
  expect((await conclave('jobs', 'cancel', endless.id)).stderr).toBe(
    `Job ${endless.id} is being cancelled.\n`,
  )
  const outcomes = await conclave('jobs', 'results', endless.id)
  expect(outcomes.lines).toEqual(['{"status":"cancelled","index":0}'])
  for (const { id } of [finished, endless]) expect((await conclave('jobs', 'remove', id)).code).toBe(0)
  expect((await conclave('jobs', 'list', '--json')).lines).toEqual(['[]'])
  expect(await conclave('jobs', 'cancel', 'none')).toMatchObject({
    code: 1,
    stderr: expect.stringMatching(/^conclave: there is no job none.*\n$/) as string,
  })
})

test('call - prints what the task returns, and one sentence if it fails', async () => {
  expect(await conclave('call', 'double', '--input', '21')).toEqual({ code: 0, lines: ['42'], stderr: '' })
  expect(await conclave('call', 'fails', '--input', '1')).toMatchObject({
    code: 1,
    stderr: `conclave: the call of 'fails' failed on node ${node.id}: no luck with 1\n`,
  })
  expect(await conclave('call', 'double', '--input', 'x')).toMatchObject({ code: 2 })
})

test('schedules - they are set, listed, paused and removed', async () => {
  const set = await conclave(
    'schedules',
    'set',
    'nightly',
    '0 3 * * *',
    'double',
    '-i',
    '21',
    '--time-zone',
    'UTC',
    '--attempts',
    '5',
    '--retention',
    '7min',
    '--backoff=1s',
    '--max-backoff=9s',
  )
  expect(set.stderr).toMatch(/^Schedule nightly runs next at \S+T03:00:00.000Z.\n$/)
  expect((await cluster.schedules.list())[0]?.options).toEqual({
    attempts: 5,
    retentionMs: 420_000,
    backoff: { delayMs: 1_000, maxDelayMs: 9_000 },
  })
  expect((await conclave('schedules', 'pause', 'nightly')).stderr).toBe('Schedule nightly is paused.\n')
  expect((await conclave('schedules', 'list')).lines[1]).toMatch(
    /^nightly +0 3 \* \* \* +UTC +double +paused/,
  )
  expect(await conclave('schedules', 'remove', 'nightly')).toMatchObject({ code: 0 })
  expect(await conclave('schedules', 'remove', 'nightly')).toMatchObject({
    code: 1,
    stderr: "conclave: there is no schedule 'nightly'\n",
  })
  expect(await conclave('schedules', 'set', 'nightly', 'at night', 'double')).toMatchObject({ code: 2 })
})

test('schedules - one adds to a queue, which the list shows', async () => {
  const args = ['queued', '0 3 * * *', 'double', '--queue', 'reports', '--order-key', 'k']
  expect(await conclave('schedules', 'set', ...args)).toMatchObject({ code: 0 })
  expect((await conclave('schedules', 'list')).lines.join('\n')).toMatch(
    /QUEUE +LAST TASK\nqueued .* reports/,
  )
  expect(await cluster.schedules.list()).toMatchObject([{ queue: 'reports', keys: { orderKey: 'k' } }])
  await cluster.schedules.remove('queued')
})

test('top - without a terminal, it prints the figures of all nodes once', async () => {
  // The task of the cancelled job ignores its signal, so it keeps the slot until its grace period ends.
  await eventually(async () => {
    const { lines } = await conclave('top')
    expect(lines).toHaveLength(2)
    return expect(lines[1]!.split(/\s+/)).toEqual(expect.arrayContaining([node.id, 'leader', '0/1']))
  })
})

test('nodes - shows the labels, and a node that fails every task as sick', async () => {
  const options = { connect: server.connectString, tasks, slots: 1 }
  await using _good = await joinCluster({ ...options, nodeId: 'good', labels: ['gpu', 'ssd'] })
  await using _bad = await joinCluster({ ...options, nodeId: 'bad' })
  // The rate limit keeps the job running until the leader has compared both workers.
  const job = await cluster.submit('failsOn', new Array<string>(20_000).fill('bad'), {
    rateLimit: { max: 20, durationMs: 100 },
  })
  await eventually(async () => {
    const { lines } = await conclave('nodes')
    expect(lines[1]).toMatch(/^bad +worker +sick /)
    expect(lines[2]).toMatch(/^good +worker +up .* gpu,ssd +\w{8}$/)
    return true
  })
  await job.remove()
})

test('status - it calls jobs running, delayed and failed, and JSON keeps their states', async () => {
  const failing = await cluster.submit('failsOrWaits', [1], { attempts: 1 })
  for await (const _ of failing.outcomes());
  const jobs = [
    failing,
    await cluster.submit('waitsForFile', ['/does/not/exist']),
    await cluster.submit('double', [1], { delayMs: 86_400_000 }),
  ]
  onTestFinished(async () => void (await Promise.all(jobs.map(job => job.remove()))))
  const [text, json] = await Promise.all([conclave('status'), conclave('status', '--json')])
  expect(text.lines.slice(-3)).toEqual([
    expect.stringMatching(/ {2}failed in [\d.]+ s {2}1 task, 1 failed$/),
    expect.stringMatching(/ {2}running {2}0 of 1 task done$/),
    expect.stringMatching(/ {2}delayed for 23 h \d+ min {2}1 task$/),
  ])
  expect((JSON.parse(json.lines.join('')) as { jobs: unknown[] }).jobs.slice(-3)).toMatchObject([
    { state: 'finished', phase: 'failed' },
    { state: 'submitted', phase: 'running' },
    { state: 'submitted', phase: 'delayed' },
  ])
})

test('status and top - they show each worker with its queues', async () => {
  const connect = server.connectString
  const join = ['join', '--id', 'chooser', '--tasks', fileURLToPath(tasks), '--slots', '1', '--threads', '1']
  const chooser = startConclave([
    ...join,
    '--queue',
    'a=b=3',
    '--no-work-while-leading',
    '--connect',
    connect,
  ])
  onTestFinished(async () => void (await chooser.terminate()))
  await using own = await connectCluster({ connect })
  const worker = await own.queue('mails').work({ send: String }, { concurrency: 7, lead: false })
  await worker.pause()
  await eventually(async () => (await cluster.status()).workers.filter(({ queues }) => queues).length === 2)
  const status = (await conclave('status')).lines.join('\n')
  expect(status).toMatch(/ no port .* 7 slots {2}handlers\n {4}queue mails {2}7 slots {2}send {2}paused\n/)
  expect(status).toMatch(/ chooser .* 4 slots .*\n {4}queue a=b {2}3 slots\n/)
  await eventually(async () => (await conclave('top')).lines.some(line => line.includes('mails 0/7 paused')))
  expect((await conclave('join', '--queue', 'mails')).stderr).toContain('such as mails=20')
})
