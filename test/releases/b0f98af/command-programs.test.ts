// The smallest 0.5.0 scripts that could notice a later change of the commands and their HTTP interfaces.

import { eventually, freePort } from '@conclave/testing'
import { expect, test } from 'vitest'
import { program as pathOf } from '../../support/programs.ts'
import { outputOf, printed, programsOf, Stage, statusOf } from '../stage.ts'

const program = programsOf('0.5.0')

/** Sends SIGTERM to a command whose program handles the signal, and waits for a child. Resolves to what the program has seen. */
async function stopParent(stage: Stage, command: string, onSignal: string = ''): Promise<string> {
  await stage.server()
  stage.write(
    'parent.cjs',
    `let signals = 0
    const child = require('node:child_process').spawn('sleep', ['600'])
    process.on('SIGTERM', () => { signals++; ${onSignal} })
    child.on('exit', (_, signal) => setTimeout(() => console.log(signals, signal), 100))
    console.error('running')`,
  )
  const guard = stage.conclave(`${command} -- node parent.cjs`)
  await printed(guard, 'running')
  guard.signal('SIGTERM')
  await guard.ended
  return guard.stdout.trim()
}

program('waits for a child after SIGTERM to lock', { both: '1 SIGTERM' }, stage =>
  stopParent(stage, 'lock /job'),
)

test.for(['lock /job', 'elect /job', 'services register web'])(
  '--stop-children-after - sets the delay of %s',
  async command => {
    await using stage = new Stage()
    const killLater = "setTimeout(() => child.kill('SIGKILL'), 30_000).unref()"
    expect(await stopParent(stage, `${command} --stop-children-after 0`, killLater)).toBe('1 SIGTERM')
  },
)

test('--stop-children-after never - leaves the children to the program', async () => {
  await using stage = new Stage()
  const killLater = "setTimeout(() => child.kill('SIGKILL'), 500)"
  expect(await stopParent(stage, 'lock /job --stop-children-after never', killLater)).toBe('1 SIGKILL')
})

const STALE = ['Bearer', 'Basic b2xkOnNlY3JldA==', 'Negotiate abc', 'Bearer old']
const statusesOf = (url: string) =>
  Promise.all(STALE.map(authorization => statusOf(url, { headers: { authorization } })))

async function askRegistry(stage: Stage, env = {}): Promise<number[]> {
  await stage.server()
  const ports = [await freePort(), await freePort()]
  await printed(
    stage.conclave(`services serve --consul ${ports[0]} --eureka ${ports[1]} --json`, env),
    String(ports[1]),
  )
  const [consul, eureka] = ports.map(port => `http://127.0.0.1:${port}`)
  return [
    await statusOf(`${consul}/v1/catalog/services?token=old`),
    await statusOf(`${consul}/v1/kv/a`, { method: 'PUT', body: '1', headers: { 'x-consul-token': 'old' } }),
    ...(await statusesOf(`${eureka}/eureka/apps`)),
  ]
}

program('sends old credentials to a registry without tokens', { both: Array(6).fill(200) }, askRegistry)

program('sends old credentials to a registry with a token', { both: [403, 403, 401, 401, 401, 401] }, stage =>
  askRegistry(stage, { CONCLAVE_REGISTRY_TOKEN: 'k7Qp2vXw9LmZ4rT8bNc3YhGd' }),
)

program(
  'sends old credentials to a dashboard without tokens',
  { both: [200, 200, 200, 200, 303] },
  async stage => {
    await stage.server()
    const port = await freePort()
    await printed(stage.conclave(`dashboard --port ${port}`), 'http://')
    return [
      ...(await statusesOf(`http://127.0.0.1:${port}/api/v1/cluster`)),
      await statusOf(`http://127.0.0.1:${port}/?token=old`),
    ]
  },
)

program(
  "sends old credentials to a hub's dashboard",
  { old: [200, 200, 200, 200], today: [200, 200, 200, 401] },
  async stage => statusesOf(`${(await stage.hub()).api}/queues`),
)

async function readVariable(stage: Stage, line: string, flags: string = ''): Promise<unknown> {
  stage.write('variables', line)
  stage.write('tasks.js', 'export const read = name => process.env[name] ?? null')
  await printed(stage.conclave(`up -n 1 --tasks tasks.js --env-file variables ${flags}`), 'is up')
  return (await stage.connect()).call('read', line.split('=')[0])
}

program('has an escaped quote in its env file', { both: 'p\\";#1' }, async stage => {
  await stage.server()
  return readVariable(stage, 'A="p\\";#1"')
})

program('reads CONCLAVE_OPERATOR under up', { old: 'secret', today: null }, async stage => {
  await stage.server()
  return readVariable(stage, 'CONCLAVE_OPERATOR=secret')
})

program('passes up the options that a hub does not use', { both: '1' }, async stage => {
  await stage.hub()
  return readVariable(stage, 'A=1', '--priority 3 --values-folder values')
})

program('autoscales with scale --min --max', { both: 'grown' }, async stage => {
  await stage.hub()
  stage.write('tasks.js', 'export const wait = () => new Promise(resolve => setTimeout(resolve, 1_000))')
  await printed(stage.conclave('up -n 1 --slots 1 --tasks tasks.js'), 'is up')
  await outputOf(stage.conclave('scale --min 1 --max 2'))
  const cluster = await stage.connect()
  await cluster.queue('q').addMany(Array.from({ length: 500 }, () => ({ task: 'wait', input: null })))
  return eventually(async () => (await cluster.status()).workers.length === 2 && 'grown', { everyMs: 500 })
})

program('lists locks beside seven znodes that it may not read', { both: true }, async stage => {
  await stage.server()
  const [{ Lock }, { zk }] = [await stage.library(), await stage.connect()]
  await new Lock(zk, '/report').acquire()
  const owner = await stage.connect({ cluster: 'other', auth: [{ scheme: 'digest', auth: 'ada:secret' }] })
  for (const name of 'abcdefg')
    await owner.zk.create(`/${name}`, '', { acl: (await stage.library()).CREATOR_ALL_ACL })
  return (await outputOf(stage.conclave('locks --json'))).includes('"/report"')
})

/** Only `process.platform` says Windows. Conclave matches the patterns itself, so the file system plays no part. */
const AS_WINDOWS = "data:text/javascript,Object.defineProperty(process, 'platform', { value: 'win32' })"

program('matches *.jpg on Windows', { old: ['a.jpg'], today: ['a.jpg', 'b.JPG'] }, async stage => {
  await stage.server()
  for (const name of ['a.jpg', 'b.JPG']) stage.write(name)
  stage.write('tasks.js', 'export const one = () => 1')
  await printed(stage.conclave('up -n 1 --slots 1 --tasks tasks.js'), 'is up')
  const args = ['run', 'tasks#one', '--input', '*.jpg', '--envelope']
  const output = await outputOf(stage.spawn([process.execPath, '--import', AS_WINDOWS, stage.bin, ...args]))
  return output.split('\n').map(line => JSON.parse(line).file)
})

program(
  "sets the chart's targetAgeSeconds",
  { old: 'threshold: "45"', today: 'threshold: "3"', tags: ['kubernetes'] },
  async stage => {
    const values = [
      'image=shop:1,secrets.create=false,nodes.slots=3',
      'autoscaling.enabled=true,autoscaling.prometheus=any,autoscaling.targetAgeSeconds=45',
    ]
    const chart = `${stage.checkout}/deploy/helm/conclave`
    const helm = stage.spawn([
      pathOf('kubernetes', 'helm'),
      'template',
      'shop',
      chart,
      '--set',
      values.join(),
    ])
    return /threshold: .*/.exec(await outputOf(helm))?.[0]
  },
)
