import { mkdirSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { hostname } from 'node:os'
import { eventually, freePort } from '@conclave/testing'
import { expect, test } from 'vitest'
import { outputOf, printed } from '../../support/stage.ts'
import { GUIDE_APP, GUIDE_COMMAND, OfflineScene, pidsOf, PLAIN_APP, serves } from './offline-scene.ts'
import { isRunning } from './scene.ts'

test("start offline - the guide's app serves after a reboot and a crash, and keeps its replicas when the hub returns", async () => {
  await using scene = new OfflineScene()
  const [hub, port] = await Promise.all([scene.hub(), freePort()])
  const command = GUIDE_COMMAND.replace('3000', String(port))
  scene.write('app.js', GUIDE_APP)
  const first = scene.conclave(command)
  await serves(port, 'queued', 'signup')
  await scene.run('scale 3 --name web')
  await eventually(() => pidsOf(first).length === 3)
  await hub.kill()
  await first.kill()

  const agent = scene.conclave(command)
  await eventually(() => pidsOf(agent).length === 3)
  process.kill(pidsOf(agent)[0]!, 'SIGKILL')
  await eventually(() => pidsOf(agent).length === 4)
  await serves(port, 'hello')
  await serves(port, 'not connected yet', 'signup', 503)

  await scene.hub()
  await printed(agent, 'The dashboard')
  await serves(port, 'queued', 'signup')
  const cluster = await scene.connect()
  await eventually(async () => expect((await cluster.status()).agents).toMatchObject([{ pid: agent.pid }]), {
    everyMs: 500,
  })
  expect(pidsOf(agent).map(isRunning)).toEqual([false, true, true, true])
})

test('start offline - keeps a worker that the leader has released for the dead agent', async () => {
  await using scene = new OfflineScene()
  const [hub, port] = await Promise.all([scene.hub(), freePort()])
  const up = () => scene.conclave(GUIDE_COMMAND.replace('3000', `${port} --session-timeout 30s`))
  scene.write('app.js', `${GUIDE_APP}\nawait cluster.queue('idle').work({ idle() {} })`)
  const first = up()
  await printed(first, 'Look at it with')
  await scene.run('scale 2 --name web')
  await eventually(() => JSON.parse(readFileSync(scene.plans[0]!, 'utf8')).share === 2)
  await hub.kill()
  await first.kill()
  const agent = up()
  await eventually(() => pidsOf(agent).length === 2)

  await scene.hub()
  const { zk } = await scene.connect()
  const shares = async () =>
    Object.values(JSON.parse(String((await zk.getData('/conclave/default/plan')).data)).agents)
  for (const expected of [[1, 1], [2]])
    await eventually(async () => expect(await shares()).toEqual(expected), {
      everyMs: 200,
      timeoutMs: 120_000,
    })
  expect(pidsOf(agent).map(isRunning)).toEqual([true, true])
})

test('listen first - a release that passes its check but never connects fails its restart', async () => {
  await using scene = new OfflineScene()
  const [, port, deadPort] = await Promise.all([scene.hub(), freePort(), freePort()])
  scene.write('app.js', GUIDE_APP)
  scene.conclave(
    `up --name web -n 1 --listen ${port} --check http://127.0.0.1:$PORT/ --start-timeout 15s -- node app.js`,
  )
  await serves(port, 'queued', 'signup')
  await scene.run('restart --name web')
  scene.write('app.js', GUIDE_APP.replace('Infinity', `Infinity, connect: '127.0.0.1:${deadPort}'`))
  const restart = scene.conclave('restart --name web')
  expect([(await restart.ended).code, restart.stderr]).toEqual([
    1,
    expect.stringContaining('it has not connected to the cluster'),
  ])
  await serves(port, 'queued', 'signup')
})

test('start offline - says why it runs nothing, and then follows the live plan', async () => {
  await using scene = new OfflineScene()
  const hub = await scene.hub()
  const names = ['damaged', 'stopped', 'single', 'rotated', 'drained', 'fresh']
  const programs = await Promise.all(names.map(name => scene.program(name)))
  const [damaged, stopped, single, rotated, drained] = programs
  await scene.savePlan(damaged!.up())
  writeFileSync(scene.plans[0]!, '{"format":1,')
  await Promise.all([
    scene.savePlan(stopped!.up(), 'stop stopped'),
    scene.savePlan(single!.up(), 'scale 1 --name single', '"max":1'),
    scene
      .run('hub secrets add old')
      .then(CONCLAVE_CONNECT => scene.savePlan(rotated!.up({ CONCLAVE_CONNECT }))),
  ])
  await scene.savePlan(drained!.up(), `drain ${hostname()}`)
  await scene.run(`drain ${hostname()} --undo`)
  await hub.terminate()

  const agents = programs.map(program => program.up())
  const reasons = [
    '.plan is unreadable: it is not a JSON object',
    'the program was stopped',
    'the target is 1',
    'belongs to other credentials',
    'this host was drained',
    'has not saved a plan',
  ]
  await Promise.all(agents.map((agent, index) => printed(agent, reasons[index]!)))
  for (const { port } of [stopped!, drained!])
    await eventually(() => expect(fetch(`http://127.0.0.1:${port}`)).rejects.toThrow('fetch failed'))
  expect(agents.flatMap(pidsOf)).toEqual([])

  await scene.hub()
  await Promise.all(programs.filter(program => program !== stopped).map(({ port }) => serves(port)))
  await printed(agents[1]!, 'The servers answer')
  expect(pidsOf(agents[1]!)).toEqual([])
})

test('start offline - serves while a hub refuses it, and exits when its secret is revoked', async () => {
  await using scene = new OfflineScene()
  const hub = await scene.hub()
  const env = { CONCLAVE_CONNECT: await scene.run('hub secrets add web') }
  const [away, present] = [await scene.program('away'), await scene.program('present')]
  const running = present.up(env)
  await scene.savePlan(away.up(env))
  await printed(running, 'The dashboard')
  expect(readFileSync(scene.plans[0]!, 'utf8')).not.toContain(new URL(env.CONCLAVE_CONNECT).password)
  await scene.run('hub secrets revoke web')
  expect([(await running.ended).code, scene.plans.length]).toEqual([1, 1])
  await hub.terminate()

  const empty = await scene.hub('--data empty')
  const agent = away.up(env)
  expect((await present.up(env).ended).code).toBe(1)
  await printed(agent, 'cannot register, and keeps trying')
  await serves(away.port)
  await empty.terminate()

  await scene.hub()
  expect([(await agent.ended).code, scene.plans, pidsOf(agent).map(isRunning)]).toEqual([1, [], [false]])
  expect(agent.stderr).toContain('has revoked the secret')
})

test('start offline - a detached ecosystem file runs its committed release, until a stop that it has missed', async () => {
  await using scene = new OfflineScene()
  const [hub, port] = await Promise.all([scene.hub(), freePort()])
  const link = (folder: string): void => {
    mkdirSync(scene.path(folder))
    scene.write(`${folder}/app.cjs`, PLAIN_APP)
    rmSync(scene.path('current'), { force: true })
    symlinkSync(folder, scene.path('current'))
  }
  link('v1')
  scene.write(
    'apps.json',
    JSON.stringify({
      apps: [{ name: 'web', cwd: 'current', script: 'app.cjs', conclave: { listen: port } }],
    }),
  )
  scene.own({ close: () => scene.conclave('down').ended })
  await scene.run('up apps.json --detach')
  link('v2')
  await scene.run('restart --name web')
  await scene.run('scale 2 --name web')
  await scene.run('down')
  await scene.run('stop web')
  await hub.terminate()

  link('v3')
  const detaching = scene.conclave('up apps.json --detach')
  await outputOf(detaching)
  expect(detaching.stderr).toContain('runs its saved plan')
  expect(detaching.stderr).toContain('the agent runs the last good release, v2')
  await serves(port, 'v2')
  await scene.hub()
  await eventually(() => expect(fetch(`http://127.0.0.1:${port}`)).rejects.toThrow('fetch failed'), {
    everyMs: 200,
  })
})

test('start offline - startAgent resolves offline, and registers later although its signal has aborted', async () => {
  await using scene = new OfflineScene()
  const hub = await scene.hub()
  const script = `const limit = new AbortController()
    const agent = await conclave.startAgent({ nodes: 1, command: ['node', 'plain.cjs'], signal: limit.signal })
    limit.abort()
    console.log(agent.isOffline, agent.size)
    await agent.registered
    console.log(agent.isOffline)
    await agent.close()`
  expect(await outputOf(scene.script(script))).toBe('false 1\nfalse')
  await hub.terminate()
  const offline = scene.script(script)
  await printed(offline, 'true 1')
  await scene.hub()
  expect(await outputOf(offline)).toBe('true 1\nfalse')
})

test('connectCluster - establishTimeoutMs replaces outageMs for the first connection', async () => {
  await using scene = new OfflineScene()
  await (await scene.hub()).terminate()
  const patient = scene.connect({ establishTimeoutMs: Infinity, outageMs: 1, logger: { log() {} } })
  for (const connect of [scene.connectString, `127.0.0.1:${await freePort()}`]) {
    const failing = (options: object) =>
      expect(scene.connect({ connect, sessionTimeoutMs: 600_000, ...options })).rejects
    await failing({ establishTimeoutMs: 50 }).toMatchObject({ code: 'CONNECTION_LOSS' })
    await failing({ establishTimeoutMs: Infinity, signal: AbortSignal.timeout(50) }).toMatchObject({
      code: 'ABORTED',
    })
    for (const establishTimeoutMs of [0, -Infinity, NaN, '5s'])
      await failing({ establishTimeoutMs }).toThrow('establishTimeoutMs must be')
  }
  await scene.hub()
  expect((await patient).zk.state).toBe('connected')
})

test(
  'start offline - a replica that does not connect after the outage fails the connected check, and is a problem',
  { timeout: 240_000 },
  async () => {
    await using scene = new OfflineScene()
    const [hub, port, deadPort] = await Promise.all([scene.hub(), freePort(), freePort()])
    const command = `up --name web -n 1 --listen ${port} --connected-path /connected -- node app.js`
    scene.write('app.js', GUIDE_APP)
    const first = scene.conclave(command)
    await serves(port, 'connected', 'connected')
    await scene.savePlan(first)
    await hub.kill()
    scene.write('app.js', GUIDE_APP.replace('Infinity', `Infinity, connect: '127.0.0.1:${deadPort}'`))
    await printed(scene.conclave(command), 'starts offline with its last known plan')
    await serves(port, 'hello')
    await scene.hub()
    const cluster = await scene.connect()
    await eventually(
      async () => expect((await cluster.status()).programs[0].problem).toContain('has not connected'),
      { everyMs: 1_000, timeoutMs: 120_000 },
    )
    await serves(port, '', 'connected', 503)
    await serves(port, 'hello')
  },
)
