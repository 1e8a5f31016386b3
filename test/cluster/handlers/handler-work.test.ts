import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { deferred } from '@conclave/core'
import { startGateway } from '@conclave/gateway'
import { EmbeddedServerProcess, eventually, temporaryFolder } from '@conclave/testing'
import { connectCluster, joinCluster } from 'conclave'
import { expect, onTestFinished, test } from 'vitest'
import { all, hubScene, TASKS } from '../../hub/support/scene.ts'
import { BIN, runConclave } from '../../support/conclave.ts'

const LARGE = 'ü'.repeat(700_000)
const twice = value => value + value
const valuesOf = async job =>
  (await all<{ value }>((await job).results({ ordered: true }))).map(({ value }) => value)

const PLACES = {
  async embedded() {
    const folder = temporaryFolder()
    onTestFinished(() => folder.remove())
    return { connect: `embedded:${folder.path}`, options: {} }
  },
  async 'servers, without a port'() {
    const server = await EmbeddedServerProcess.start()
    const leader = await joinCluster({ connect: server.connectString })
    onTestFinished(() => leader.close().then(() => server.close()))
    return { connect: server.connectString, options: { lead: false } }
  },
  async hub() {
    const scene = await hubScene()
    onTestFinished(() => scene[Symbol.asyncDispose]())
    return { connect: scene.url, options: {} }
  },
}

test.each(Object.keys(PLACES))('handlers - run maps, jobs, calls and schedules: %s', async place => {
  const { connect, options } = await PLACES[place]()
  await using app = await connectCluster({ connect })
  await using cluster = await connectCluster({ connect })
  const ticked = deferred()
  await app.queue('q').work(
    {
      twice,
      flow: (inputs, { map }) => valuesOf(map('all', twice, inputs)),
      'user/talk #1': (text, { log }) => log(text),
      tick: ticked.resolve,
      stop: () => app.close().then(() => 'closed'),
    },
    options,
  )
  expect([await cluster.call('twice', 1), await app.call('twice', 2, { durable: true })]).toEqual([2, 4])
  expect(await (await cluster.queue('q').add('flow', [1, 2])).result()).toEqual([2, 4])
  const [small, large] = await valuesOf(
    cluster.submit('twice', [1n, LARGE], { encoding: 'rich', attempts: 1 }),
  )
  expect([small, large === LARGE + LARGE]).toEqual([2n, true])
  expect(await all((await cluster.submit('user/talk #1', ['hello'])).events())).toMatchObject([
    { text: 'hello' },
  ])
  await cluster.schedule('tick', '* * * * * *', 'tick', 'tock')
  expect(await ticked.promise).toBe('tock')
  await cluster.schedules.remove('tick')
  for (let n = 0; n < 10; n++) {
    await using _ = await app.queue('late').work({ [`new${n}`]: twice })
    expect(await cluster.call(`new${n}`, n)).toBe(2 * n)
  }
  expect(await cluster.call('stop', null, { attempts: 1 })).toBe('closed')
})

test.for([
  [{}, 3],
  [{ attempts: 1 }, 1],
  [{ attempts: 5, backoff: { delayMs: 1 } }, 5],
] as const)('handlers - with %j, a scheduled handler that throws runs %i times', async ([options, count]) => {
  await using cluster = await connectCluster({ connect: (await PLACES.hub()).connect })
  let runs = 0
  await cluster.queue('q').work({ fail: () => Promise.reject(new Error(`run ${++runs}`)) })
  await cluster.schedule('yearly', '0 0 1 1 *', 'fail', null, options)
  const { jobId } = await cluster.schedules.runNow('yearly')
  await expect(valuesOf(cluster.job(jobId!))).rejects.toThrow(`run ${count}`)
  expect(runs).toBe(count)
})

test('handlers - a task module comes before its namesake, also while its node restarts', async () => {
  const { connect } = await PLACES.hub()
  await using node = await joinCluster({ connect, tasks: TASKS, slots: 1, queues: {} })
  await using cluster = await connectCluster({ connect })
  const flow = (inputs, { map }) => valuesOf(map('all', 'twice', inputs))
  await cluster.queue('q').work({ twice: () => 'handler', flow }, { concurrency: 9 })
  const inputs = Array(20).fill(1)
  const answers = async () =>
    new Set([
      ...(await Promise.all(inputs.map((n, at) => cluster.call('twice', n, { durable: at < 10 })))),
      ...(await valuesOf(cluster.submit('twice', inputs))),
      ...(await (await cluster.queue('q').add('flow', inputs)).result()),
    ])
  expect(await answers()).toEqual(new Set([2]))
  await node.close()
  const waiting = answers()
  await expect(cluster.call('twice', 1, { timeoutMs: 1_000 })).rejects.toMatchObject({ code: 'TIMEOUT' })
  expect(await cluster.call('q#twice', 1)).toBe('handler')
  await using _ = await joinCluster({ connect, tasks: TASKS, slots: 1, queues: {} })
  expect(await waiting).toEqual(new Set([2]))
})

test('handlers - the command line and HTTP reach them under any name', async () => {
  const { connect, options } = await PLACES['servers, without a port']()
  await using cluster = await connectCluster({ connect })
  const name = 'user/created #17'
  await cluster.queue('q').work({ [name]: (_, { task }) => task }, options)
  const conclave = async (...words: string[]) => {
    const command = await runConclave([...words, '--connect', connect])
    expect(command.code, command.stderr).toBe(0)
    return command.stdout
  }
  const json = JSON.stringify(name)
  expect(await conclave('call', name)).toContain(json)
  expect(await conclave('run', name, '--input', BIN)).toContain(json)
  expect(
    await cluster.task((await conclave('queues', 'add', 'q', name, '--input', '1')).trim()).result(),
  ).toBe(name)

  await using gateway = await startGateway(cluster)
  const post = async (path: string, body: unknown = 1) =>
    (await fetch(`${gateway.url}/api/v1${path}`, { method: 'POST', body: JSON.stringify(body) })).json()
  const escaped = encodeURIComponent(name)
  expect(await post(`/calls/${escaped}`)).toBe(name)
  expect(await valuesOf(cluster.job((await post(`/jobs?task=${escaped}`)).id))).toEqual([name])
  expect(await cluster.task((await post('/queues/q/tasks', { task: name })).id).result()).toBe(name)
  const [, second] = await cluster.queue('idle').addMany([1, 2].map(input => ({ task: name, input })))
  for (const path of ['/queues/idle/tasks', '/queue-tasks'])
    expect(await (await fetch(`${gateway.url}/api/v1${path}?offset=1`)).json()).toMatchObject({
      tasks: [{ input: 2 }],
    })
  expect((await conclave('queues', 'tasks', 'idle', '--offset', '1')).match(/^\d+-\d+/gm)).toEqual([
    second!.id,
  ])
  await cluster.schedule('yearly', '0 0 1 1 *', name)
  expect(await valuesOf(cluster.job((await post('/schedules/yearly/run-now')).jobId))).toEqual([name])
})

test('handlers - a call and a job survive a block and a death behind a hub', async () => {
  await using scene = await hubScene()
  const cluster = await scene.connect()
  const began = (worker, name: string) => worker.line(line => line === `began ${name}` || undefined)
  const ways = {
    call: input => cluster.call('run', input),
    job: async input => (await valuesOf(cluster.submit('run', [input])))[0],
  }
  const first = await scene.worker()
  for (const [name, run] of Object.entries(ways)) {
    const file = join(scene.folder, name)
    const answer = run({ name, file })
    await began(first, name)
    const behind = await cluster.queue('q').add('run', {})
    await eventually(
      async () => (await cluster.queue('q').stats()).tasks[0]?.stalled?.includes('blocked') === true,
    )
    const next = run({})
    writeFileSync(file, '')
    expect(await Promise.all([answer, next, behind.result()])).toEqual(
      Array(3).fill({ pid: first.pid, attempt: 1 }),
    )
  }
  const file = join(scene.folder, 'death')
  const job = ways.job({ name: 'doomed', file })
  await began(first, 'doomed')
  const call = ways.call({})
  await first.kill()
  writeFileSync(file, '')
  const { pid } = await scene.worker()
  expect(await Promise.all([job, call])).toMatchObject([{ pid }, { pid }])
})
