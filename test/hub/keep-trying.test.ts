import { once } from 'node:events'
import { cpSync, mkdirSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { createServer, type Socket } from 'node:net'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { hashOfToken, nodeNetwork } from '@conclave/core'
import { changeAccess, revokeSecret } from '@conclave/hub'
import { readServerAddress } from '@conclave/launcher'
import { eventually, temporaryFolder, TestProcess } from '@conclave/testing'
import { expect, onTestFinished, test, vi } from 'vitest'
import { assemble } from '../../scripts/assemble.mjs'
import { conclave, disposable, start } from './support/command.ts'
import { hubScene, TASKS } from './support/scene.ts'

const ROOT = fileURLToPath(new URL('../..', import.meta.url))
const SECRET = 'conclave_Zk3vQ9xLw2RbT7nYc5HdJ8mPa4UeG6sF'
const PRESETS = { secrets: [{ name: 'preset', scope: 'work', sha256: hashOfToken(SECRET), isPreset: true }] }

function program(code: string, connect: string, folder: string) {
  const file = join(folder, 'program.mjs')
  writeFileSync(file, code)
  return disposable(new TestProcess(process.execPath, [file], { env: { CONCLAVE_CONNECT: connect } }))
}

const NODE = `
  import { joinCluster } from '${import.meta.resolve('conclave')}'
  await joinCluster({ tasks: new URL('${TASKS.href}'), slots: 1, drainTimeoutMs: 0 })
  console.log('ready')`

test('hub - a node waits out a restart and a deployment without secrets, and exits with 1 if revoked', async () => {
  await using scene = await hubScene({ presets: PRESETS })
  const url = scene.url.replace(/app:[^@]*/, `preset:${SECRET}`)
  const operator = await scene.connectAs('operate')
  await scene.hub.close()
  await using node = program(NODE, url, scene.folder)
  await using command = start(['join', '--session-timeout', '1s', '--connect', url])
  const status = await conclave(['status', '--session-timeout', '1s', '--connect', url])
  expect(status).toMatchObject({ code: 1, stderr: expect.stringContaining('no hub') })
  for (const each of [node, command]) await eventually(() => each.stderr.includes('in case it restarts'))
  await scene.start()
  await eventually(
    () => node.stdout === 'ready\n' && (command.stdout + command.stderr).includes('is a node of'),
  )
  await command.terminate()

  await scene.hub.close()
  await scene.start({ presets: undefined })
  await eventually(() => node.stderr.includes('keeps trying'))
  await scene.hub.close()
  await scene.start()
  expect(await (await operator.queue('q').add('twice', 2)).result()).toBe(4)

  await changeAccess(operator.zk, record => revokeSecret(record, 'preset'))
  expect(await node.ended).toMatchObject({ code: 1 })
  expect(node.stderr).toMatch(/has left the cluster.*revoked/)
  expect(node.stderr + command.stderr).not.toContain(SECRET)
})

test('hub - an application outlasts a deployment with another cluster', async () => {
  await using scene = await hubScene()
  const warnings: string[] = []
  const queue = (await scene.connect({ logger: { log: (_, message) => warnings.push(message) } })).queue('q')
  await queue.work(() => 'done')
  await scene.hub.close()
  await scene.start({ cluster: 'other' })
  await eventually(() => warnings.some(message => message.includes('other')))
  await scene.hub.close()
  await scene.start()
  expect(await (await queue.add('run')).result()).toBe('done')
})

test('hub - is found among closed, rude and silent addresses', async () => {
  await using scene = await hubScene()
  const { port } = scene.proxy.endpoint
  const peers = {
    '127.0.0.3': (socket: Socket) => socket.destroy(),
    '127.0.0.4': (socket: Socket) => socket.resume(),
  }
  for (const [host, accept] of Object.entries(peers)) {
    const server = createServer(socket => accept(socket.on('error', () => {}))).listen(port, host)
    onTestFinished(() => void server.close())
    await once(server, 'listening')
  }
  const lookup = vi.spyOn(nodeNetwork, 'lookup')
  onTestFinished(() => lookup.mockRestore())
  lookup.mockResolvedValueOnce(['127.0.0.2'])
  lookup.mockResolvedValue(['127.0.0.2', '127.0.0.3', '127.0.0.4', '127.0.0.1'])
  const cluster = await scene.connect({ connect: scene.url.replace('127.0.0.1', 'hub.test') })
  expect(await cluster.queue('q').count()).toBe(0)
})

test('hub - a worker and a node recover after their release is removed', async () => {
  await using scene = await hubScene()
  const release = join(scene.folder, 'release')
  await assemble(join(release, 'node_modules/conclave'))
  cpSync(join(ROOT, 'package.json'), join(release, 'node_modules/conclave/package.json'))
  const tasks = `
    import { UnrecoverableError } from 'conclave'
    export const crash = () => process.exit(1)
    export function refuse() { throw new UnrecoverableError('no way') }`
  const files = {
    'tasks.mjs': tasks,
    // Without a loader of TypeScript, a thread shares some of Conclave's files with its task module.
    'plain.mjs': tasks.replace(/crash|refuse/g, '$&Plain'),
    'typed.ts': `
      import { UnrecoverableError } from 'conclave'
      import { Answer } from '@/answer.js'
      import { end } from './parts/'
      export function refuseTyped(): never { throw new UnrecoverableError(Answer.No + end) }`,
    'tsconfig.json': '{ "compilerOptions": { "paths": { "@/*": ["./*"] } } }',
    'old.cts': `
      import { UnrecoverableError } from 'conclave'
      import { Answer } from '@/answer'
      export function refuseOld(): never { throw new UnrecoverableError(Answer.No + ' way') }`,
    'answer.ts': "export enum Answer { No = 'no' }",
    'parts/index.ts': "export { end } from '../end.cjs'",
    'end.cjs': "exports.end = require('./parts/way')",
    'parts/way.json': '" way"',
    'common.cjs': `
      const { UnrecoverableError } = require('conclave')
      exports.refuseCommon = () => { throw new UnrecoverableError('no' + require('./end.cjs').end) }`,
  }
  mkdirSync(join(release, 'parts'))
  for (const [name, text] of Object.entries(files)) writeFileSync(join(release, name), text)
  // The loader of TypeScript needs the package's dependencies.
  symlinkSync(join(ROOT, 'node_modules'), join(release, 'node_modules/conclave/node_modules'))
  const code = `
    import { existsSync } from 'node:fs'
    import { connectCluster, joinCluster } from 'conclave'
    process.chdir('${release}')
    const tasks = ['tasks.mjs', 'typed.ts', 'common.cjs', 'old.cts'].map(name => new URL(name, 'file://${release}/'))
    await joinCluster({ tasks, slots: 1, drainTimeoutMs: 0 })
    await joinCluster({ tasks: new URL('file://${release}/plain.mjs'), slots: 1, drainTimeoutMs: 0 })
    const block = (file, { attempt }) => {
      console.log('began')
      while (!existsSync(file)) Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 10)
      return attempt
    }
    await (await connectCluster()).queue('q').work({ block }, { maxBlockedMs: 1_000 })
    console.log('ready')`
  await using worker = program(code, scene.url, release)
  await worker.line(line => line === 'ready' || undefined)
  rmSync(release, { recursive: true })

  const cluster = await scene.connect()
  const [modules, queue] = [cluster.queue('modules'), cluster.queue('q')]
  for (const name of ['crash', 'crashPlain'])
    await expect((await modules.add(name, null, { attempts: 1, maxLosses: 0 })).result()).rejects.toThrow()
  for (const name of ['refuse', 'refusePlain', 'refuseTyped', 'refuseCommon', 'refuseOld']) {
    const refused = await modules.add(name, null, { attempts: 5 })
    await expect(refused.result()).rejects.toThrow('no way')
    expect((await refused.info()).history).toHaveLength(1)
  }

  const file = join(scene.folder, 'go')
  const blocked = await queue.add('block', file)
  await eventually(() => worker.stdout.includes('began'))
  // Only the watchdog can give the task back.
  const other = await queue.work({ block: () => 'moved' })
  expect(await blocked.result()).toBe('moved')
  await other.close()
  writeFileSync(file, '')
  expect(await (await queue.add('block', file)).result()).toBe(1)
  await worker.kill()
})

test('a program on embedded: says why it cannot start its server after its release is removed', async () => {
  await using folder = temporaryFolder()
  const [release, data] = [join(folder.path, 'release'), join(folder.path, 'data')]
  await assemble(join(release, 'node_modules/conclave'))
  cpSync(join(ROOT, 'package.json'), join(release, 'node_modules/conclave/package.json'))
  const code = `
    import { connectCluster } from 'conclave'
    await (await connectCluster()).queue('q').add('run')
    setInterval(() => {}, 60_000)
    console.log('ready')`
  await using application = program(code, `embedded:${data}`, release)
  await application.line(line => line === 'ready' || undefined)
  rmSync(release, { recursive: true })
  process.kill(readServerAddress(data)!.pid, 'SIGKILL')
  await eventually(() => /cannot connect again.*its file for the embedded server/.test(application.stderr))
  await application.kill()
})
