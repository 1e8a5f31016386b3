// Other package managers than npm, with their default settings, and other runtimes than Node.js.

import { cpSync, readdirSync } from 'node:fs'
import { join } from 'node:path'
import { EmbeddedServerProcess } from '@conclave/testing'
import { transform } from 'esbuild'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { examplesIn } from '../docs/examples.ts'
import { program } from '../support/programs.ts'
import { CERTIFICATES, Project } from './project.ts'

const tools = new Project()
const inTools = (path: string): string => join(tools.folder, 'node_modules', path)
const bun = (): string => `@oven/${readdirSync(inTools('@oven')).sort()[0]}/bin/bun`
let tarball: string
let registry: string

beforeAll(async () => {
  tarball = await tools.pack()
  await tools.install('--ignore-scripts', tarball, '@yarnpkg/cli-dist@4.19.0', 'pnpm@10.34.10', 'bun@1.5.0')
  registry = (await tools.run(['npm', 'config', 'get', 'registry']))[0]!
}, 900_000)
afterAll(() => tools[Symbol.asyncDispose]())

test.each([
  { name: 'Yarn', path: () => '.bin/yarn', run: ['node'] },
  { name: 'pnpm', path: () => '.bin/pnpm', run: ['exec', 'node'] },
  { name: 'Bun', path: bun, run: ['--no-install'] },
])("install - with $name, the README's first example and a job in TypeScript run", async ({ path, run }) => {
  await using project = new Project()
  Object.assign(project.env, {
    DO_NOT_TRACK: '1',
    YARN_ENABLE_TELEMETRY: '0',
    npm_config_update_notifier: 'false',
    npm_config_registry: registry,
    YARN_NPM_REGISTRY_SERVER: registry,
    YARN_UNSAFE_HTTP_WHITELIST: new URL(registry).hostname,
    YARN_GLOBAL_FOLDER: project.beside('cache'),
    BUN_INSTALL_CACHE_DIR: project.beside('cache'),
    XDG_CACHE_HOME: project.beside('cache'),
  })
  const manager = inTools(path())
  const { code, prints } = examplesIn('README.md').find(example => example.file === 'queue.ts')!
  project.write({
    'queue.js': (await transform(code, { loader: 'ts', target: 'node20.19' })).code,
    'tasks.ts': 'export const size = (path: string): number => path.length',
  })
  cpSync(tarball, join(project.folder, 'conclave.tgz'))
  await project.run(['env', CERTIFICATES, manager, 'add', './conclave.tgz'])
  expect(await project.run([manager, ...run, 'queue.js'])).toEqual(prints)
  const job = ['conclave', 'run', './tasks.ts#size', '--input', 'tasks.ts', '--nodes', '1']
  expect(await project.run([manager, ...job])).toEqual(['8'])
})

/** Prints what a lock, a node, a worker and a producer give. */
const RUNTIME_FILES = {
  'square.js': 'export const square = n => n * n',
  'runtime.js': `
    import { connectCluster, joinCluster, Lock } from 'conclave'

    const options = { connect: process.argv[2], cluster: 'of-' + process.pid }
    const print = work => work().then(console.log, error => console.log(error.message))
    const cluster = await connectCluster(options)
    const queue = cluster.queue('numbers')
    await print(async () => (await new Lock(cluster.zk, '/runtime').acquire()).release().then(() => 'locked'))
    await print(async () => {
      const node = await joinCluster({ ...options, tasks: new URL('./square.js', import.meta.url), slots: 1 })
      return (await queue.add('square', 7)).result().finally(() => node.close())
    })
    await print(async () => (await queue.work({ next: n => n + 1 }), 'working'))
    await print(async () => (await queue.add('next', 1)).result())
    await cluster.close()`,
}

async function runWith(variable: string, ...command: string[]): Promise<string[]> {
  await using server = await EmbeddedServerProcess.start()
  tools.write(RUNTIME_FILES)
  return await tools.run(['env', variable, ...command, 'runtime.js', server.connectString])
}

test('install - Bun runs a node, a worker and a producer', async () => {
  expect(await runWith('DO_NOT_TRACK=1', inTools(bun()), '--no-install')).toEqual([
    'locked',
    '49',
    'working',
    '2',
  ])
})

test(
  'install - Deno takes a lock, and is told why it cannot link to a cluster',
  { tags: ['deno'] },
  async () => {
    const deno = [program('deno'), 'run', '--allow-all', '--no-remote']
    const refusal: unknown = expect.stringContaining('Deno has no TLS with pre-shared keys')
    expect(await runWith('DENO_NO_UPDATE_CHECK=1', ...deno)).toEqual(['locked', refusal, refusal, refusal])
  },
)
