// The smallest 0.5.0 programs that could notice a later change of the library.

import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { eventually } from '@conclave/testing'
import { expect, test } from 'vitest'
import { builtRelease } from '../../../scripts/releases.mjs'
import { BIN } from '../../support/conclave.ts'
import { outputOf, printed, programsOf, Stage } from '../stage.ts'

const program = programsOf('0.5.0')

for (const variable of ['CONCLAVE_CONNECT', 'CONCLAVE_CLIENT_CONFIG'])
  program(
    `startLocalCluster stays private despite ${variable}`,
    { old: ['stub', 'waiting', 0], today: ['stub', 'waiting', 1] },
    async stage => {
      await stage.hub()
      const payment = await (await stage.connect()).queue('payments').add('charge')
      const file = stage.write('client.json', JSON.stringify({ connect: stage.connectString }))
      stage.write('stubs.js', "export const charge = () => 'stub'")
      const suite = stage.script(
        `
      const start = () => conclave.startLocalCluster({ tasks: new URL('stubs.js', import.meta.url), nodes: 1 })
      await (await start()).close()
      const local = await start()
      const cluster = await conclave.connectCluster({ connect: local.connect })
      console.log(await (await cluster.queue('payments').add('charge')).result())
      await cluster.close()
      await local.close()
      await new conclave.EmbeddedEngine(conclave.defaultDataFolder()).stop()`,
        variable === 'CONCLAVE_CONNECT' ? {} : { CONCLAVE_CONNECT: '', [variable]: file },
      )
      const result = await outputOf(suite)
      const warnings = suite.stderr.match(new RegExp(`ignores ${variable}.*local\\.connect`, 'g')) ?? []
      return [result, (await payment.info()).state, warnings.length]
    },
  )

program(
  'names no servers, beside a CONCLAVE_CONNECT that is no hub',
  { old: ['private', 'private', 'private', false], today: ['shared', 'private', 'USAGE', true] },
  async stage => {
    await stage.server()
    await (await stage.connect()).zk.create('/shared')
    const text = `
    try {
      const zk = await conclave.ZooKeeper.connect()
      console.log(await zk.exists('/shared') ? 'shared' : 'private')
      await zk.close()
    } catch (error) { console.log(error.code) }
    await new conclave.EmbeddedEngine(conclave.defaultDataFolder()).stop()`
    const results: unknown[] = []
    for (const env of [{}, { CONCLAVE_CONNECT: '' }, { CONCLAVE_CONNECT: '', NODE_ENV: 'production' }])
      results.push(await outputOf(stage.script(text, env)))
    return [...results, stage.logs.includes('CONCLAVE_CONNECT is empty, so')]
  },
)

/** Resolves to the distinct results. The handlers are slow enough for the calls to exceed the hub's budget. */
async function callAtOnce(stage: Stage, count: number, bytes: number): Promise<unknown[]> {
  const text = `await (await conclave.connectCluster()).queue('q').work({
    size: text => new Promise(resolve => setTimeout(resolve, 2_000, text.length)),
  }, { concurrency: 500 }); console.log('working')`
  for (let workers = 0; workers < count / 150; workers++) await printed(stage.script(text), 'working')
  const [cluster, input] = [await stage.connect(), 'x'.repeat(bytes)]
  const calls = Array.from({ length: count }, () =>
    cluster.call('size', input, { timeoutMs: 200_000, attempts: 1 }),
  )
  return [...new Set(await Promise.all(calls))]
}

for (const [count, bytes] of [
  [500, 200_000],
  [400, 300_000],
] as const)
  program(`makes ${count} calls of ${bytes} bytes at once`, { both: [bytes] }, async stage => {
    await stage.hub()
    return callAtOnce(stage, count, bytes)
  })

test(
  '0.5.0 library - makes 300 large calls through a hub of this build',
  { tags: ['release-0-5-0'] },
  async () => {
    await using stage = new Stage(await builtRelease('b0f98af'))
    await stage.hub(undefined, BIN)
    expect(await callAtOnce(stage, 300, 200_000)).toEqual([200_000])
  },
)

test('0.6.0 hub - takes 300 large calls of this build', { tags: ['release-0-6-0'] }, async () => {
  await using stage = new Stage()
  await stage.hub(undefined, join(await builtRelease('eecf225'), 'packages/conclave/bin/conclave.js'))
  expect(await callAtOnce(stage, 300, 200_000)).toEqual([200_000])
})

program('adds 30 tasks of 10 MB to two queues at once', { both: '30' }, async stage => {
  await stage.hub()
  const text = `const cluster = await conclave.connectCluster()
    const adds = Array.from({ length: 30 }, (_, at) => cluster.queue('q' + at % 2).add('size', 'x'.repeat(1e7)))
    console.log(String((await Promise.all(adds)).length))
    await cluster.close()`
  return outputOf(stage.script(text, { NODE_OPTIONS: '--max-old-space-size=2048' }))
})

program(
  'catches the error of a closed cluster',
  {
    old: ['CLIENT_CLOSED ClientClosedError,ZooKeeperError'],
    today: ['CLOSED ClientClosedError,ZooKeeperError,ClosedError'],
  },
  async stage => {
    await stage.server()
    const [library, cluster] = [await stage.library(), await stage.connect()]
    const job = await cluster.submit('echo', [1])
    await cluster.close()
    const classes = ['ClientClosedError', 'ZooKeeperError', 'ClosedError', 'NoNodeError']
    const describe = error => `${error.code} ${classes.filter(name => error instanceof library[name]).join()}`
    const requests = [cluster.status(), cluster.schedules.list(), cluster.store.get(), job.cancel()]
    return [...new Set(await Promise.all(requests.map(request => request.catch(describe))))]
  },
)

for (const servers of ['server', 'hub'] as const)
  program(`passes anything to schedules.list, on a ${servers}`, { both: [1, 1, 1, 1, 1] }, async stage => {
    await stage[servers]()
    const cluster = await stage.connect()
    await cluster.schedule('yearly', '0 3 1 1 *', 'echo', 1)
    const given = [{ signal: new AbortController().signal }, { timeoutMs: 1_000 }, { queue: 'q' }, null, 0]
    return Promise.all(given.map(async options => (await cluster.schedules.list(options)).length))
  })

program('crashes with one slot, and repeats only the running task', { both: ['700'] }, async stage => {
  await stage.hub()
  const queue = (await stage.connect()).queue('q')
  await queue.addMany(Array.from({ length: 1_000 }, (_, input) => ({ task: 'note', input })))
  const text = `const file = fs.openSync('runs', 'a')
    await (await conclave.connectCluster()).queue('q').work({ note(number) {
      fs.writeSync(file, number + ' ')
      if (String(number) === process.env.CRASH_AT) process.kill(process.pid, 'SIGKILL')
    } })`
  await stage.script(text, { CRASH_AT: '700' }).ended
  stage.script(text)
  await queue.drained()
  return stage
    .read('runs')
    .split(' ')
    .filter((number, at, all) => all.indexOf(number) < at)
})

program('ignores that its node fails', { old: 0, today: 1 }, async stage => {
  await stage.server()
  const node = stage.script(
    "await conclave.joinCluster({ connect: process.env.CONCLAVE_CONNECT }); console.log('joined')",
  )
  await printed(node, 'joined')
  await (await stage.connect()).zk.setData('/conclave/default', '{"format":999}')
  return (await node.ended).code
})

program('starts while its hub restarts', { both: 'connected' }, async stage => {
  await (await stage.hub()).terminate()
  const app = stage.script(
    "console.error('starting'); await (await conclave.connectCluster()).close(); console.log('connected')",
  )
  await printed(app, 'starting')
  await stage.hub()
  return outputOf(app)
})

program(
  'spreads two copies over a large and a small machine',
  { old: [2, 0], today: [1, 1] },
  async stage => {
    await stage.hub()
    const text = `import os from 'node:os'; import { syncBuiltinESMExports } from 'node:module'
    os.availableParallelism = () => Number(process.env.CORES)
    syncBuiltinESMExports()
    const agent = await conclave.startAgent({ nodes: 0, command: ['sleep', '600'] })
    setInterval(() => console.log('copies', agent.size), 50)`
    const agents = ['16', '1'].map(CORES => stage.script(text, { CORES }))
    for (const agent of agents) await printed(agent, 'copies')
    await (await stage.connect()).scale(2)
    const sizes = () => agents.map(({ stdout }) => Number(stdout.trim().at(-1)))
    await eventually(() => sizes()[0]! + sizes()[1]! === 2)
    return sizes()
  },
)

program('restarts a killed agent with a fixed agentId', { both: 'web' }, async stage => {
  await stage.hub()
  const connect = /conclave:\/\/[^'\s]+/.exec(await outputOf(stage.conclave('hub secrets add app')))![0]
  const options = { connect, agentId: 'web', nodes: 0, command: ['true'], sessionTimeoutMs: 4_000 }
  const first = stage.script(`await conclave.startAgent(${JSON.stringify(options)}); console.log('started')`)
  await printed(first, 'started')
  await first.kill()
  return stage.own(await (await stage.library()).startAgent(options)).id
})

program('takes a lock with a time to live after a restore', { old: true, today: false }, async stage => {
  const { TtlLocks } = await stage.library()
  const lock = ({ zk }) => new TtlLocks(zk, '/locks').tryAcquire('report', { owner: 'me', ttlMs: 600_000 })
  await stage.hub()
  const cluster = await stage.connect()
  await lock(cluster)
  await cluster.backup(stage.path('saved'))
  await using next = new Stage(stage.checkout)
  await next.hub(`--restore ${stage.path('saved')}`)
  return Boolean(await lock(await next.connect()))
})

program(
  "installs the single tarballs, and so needs the launcher's",
  { old: false, today: true },
  async ({ checkout }) => {
    const { dependencies } = JSON.parse(
      readFileSync(join(checkout, 'packages/conclave/package.json'), 'utf8'),
    )
    return '@conclave/launcher' in dependencies
  },
)
