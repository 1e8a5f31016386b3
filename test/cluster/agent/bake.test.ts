import { rmSync } from 'node:fs'
import { eventually, freePort } from '@conclave/testing'
import { expect, test } from 'vitest'
import { useLinkedHosts } from './linked-hosts.ts'
import { ask, web } from './scene.ts'
import { answering, sendSteadily } from './steady-requests.ts'

const openHosts = useLinkedHosts()

const RELEASES = { 'v1/app.cjs': answering(200), 'v2/app.cjs': answering(200), 'bad/app.cjs': answering(500) }
const CHECK = '--check http://127.0.0.1:$PORT/health'

test(
  'bake - rolls back a release that passes its check but fails its requests, and commits a good one',
  { tags: ['quick'] },
  async () => {
    const { up, link, restart, untilUp, copies } = await openHosts(RELEASES)
    const port = await freePort()
    up(`-n 1 --listen ${port} ${CHECK} -- node app.cjs`)
    await untilUp(1)
    const requests = sendSteadily(port, ['page', 'health'])
    await requests.next(100)
    link('bad')
    expect(await restart('--trial 0 --bake 1h')).toEqual({
      code: 1,
      text: expect.stringMatching(
        /: 100 % \(\d+ of \d+\) of the requests have failed, against 0 % .* Now 1 replica runs v1/,
      ),
    })
    link('v2')
    expect(await restart('--trial 0 --bake 1s')).toEqual({
      code: 0,
      text: expect.stringMatching(
        /Baking, 1 s left: [^]*The release is committed: .*\nAll replicas are replaced/,
      ),
    })
    expect(await copies()).toMatchObject([{ release: { folder: 'v2' } }])
  },
)

test("bake - shows the new release's output, although the old release crashes in the rollback, which is retried", async () => {
  const { up, link, restart, untilUp, write, path, answers, problem } = await openHosts({
    'v1/app.cjs': `if (require('fs').existsSync('outage')) throw new Error('no database'); ${web("'one'")}`,
    'v2/app.cjs': `console.log('the new release runs'); ${answering(500)}`,
  })
  const port = await freePort()
  up(`-n 1 --listen ${port} -- node app.cjs`)
  await untilUp(1)
  await sendSteadily(port).next(50)
  write('v1/outage', '')
  link('v2')
  const { text } = await restart('--trial 0 --bake 1h --allow-long-polls')
  expect(text).toMatch(/the new release runs[^]*the rollback to v1 has failed too/)
  expect(text).not.toContain('no database')
  rmSync(path('v1/outage'))
  await eventually(async () => expect([await answers(), await problem()]).toEqual([['one'], undefined]), {
    timeoutMs: 90_000,
  })
}, 180_000)

test('bake - shows its progress, rolls back at Ctrl-C, and ends when the program is stopped', async () => {
  const { up, link, conclave, untilUp, answers } = await openHosts({
    'v1/app.cjs': web("'one'"),
    'v2/app.cjs': web("'two'"),
  })
  up('-n 1 -- node app.cjs')
  await untilUp(1)
  link('v2')
  const bake = async () => {
    const command = conclave('restart --name web --trial 0 --bake 1h')
    await eventually(() =>
      command.stderr.includes('Baking, 1 h left: the new replicas have had no request and no task'),
    )
    return command
  }
  const first = await bake()
  expect(first.stderr).toContain('only crashes and tasks are judged')
  await eventually(async () => {
    const status = conclave('status')
    await status.ended
    return expect(status.stdout).toMatch(/baking, 5\d min.* left: the new replicas/)
  })
  first.signal('SIGINT')
  await eventually(async () => expect(await answers()).toEqual(['one']))
  const second = await bake()
  conclave('stop web')
  expect([(await second.ended).code, second.stderr]).toEqual([
    1,
    expect.stringContaining('was stopped during its restart'),
  ])
})

test('bake - agent.restart offers it, and says when there was too little traffic', async () => {
  const { agent: start, write, path, untilUp } = await openHosts(RELEASES)
  const port = await freePort()
  const agent = await start([process.execPath, path('v1/app.cjs')], { listen: { port } })
  await untilUp(1)
  const warnings: string[] = []
  await agent.restart({ trialMs: 0, bakeMs: 100, onWarning: warning => warnings.push(warning) })
  expect(warnings).toEqual([expect.stringContaining('too little traffic to judge')])
  await sendSteadily(port).next(50)
  write('v1/app.cjs', answering(500))
  await expect(agent.restart({ trialMs: 0, bakeMs: 3_600_000 })).rejects.toMatchObject({
    code: 'RESTART_FAILED',
    message: expect.stringContaining('fails more often'),
  })
  for (const bakeMs of [-1, NaN, Infinity, '2m', null])
    await expect(agent.restart({ bakeMs } as never)).rejects.toThrow(`bakeMs is ${bakeMs}; it must be`)
})

const worker = (body: string): string => `
import { connectCluster } from 'conclave'
const cluster = await connectCluster({ closeOnSignal: true })
await cluster.queue('mail').work({ send() { ${body} } })`

test('bake - a handler that always throws is rolled back, or else causes a warning', async () => {
  const { up, link, restart, untilUp, cluster } = await openHosts({
    'v1/app.mjs': worker("return 'sent'"),
    'bad/app.mjs': worker("throw new Error('secret')"),
  })
  up('-n 1 -- node app.mjs')
  await untilUp(1)
  const mail = cluster.queue('mail')
  const add = () => mail.add('send', null, { attempts: 1_000, backoff: { delayMs: 200, maxDelayMs: 200 } })
  const warning = async () => (await cluster.status()).programs![0]!.warning
  link('bad')
  const restarting = restart('--trial 0 --bake 1h')
  await eventually(async () => (await cluster.status()).programs![0]!.bake?.endsAtMs)
  const tasks = await Promise.all(Array.from({ length: 10 }, add))
  // The agent reports every 10 s. Wait for this warning, or it could arrive after the next restart.
  await eventually(async () => expect(await warning()).toContain('(10 of 10)'))
  expect(await restarting).toEqual({
    code: 1,
    text: expect.stringContaining('100 % (10 of 10) of the tasks of the queue mail'),
  })
  expect(await Promise.all(tasks.map(task => task.result()))).toEqual(Array(10).fill('sent'))
  await eventually(async () => expect(await warning()).toBeUndefined(), { timeoutMs: 90_000 })
  expect((await restart()).code).toBe(0)
  await add()
  expect(await eventually(warning, { timeoutMs: 90_000 })).toBe(
    'tasks of the queue mail keep failing, and none succeeds',
  )
}, 240_000)

test('checks - a link that has moved on only one host refuses a bake, and otherwise causes a problem', async () => {
  const { up, link, restart, untilUp, answers, problem } = await openHosts(
    { 'v1/app.cjs': web("'one'"), 'v2/app.cjs': web("'two'") },
    ['a', 'b'],
  )
  for (const host of ['a', 'b']) up('-n 1 -- node app.cjs', host)
  await untilUp(2)
  link('v2', ['a'])
  const unmoved = /the link has moved on \S+ \(v2\), but not on \S+ \(v1\)/
  expect(await restart('--bake 1m')).toEqual({ code: 1, text: expect.stringMatching(unmoved) })
  expect(await answers()).toEqual(['one', 'one'])
  expect(await restart()).toEqual({ code: 0, text: expect.stringMatching(unmoved) })
  expect(await eventually(problem)).toContain('releases are mixed: a replica runs v1, and another runs v2')
  expect((await restart()).code).toBe(0)
  await eventually(problem)
  link('v2', ['b'])
  expect((await restart('--trial 0 --bake 0')).code).toBe(0)
  expect([await answers(), await problem()]).toEqual([['two', 'two'], undefined])
})

test('checks - a deleted good folder refuses a bake, and otherwise causes a warning', async () => {
  const { up, link, restart, untilUp, path } = await openHosts(RELEASES)
  const port = await freePort()
  up(`-n 1 --listen ${port} -- node app.cjs`)
  await untilUp(1)
  link('v2')
  rmSync(path('v1'), { recursive: true })
  const text = expect.stringContaining('the folder v1 of the running release is gone')
  expect([await restart('--bake 1m'), await restart()]).toEqual([
    { code: 1, text },
    { code: 0, text },
  ])
  expect(await ask(port)).toBe('')
})
