import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { eventually } from '@conclave/testing'
import { startAgent } from 'conclave'
import { expect, test } from 'vitest'
import { blockOf } from '../deploy/support/guides.ts'
import { conclave, start } from './support/command.ts'
import { hubScene } from './support/scene.ts'

const WORKER = fileURLToPath(new URL('./support/two-connections.mjs', import.meta.url))

test("scaling - the guide's request of KEDA reads the demand with a token for figures", async () => {
  await using scene = await hubScene({ dashboard: { port: 0 } })
  const { password } = new URL(await scene.hub.addSecret({ name: 'keda', scope: 'figures' }))
  const get = (path: string): Promise<Response> =>
    fetch(new URL(path, scene.hub.dashboard!.url), { headers: { authorization: `Bearer ${password}` } })
  const read = async (path: string) => (await get(path)).json()
  const [, path, field] = /url: http:\/\/[^/]+(\S+)[^]*valueLocation: (\w+)/.exec(
    blockOf('kubernetes', 'ScaledObject'),
  )!
  // The dashboard learns of a new secret a moment later.
  await eventually(async () => (await get(path!)).status !== 401)
  expect(await read(path!)).toEqual({ [field!]: 0, queues: { mails: 0 }, unknown: ['mails'] })

  const cluster = await scene.connect()
  await cluster
    .queue('mails')
    .addMany(['a', 'a', 'b'].map(orderKey => ({ task: 'send', input: 1, orderKey })))
  await cluster.queue('sms').add('send', 1)
  await cluster.submit('send', [1, 2, 3, 4, 5], { concurrency: 4 })
  await cluster.submit('send', [1], { delayMs: 3_600_000 })
  await eventually(async () => (await read('/api/v1/usable-slots')).total === 7)
  expect(await read('/api/v1/usable-slots')).toEqual({ total: 7, jobs: 4, queues: { mails: 2, sms: 1 } })
  expect((await read(path!))[field!]).toBe(1)
  expect((await get('/api/v1/usable-slots?queues=')).status).toBe(400)
  expect((await (await get('/api/v1/metrics')).text()).match(/^\w+_usable_slots.*/gm)).toEqual([
    'conclave_jobs_usable_slots 4',
    'conclave_queue_usable_slots{queue="mails"} 2',
    'conclave_queue_usable_slots{queue="sms"} 1',
  ])
  expect(await read('/api/v1/demand')).toEqual({ total: 3, jobs: 1, queues: { mails: 1, sms: 1 } })
  await cluster.queue('mails').work({ send: () => new Promise(() => {}) })
  await eventually(async () =>
    expect(await read('/api/v1/demand')).toEqual({ total: 7, jobs: 4, queues: { mails: 2, sms: 1 } }),
  )
  await cluster.queue('__proto__').add('send', 1)
  await eventually(async () =>
    expect(await (await get('/api/v1/usable-slots?queues=__proto__/a,b')).text()).toBe(
      '{"total":1,"queues":{"__proto__":1,"a,b":0},"unknown":["a,b"]}',
    ),
  )
})

test('scaling - the copies of a program with two connections start from zero, and a shrink waits for their tasks', async () => {
  await using scene = await hubScene()
  const operator = { CONCLAVE_CONNECT: await scene.hub.addSecret({ name: 'ops', scope: 'operate' }) }
  const scaled = await conclave(['scale', '--min', '0', '--max', '3'], operator)
  expect(scaled.output).toContain('0 to 3 nodes')
  await using up = start(['up', '--', process.execPath, WORKER], { CONCLAVE_CONNECT: scene.url })
  await eventually(() => up.stderr.includes('Ctrl-C ends it'))
  const cluster = await scene.connect()
  const copies = async () => (await cluster.status()).agents[0]!.copies!
  expect(await copies()).toEqual([])

  const files = [0, 1, 2].map(n => join(scene.folder, `end-${n}`))
  const tasks = await cluster
    .queue('q')
    .addMany(files.map(file => ({ task: 'run', input: { name: file, file } })))
  await eventually(() => files.every(file => up.stdout.includes(`began ${file}`)), { timeoutMs: 60_000 })
  expect((await conclave(['scale', '1'], operator)).output).not.toContain('Warning')
  const pids = (await copies()).map(({ pid }) => pid)
  const results: unknown[] = []
  for (const [at, file] of files.entries()) {
    writeFileSync(file, '')
    results.push(await tasks[at]!.result())
  }
  expect(results).toEqual(expect.arrayContaining(pids.map(pid => ({ pid, attempt: 1 }))))
  await eventually(async () => (await copies()).length === 1)
  expect(up.stdout.match(/^began /gm)).toHaveLength(3)
})

test('scaling - a restart of the hub starts no copy at zero', async () => {
  await using scene = await hubScene()
  const operator = await scene.connectAs('operate')
  await operator.scale({ min: 0, max: 3 })
  const command = [process.execPath, '-e', 'setInterval(() => {}, 1000)']
  await using agent = await startAgent({ connect: scene.url, nodes: 1, command })
  const events: unknown[] = []
  agent.on('node', event => events.push(event))
  await scene.hub.close()
  await scene.start()
  await eventually(async () => (await operator.status().catch(() => {}))?.leader?.nodeId === 'hub')
  // The answer shows that the agent has its connection again.
  await operator.restart()
  expect(events).toEqual([])
})

test('scaling - warns of agents with different programs', async () => {
  await using scene = await hubScene()
  const env = { CONCLAVE_CONNECT: await scene.hub.addSecret({ name: 'ops', scope: 'operate' }) }
  const options = { connect: scene.url, nodes: 1 }
  const service = "require('node:net').createServer().listen(process.env.PORT, '127.0.0.1')"
  await using _service = await startAgent({ ...options, command: [process.execPath, '-e', service] })
  await using _worker = await startAgent({ ...options, command: [process.execPath, WORKER] })
  const cluster = await scene.connect()
  await eventually(async () => (await cluster.status()).agents.flatMap(({ nodes }) => nodes).length === 2)
  expect((await conclave(['scale', '2'], env)).output).toContain('the agents run different programs')
})
