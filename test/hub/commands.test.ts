import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { eventually, freePort, temporaryFolder, TestProcess } from '@conclave/testing'
import { connectCluster, EmbeddedEngine } from 'conclave'
import { expect, test } from 'vitest'
import { BIN } from '../support/conclave.ts'
import { conclave, disposable, start } from './support/command.ts'
import { hubScene, TASKS } from './support/scene.ts'

const serving = hub => eventually(() => /The hub serves/.test(hub.stderr + hub.stdout))

test('hub - the commands work through a URL, and show no secret', async () => {
  await using scene = await hubScene()
  const app = { CONCLAVE_CONNECT: scene.url }
  const operator = { CONCLAVE_CONNECT: await scene.hub.addSecret({ name: 'ops', scope: 'operate' }) }
  await using up = start(['up', '--nodes', '1', '--tasks', fileURLToPath(TASKS)], app)
  const cluster = await scene.connect()
  const workerOtherThan = pid =>
    eventually(async () => (await cluster.status()).workers.find(each => each.pid !== pid))
  const { pid } = await workerOtherThan(0)
  expect(readFileSync(`/proc/${pid}/cmdline`, 'utf8')).not.toContain('conclave_')
  process.kill(pid, 'SIGKILL')
  const { nodeId } = await workerOtherThan(pid)
  const uses = [
    [app, 'call twice --input 2', /4/],
    [app, 'run twice --input data/*.json', /jsondata|json\//],
    [app, 'queues add q twice --input 3 --wait', /6/],
    [app, 'queues list', /q /],
    [app, 'jobs list --json', /\[/],
    [app, 'schedules set yearly @yearly twice', /yearly/],
    [app, 'status', /no port/],
    [app, 'nodes', /worker/],
    [app, 'top', /worker/],
    [app, 'store show', /conclave-server\.store/],
    [app, 'lock /lock -- echo locked', /locked/],
    [app, 'locks --json', /[[{]/],
    [app, 'services register web --port 80 -- echo registered', /registered/],
    [app, 'config set shop {"a":1}', /shop/],
    [app, 'zk ls /', /config/],
    [app, 'doctor', /no problems/],
    [operator, 'doctor', /no problems/],
    [operator, 'repair', /0 damaged/],
    [operator, `drain ${nodeId}`, /is empty/],
    [operator, 'restart', /./],
    [operator, 'scale 1', /1/],
    [operator, 'secret rotate', /secret/],
    [operator, 'hub secrets list', /ops +operate/],
    [operator, 'backup saved', /Saved/],
    [operator, 'restore saved --force', /Restored/],
  ] as const
  for (const [env, line, says] of uses) {
    const { code, output } = await conclave(line.split(' '), env, scene.folder)
    expect.soft(`${code} ${output}`, line).toMatch(new RegExp(`^0 [^]*(${says.source})`))
    expect(output).not.toContain('conclave_')
  }
  for (const line of ['store off', 'hub secrets add mine'])
    expect((await conclave(line.split(' '), app)).stderr).toContain("'operate'")
  expect((await conclave(['status', `--conect=${scene.url}`])).output).not.toContain('conclave_')
  expect(scene.log).toContainEqual(expect.objectContaining({ by: 'app', subject: '/config/shop' }))
  await up.terminate()
  expect(up.stderr).not.toContain('conclave_')
})

test('hub - runs from variables alone, and remembers that a preset secret is revoked', async () => {
  await using folder = temporaryFolder()
  const [port, dashboard] = [await freePort(), await freePort()]
  const { stdout } = await conclave(['hub', 'init', '--address', `[::1]:${port}`])
  const { CONCLAVE_CONNECT, CONCLAVE_OPERATOR, ...made } = Object.fromEntries(
    [...stdout.matchAll(/^(\w+)=(.*)/gm)].map(match => match.slice(1)),
  )
  const env = {
    ...made,
    PORT: `${port}`,
    CONCLAVE_HUB_HOST: '::1',
    CONCLAVE_HUB_DATA: folder.path,
    CONCLAVE_HUB_DASHBOARD_PORT: `${dashboard}`,
  }
  await using hub = start(['hub', '--verbose'], env)
  await serving(hub)
  await using cluster = await connectCluster({ connect: CONCLAVE_CONNECT })
  await cluster.queue('q').add('run')
  const get = (path, url) =>
    fetch(`http://127.0.0.1:${dashboard}${path}`, {
      headers: { authorization: `Bearer ${new URL(url).password}` },
    })
  expect(await (await get('/api/v1/metrics', CONCLAVE_OPERATOR)).text()).toContain('conclave_')
  expect((await conclave(['hub', 'secrets', 'revoke', 'app', '--connect', CONCLAVE_OPERATOR])).code).toBe(0)
  await hub.kill()
  for (const secret of [new URL(CONCLAVE_CONNECT).password, made.CONCLAVE_HUB_KEY])
    expect(hub.stdout + hub.stderr).not.toContain(secret)

  const added = await conclave(['hub', 'secrets', 'add', 'web'], env)
  await using again = start(['hub'], env)
  await serving(again)
  await expect(connectCluster({ connect: CONCLAVE_CONNECT })).rejects.toThrow('may be revoked')
  const pins = (await conclave(['hub', 'key', 'prepare'], env)).stdout
  const pin = (await conclave(['hub', 'key', 'rotate'], env)).stdout
  expect(pins).toBe(`${new URL(added.stdout).searchParams.get('key')},${pin}`)
  await using web = await connectCluster({ connect: added.stdout.replace(/key=.*/, `key=${pins}`) })
  expect(await web.queue('q').count()).toBe(1)
  expect(await again.terminate()).toEqual({ code: 0, signal: null })
})

test('hub - opens the folder of embedded:, shows its URL on a terminal, and gives the folder back', async () => {
  await using folder = temporaryFolder()
  const data = join(folder.path, 'data')
  const embedded = async use => {
    await using _ = { [Symbol.asyncDispose]: () => new EmbeddedEngine(data).stop() }
    await using cluster = await connectCluster({ connect: `embedded:${data}` })
    return await use(cluster.queue('q'))
  }
  await embedded(async queue => {
    await queue.add('run', 'small', { id: 'a' })
    expect(await queue.count()).toBe(1)
    await queue.add('run', 'x'.repeat(400_000), { id: 'b' })
  })
  await using hub = disposable(
    new TestProcess('script', [
      '-qec',
      `exec ${process.execPath} ${BIN} hub --port 0 --data ${data}`,
      '/dev/null',
    ]),
  )
  await serving(hub)
  {
    await using cluster = await connectCluster({ connect: /CONCLAVE_CONNECT='(.*)'/.exec(hub.stdout)![1] })
    await cluster.queue('q').work(text => text.length)
    await cluster.queue('q').drained()
    process.kill((await cluster.status()).leader!.pid, 'SIGTERM')
    await hub.ended
  }
  expect(await embedded(queue => Promise.all(['a', 'b'].map(id => queue.task(id).result())))).toEqual([
    5, 400_000,
  ])
})
