// A node replaces a crashed thread after its files have changed, on each runtime.

import { readdirSync, rmSync, symlinkSync } from 'node:fs'
import { join } from 'node:path'
import { eventually, freePort } from '@conclave/testing'
import { describe, expect, test } from 'vitest'
import { folderOf } from '../../../scripts/programs.mjs'
import { printed, Stage, statusOf } from '../../support/stage.ts'
import { program } from '../../support/programs.ts'

const NODES = [
  { name: 'this Node.js', tags: [], path: () => process.execPath },
  ...[20, 22, 24].map(major => ({
    name: `Node.js ${major}`,
    tags: [`node-${major}`],
    path: () => program(`node-${major}`, 'node'),
  })),
]
const BUN_BUILDS = join(folderOf('bun'), 'node_modules/@oven')
const BUN = {
  name: 'Bun',
  tags: ['bun'],
  path: () => join(BUN_BUILDS, readdirSync(BUN_BUILDS).sort()[0]!, 'bin/bun'),
}

const EXIT = 'export const exit = () => process.exit(1)'
const READS_DATA = `import fs from 'node:fs'; fs.readFileSync('data'); export const report = (_, { attempt }) => attempt; ${EXIT}`

async function startNode(stage: Stage, command: string[], options: object = {}) {
  const healthPort = await freePort()
  const settings = JSON.stringify({ slots: 1, healthPort, healthHost: '127.0.0.1', ...options })
  stage.write(
    'main.js',
    `import { joinCluster } from 'conclave'
    await joinCluster({ tasks: new URL('tasks.js', import.meta.url), ...${settings} }); console.log('joined')`,
  )
  const node = stage.spawn([...command, 'main.js'])
  await printed(node, 'joined')
  const probes = () =>
    Promise.all(['livez', 'readyz'].map(name => statusOf(`http://127.0.0.1:${healthPort}/${name}`)))
  return Object.assign(node, { probes })
}

/** Returns a task with one attempt, which arrives while the node tries to replace its thread. */
async function crashAndAdd(cluster) {
  const queue = cluster.queue('q', { defaults: { attempts: 1 } })
  await expect((await queue.add('exit')).result()).rejects.toThrow('process.exit(1)')
  return queue.add('report')
}

for (const { name, tags, path } of [...NODES, BUN])
  test(`lost code - stops a node on ${name}, and costs no attempt`, { tags }, async () => {
    await using stage = new Stage()
    await stage.server()
    stage.write('tasks.js', READS_DATA)
    stage.write('data')
    const [node, cluster] = [await startNode(stage, [path()]), await stage.connect()]
    rmSync(stage.path('data'))
    const task = await crashAndAdd(cluster)
    const call = cluster.call('report').catch((error: Error) => error.message)
    await printed(node, 'restart this node, because it cannot load the code that it started with')
    expect(await node.probes()).toEqual([503, 503])
    expect(await call).toContain('restart this node')
    stage.write('data')
    expect([await task.result(), await cluster.call('report')]).toEqual([1, 1])
    expect(await node.probes()).toEqual([200, 200])
  })

test.for([{}, { threads: 1 }, { queues: { q: 1 } }])(
  "lost code - moves the tasks of a hub's node with %j to another worker",
  async options => {
    await using stage = new Stage()
    await stage.hub()
    stage.write('tasks.js', READS_DATA)
    stage.write('data')
    const [node, cluster] = [await startNode(stage, [process.execPath], options), await stage.connect()]
    rmSync(stage.path('data'))
    const task = await crashAndAdd(cluster)
    await printed(node, 'restart this node')
    expect(await node.probes()).toEqual([503, 503])
    await cluster.queue('q').work({ report: (_, { attempt }) => attempt })
    expect(await task.result()).toBe(1)
  },
)

test.for([
  ['throws', "fs.readFileSync('data')"],
  ['hangs', "while (!fs.existsSync('data')) await setTimeout(100)"],
])('lost code - stops a node that has a thread left, if the load %s', async ([, load]) => {
  await using stage = new Stage()
  await stage.server()
  stage.write(
    'tasks.js',
    `import fs from 'node:fs'; import { setTimeout } from 'node:timers/promises'; ${load}
    export async function meet() {
      fs.appendFileSync('data', 'x')
      while (fs.statSync('data').size < 2) await setTimeout(20)
    }
    export const report = (_, { attempt }) => attempt; ${EXIT}`,
  )
  stage.write('data')
  const [node, cluster] = [await startNode(stage, [process.execPath], { slots: 2 }), await stage.connect()]
  await Promise.all([cluster.call('meet'), cluster.call('meet')])
  rmSync(stage.path('data'))
  await crashAndAdd(cluster)
  await printed(node, 'restart this node')
  const task = await cluster.queue('q').add('report', null, { attempts: 1 })
  expect(await node.probes()).toEqual([503, 503])
  await expect(cluster.call('report')).rejects.toThrow('restart this node')
  expect((await task.info()).state).toBe('waiting')
  stage.write('data')
  expect([await task.result(), await node.probes()]).toEqual([1, [200, 200]])
})

test('lost code - makes an agent replace the node', async () => {
  await using stage = new Stage()
  await stage.server()
  stage.write('tasks.js', READS_DATA)
  stage.write('data')
  await printed(stage.conclave('up -n 1 --slots 1 --tasks tasks.js'), 'is up')
  rmSync(stage.path('data'))
  stage.write('tasks.js', "export const report = () => 'next release'")
  expect(await (await crashAndAdd(await stage.connect())).result()).toBe('next release')
})

test.for(['tasks.js', 'part.js', 'part.cjs'])(
  'lost code - Bun never runs a changed %s',
  { tags: BUN.tags },
  async file => {
    await using stage = new Stage()
    await stage.server()
    stage.write('tasks.js', `import './part.js'; import './part.cjs'; export const report = () => 1; ${EXIT}`)
    stage.write('part.js', 'export {}')
    stage.write('part.cjs', 'exports.one = 1')
    const node = await startNode(stage, [BUN.path()])
    stage.write(file, `${stage.read(file)} // changed`)
    const task = await crashAndAdd(await stage.connect())
    await printed(node, 'this runtime cannot load them from memory')
    await eventually(async () => (await task.info()).state === 'waiting')
    expect(await node.probes()).toEqual([503, 503])
  },
)

for (const { name, tags, path } of NODES)
  describe(`OpenTelemetry's ESM hook on ${name}`, { tags: [...tags, 'opentelemetry'] }, () => {
    test.for(['--import', 'threadImports'])(
      'from %s - instruments the old code in a new thread',
      async way => {
        await using stage = new Stage()
        await stage.server()
        for (const each of ['pg', '@opentelemetry'])
          symlinkSync(
            join(folderOf('opentelemetry'), 'node_modules', each),
            stage.path(`node_modules/${each}`),
          )
        const hook = stage.write(
          'hook.js',
          `import { register } from 'node:module'
        import { PgInstrumentation } from '@opentelemetry/instrumentation-pg'
        register('@opentelemetry/instrumentation/hook.mjs', import.meta.url)
        new PgInstrumentation()`,
        )
        const deploy = (version: number): void => {
          stage.write('part.cjs', `exports.part = ${version}`)
          stage.write(
            'tasks.js',
            `import pg, { Pool } from 'pg'; import { part } from './part.cjs'; import 'node:http'
          export const report = () => [${version}, part, typeof Pool, pg.Client.prototype.query.__wrapped]; ${EXIT}`,
          )
        }
        deploy(1)
        const node = await (way === '--import'
          ? startNode(stage, [path(), way, hook])
          : startNode(stage, [path()], { threadImports: [`file://${hook}`] }))
        const cluster = await stage.connect()
        expect(await cluster.call('report')).toEqual([1, 1, 'function', true])
        deploy(2)
        await crashAndAdd(cluster)
        expect(await cluster.call('report')).toEqual([1, 1, 'function', true])
        expect(await node.probes()).toEqual([200, 200])
      },
    )
  })
