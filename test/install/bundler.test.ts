import { cpSync, renameSync } from 'node:fs'
import { join } from 'node:path'
import { EmbeddedServerProcess, freePort } from '@conclave/testing'
import { build, type Format } from 'esbuild'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { hubScene } from '../hub/support/scene.ts'
import { Project } from './project.ts'

/** Each program makes Conclave start or read one of its own files. `connect` names a running server. */
const PROGRAMS = {
  'a worker': `
    const options = { connect, cluster, tasks: pathToFileURL('tasks.js'), slots: 1 }
    const [leader, worker] = [await conclave.joinCluster(options), await conclave.joinCluster(options)]
    for await (const { value } of (await leader.cluster.submit('square', [7])).results()) assert.equal(value, 49)
    await Promise.all([leader.close(), worker.close()])`,
  'a worker with TypeScript': `
    await (await conclave.joinCluster({ connect, cluster, tasks: pathToFileURL('typed.ts'), slots: 1 })).close()`,
  'a local cluster': `
    await (await conclave.startLocalCluster({ connect, cluster, tasks: pathToFileURL('tasks.js'), nodes: 1 })).close()`,
  'the embedded server': `
    const engine = new conclave.EmbeddedEngine(cluster)
    await (await conclave.ZooKeeper.connect(engine)).close()
    await engine.stop()`,
  'a handler without a hub': `
    const handle = await conclave.connectCluster({ connect, cluster })
    await handle.queue('a').work(() => 1).finally(() => handle.close())`,
  'a session': `await (await conclave.ZooKeeper.connect(connect)).close()`,
  'the heartbeat thread': `await (await conclave.ZooKeeper.connect(connect, { maxStallMs: 60_000 })).close()`,
  'the gateway': `
    const handle = await conclave.connectCluster({ connect, cluster })
    await conclave.startGateway(handle, { port: 0 }).then(gateway => gateway.close()).finally(() => handle.close())`,
  'a server for tests': `await (await testing.EmbeddedServerProcess.start()).close()`,
  'the certificates for tests': `testing.testCertificates()`,
}

/** The code contains a copy of the threads that these programs start. */
const SELF_CONTAINED = ['a worker', 'a session', 'the heartbeat thread']

/** The handler blocks its thread until the watchdog has answered a probe. `execFileSync` throws if that fails. */
const HUB_APPLICATION = `
  import { execFileSync } from 'node:child_process'
  import { connectCluster } from 'conclave'
  async function main([connect, port]) {
    const cluster = await connectCluster({ connect })
    const probe = \`setTimeout(() => fetch('http://127.0.0.1:\${port}/livez').then(({ status }) => console.log(status)), 1000)\`
    const block = () => execFileSync('node', ['-e', probe], { encoding: 'utf8' }).trim()
    await cluster.queue('a').work({ block }, { healthHost: '127.0.0.1', healthPort: Number(port) })
    console.log(await (await cluster.queue('a').add('block', null, { attempts: 1 })).result())
    await cluster.close()
  }
  main(process.argv.slice(2))`

/** Each script packages `app.js` as `deployed/app.*`. */
const PACKAGERS = [
  ...['esm', 'cjs'].map(format => ({
    tool: `esbuild as ${format}`,
    file: format === 'esm' ? 'app.mjs' : 'app.cjs',
    script: `require('esbuild').buildSync({ entryPoints: ['app.js'], outfile: 'deployed/' + process.argv[2],
      format: '${format}', bundle: true, minify: true, platform: 'node' })`,
  })),
  {
    tool: 'webpack',
    file: 'app.cjs',
    script: `require('webpack')({ entry: './app.js', target: 'node', mode: 'production', optimization: { minimize: false },
      output: { path: __dirname + '/deployed', filename: 'app.cjs' } },
      (error, stats) => { if (error || stats.hasErrors()) throw error ?? stats.toString('errors-only') })`,
  },
]

const project = new Project()
let server: EmbeddedServerProcess
let count = 0

beforeAll(async () => {
  server = await EmbeddedServerProcess.start()
  await project.install(await project.pack(), 'webpack@5.114.6', '@vercel/nft@1.11.36')
  project.write({
    'app.js': HUB_APPLICATION,
    'tasks.js': 'export const square = n => n * n',
    'typed.ts': 'export const half = (n: number) => n / 2',
  })
}, 900_000)
afterAll(async () => {
  await server.close()
  await project[Symbol.asyncDispose]()
})

/** The program prints `done` for each body, or the code and the message of its error. */
function programOf(bodies: readonly string[]): string {
  return `
    import assert from 'node:assert'
    import { pathToFileURL } from 'node:url'
    import * as conclave from 'conclave'
    import * as testing from 'conclave/testing'
    const [connect, name] = process.argv.slice(2)
    async function main() {
      for (const [i, body] of [${bodies.map(body => `async cluster => { ${body} }`).join()}].entries())
        await body(name + '-' + i).then(() => console.log('done'), error => console.log(error.code, error.message))
    }
    main()`
}

async function runBundled(bodies: readonly string[], format: Format, external: string[]): Promise<string[]> {
  const name = `bundle-${count++}`
  const outfile = join(project.folder, 'out', `${name}.${format === 'cjs' ? 'cjs' : 'js'}`)
  const stdin = { contents: programOf(bodies), resolveDir: project.folder }
  await build({ stdin, outfile, format, external, bundle: true, platform: 'node', logLevel: 'error' })
  return project.run([process.execPath, outfile, server.connectString, name])
}

const BODIES = Object.values(PROGRAMS)

describe.each(['esm', 'cjs'] as const)('install - a bundle in the format %s', format => {
  test('install - with the setting, everything works', async () => {
    expect(await runBundled(BODIES, format, ['conclave'])).toEqual(BODIES.map(() => 'done'))
  })

  test('install - without the setting, a program works or names the setting', async () => {
    const refusal: unknown = expect.stringMatching(/^USAGE .*--external:conclave/)
    expect(await runBundled(BODIES, format, [])).toEqual(
      Object.keys(PROGRAMS).map(name => (SELF_CONTAINED.includes(name) ? 'done' : refusal)),
    )
  })
})

async function expectToWorkWithHub(target: Project, file: string): Promise<void> {
  await using hub = await hubScene()
  expect(await target.run([process.execPath, file, hub.url, String(await freePort())])).toEqual(['200'])
}

for (const { tool, script, file } of PACKAGERS)
  test(`install - ${tool} needs no setting for a producer and a worker of a hub`, async ({
    onTestFinished,
  }) => {
    project.write({ 'package.cjs': script })
    await project.run([process.execPath, 'package.cjs', file])
    // webpack writes the paths of the installation into the bundle.
    renameSync(join(project.folder, 'node_modules'), project.beside('away'))
    onTestFinished(() => renameSync(project.beside('away'), join(project.folder, 'node_modules')))
    await expectToWorkWithHub(project, `deployed/${file}`)
  })

test('install - everything works with only the files that a tool can trace', async () => {
  project.write({
    'all.js': programOf(BODIES),
    'trace.cjs': `require('@vercel/nft').nodeFileTrace(['app.js', 'all.js']).then(({ fileList }) => console.log([...fileList].join('\\n')))`,
  })
  await using target = new Project()
  for (const path of [...(await project.run([process.execPath, 'trace.cjs'])), 'tasks.js', 'typed.ts'])
    cpSync(join(project.folder, path), join(target.folder, path))
  await expectToWorkWithHub(target, 'app.js')
  expect(await target.run([process.execPath, 'all.js', server.connectString, 'traced'])).toEqual(
    BODIES.map(() => 'done'),
  )
})
