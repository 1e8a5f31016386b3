import { existsSync, readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { EmbeddedServerProcess } from '@conclave/testing'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { S3Server } from '../../bench/support/s3-server.ts'
import { TOPICS } from '../architecture/entry-points.ts'
import { packages } from '../architecture/repository.ts'
import { root } from '../docs/examples.ts'
import { Project, tsc } from './project.ts'

const project = new Project()
const installed = join(project.folder, 'node_modules/conclave')
let tarball: string

beforeAll(async () => {
  tarball = await project.pack()
  // TypeScript 5 is the last version in which `module: commonjs` ignores the field `exports`.
  await project.install(tarball, 'typescript@5.9.3', '@types/node@20.19.43', '@opentelemetry/api@1.10.0')
  await project.install('--ignore-scripts', 'jest@30.5.2', '@nestjs/common@12.9.0', '@nestjs/core@12.9.0')
}, 900_000)
afterAll(() => project[Symbol.asyncDispose]())

test('install - publint has no complaint', async () => {
  const output = await project.run([join(root, 'node_modules/.bin/publint'), '--strict', tarball])
  expect(output.join('\n')).toContain('All good')
})

test('install - attw finds correct types for every entry point and module resolution', async () => {
  const output = await project.run([
    join(root, 'node_modules/.bin/attw'),
    tarball,
    '--entrypoints',
    '.',
    ...TOPICS,
  ])
  expect(output.join('\n')).toContain('No problems found')
})

test('install - the package has its license, and those of the packages that it contains', () => {
  expect(readFileSync(join(installed, 'LICENSE'), 'utf8')).toBe(readFileSync(join(root, 'LICENSE'), 'utf8'))
  const licenses = readFileSync(join(installed, 'lib/vendor/LICENSES.txt'), 'utf8')
  const contained = packages
    .flatMap(({ dependencies }) => dependencies)
    .filter(name => !/^(@conclave\/|tsx$)/.test(name))
  expect([...contained, 'preact'].filter(name => !licenses.includes(`\n${name} `))).toEqual([])
  expect(licenses).toMatch(/llhttp.*Copyright Fedor Indutny/)
})

test('install - a process that runs during an upgrade in place finds the modules that it loads by path', async () => {
  project.write({
    'by-path.ts': 'export enum Loaded { Yes = 1 }',
    'by-path.js': `
      const load = name => import('./node_modules/conclave/lib/host/dist/' + name + '.js')
      await load('modules/typescript-loader')
      console.log((await import('./by-path.ts')).Loaded.Yes)
      const modules = await Promise.all(['connect/cron', 's3/open-s3', 'lessons/lesson-tasks'].map(load))
      console.log(modules.flatMap(Object.keys).join(' '))`,
  })
  expect(await project.run([process.execPath, 'by-path.js'])).toEqual(['1', 'cron openS3 rest'])
  const programs = ['crowd.js', 'evaluate.js', 'guard.js', 'lesson-instance.js', 'node-main.js']
  expect(readdirSync(join(installed, 'lib/conclave/dist/program'))).toEqual(expect.arrayContaining(programs))
})

test('install - the package has each module that it starts by name', () => {
  const folders = { Module: 'host/dist', Program: 'conclave/dist/program' }
  const names = packages
    .flatMap(({ sources }) => sources)
    .flatMap(({ text }) => [...text.matchAll(/built(Module|Program)\('([^']+)/g)])
    .map(([, kind, name]) => `${folders[kind]}/${name}`)
  expect(names.length).toBeGreaterThan(0)
  expect(
    names.filter(name => !existsSync(join(installed, `lib/${name}.js`))),
    'List them in scripts/assemble/code.mjs',
  ).toEqual([])
})

test('install - the package names all its code for tools that copy files without following their imports', () => {
  const hints = readFileSync(join(installed, 'lib/shipped-files.js'), 'utf8')
  const code = readdirSync(join(installed, 'lib'), { recursive: true, encoding: 'utf8' }).filter(path =>
    /^(?!entries|types).*\/.*\.(c?js|json)$/.test(path),
  )
  expect(code.filter(path => !hints.includes(`'${path}'`))).toEqual([])
})

test('install - a stack names the functions, and leads to readable lines', async () => {
  project.write({
    'stack.js': `import { ZooKeeper } from 'conclave/client'
      await ZooKeeper.connect('localhost:port').catch(error => console.log(error.stack))`,
  })
  const stack = (await project.run([process.execPath, 'stack.js'])).join('\n')
  const [, url, line] = /at \w+ \((.*lib\/client.*):(\d+):\d+\)/.exec(stack)!
  expect(readFileSync(new URL(url!), 'utf8').split('\n')[Number(line) - 1]).toMatch(/^\t+\S.{0,200}$/)
})

test('install - a name has one value, whatever the entry point and the kind of import', async () => {
  const script = `
    import { createRequire } from 'node:module'
    const require = createRequire(import.meta.url)
    const values = new Map()
    for (const entry of ${JSON.stringify(['conclave', ...TOPICS.map(topic => `conclave/${topic}`)])}) {
      for (const exports of [await import(entry), require(entry)]) {
        if (Object.keys(exports).length === 0) console.log(entry, 'is empty')
        for (const [name, value] of Object.entries(exports)) {
          if (!values.has(name)) values.set(name, value)
          if (values.get(name) !== value) console.log(entry, name)
        }
      }
    }`
  project.write({ 'values.js': script })
  expect(await project.run([process.execPath, 'values.js'])).toEqual([])
})

const COMMONJS_PROGRAM = `
${TOPICS.map(topic => `export * as ${topic.replace('.', '_')} from 'conclave/${topic}'`).join('\n')}
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { ConclaveError, joinCluster } from 'conclave'
import { NoNodeError, ZooKeeper } from 'conclave/client'
import { Lock } from 'conclave/recipes'

async function main(): Promise<void> {
  const zk: ZooKeeper = await ZooKeeper.connect()
  // @ts-expect-error The types are not \`any\`.
  const wrong = () => new Lock(zk, 1)
  await (await new Lock(zk, '/lock').acquire()).release()
  const error: unknown = await zk.getData('/missing').catch(error => error)
  console.log(error instanceof NoNodeError, error instanceof ConclaveError)
  await zk.close()

  const tasks = pathToFileURL(join(__dirname, 'tasks.js'))
  const options = { tasks, cluster: 'of-' + process.pid, slots: 1 }
  const [node, other] = [await joinCluster<typeof import('./tasks')>(options), await joinCluster(options)]
  for await (const { value } of (await node.cluster.submit('square', [7])).results()) console.log(value.toFixed())
  await Promise.all([node.close(), other.close()])
}
void main()
`

for (const { version, module } of [
  { version: 5, module: 'commonjs' },
  { version: 5, module: 'node16' },
  { version: 7, module: 'commonjs' },
  { version: 7, module: 'node16' },
]) {
  test(`install - a CommonJS project compiles with TypeScript ${version} and module: ${module}, takes a lock and runs a job`, async () => {
    const folder = `${module}-${version}`
    const compilerOptions = { module, target: 'es2022', strict: true, esModuleInterop: true }
    project.write({
      [`${folder}/package.json`]: '{ "type": "commonjs" }',
      [`${folder}/tsconfig.json`]: JSON.stringify({ compilerOptions }),
      [`${folder}/main.ts`]: COMMONJS_PROGRAM,
      [`${folder}/tasks.ts`]: 'export const square = (n: number): number => n * n',
    })
    await project.run([
      process.execPath,
      version === 5 ? 'node_modules/typescript/bin/tsc' : tsc,
      '-p',
      folder,
    ])
    expect(await project.run([process.execPath, `${folder}/main.js`])).toEqual(['true true', '49'])
  })
}

test('install - the types of steps hold with TypeScript 5', async () => {
  const checks = readFileSync(join(root, 'test/cluster/support/step-types.ts'), 'utf8')
  project.write({
    'step-types.mts': checks
      .replace('@conclave/cluster', 'conclave')
      .replace("'vitest'", JSON.stringify(join(root, 'node_modules/vitest/dist/index.js'))),
  })
  const flags = '--noEmit --strict --skipLibCheck --module nodenext --target es2022 --types node'.split(' ')
  expect(
    await project.run([process.execPath, 'node_modules/typescript/bin/tsc', ...flags, 'step-types.mts']),
  ).toEqual([])
})

test('install - Jest loads the package with its default settings, and its mocks reach handlers', async () => {
  project.write({
    'jest/package.json': '{}',
    'jest/mailer.cjs': "exports.send = () => Promise.reject(new Error('no mock'))",
    'jest/mails.test.js': readFileSync(join(root, 'test/install/jest-suite.cjs'), 'utf8'),
  })
  const [report] = await project.run([process.execPath, '../node_modules/jest/bin/jest.js', '--json'], 'jest')
  expect(JSON.parse(report!)).toMatchObject({ numPassedTests: 2, numFailedTests: 0 })
})

test('install - services work in Jest with ES modules', async () => {
  project.write({
    'jest-esm/package.json': '{ "type": "module" }',
    'jest-esm/shop.test.js': readFileSync(
      join(root, 'test/conclave/replica-calls/sandbox-suite.mjs'),
      'utf8',
    ),
  })
  const jest = [process.execPath, '--experimental-vm-modules', '../node_modules/jest/bin/jest.js']
  const [report] = await project.run([...jest, '--json'], 'jest-esm')
  expect(JSON.parse(report!)).toMatchObject({ numPassedTests: 3, numFailedTests: 0 })
})

test('install - the library for S3 loads only with such a store', { tags: ['seaweedfs'] }, async () => {
  await using s3 = await S3Server.start()
  await using server = await EmbeddedServerProcess.start()
  project.write({
    's3.js': `import { Session } from 'node:inspector'
      import { connectCluster } from 'conclave'
      function isLoaded() {
        const [session, urls] = [new Session(), []]
        session.connect()
        session.on('Debugger.scriptParsed', ({ params }) => urls.push(params.url))
        session.post('Debugger.enable')
        session.disconnect()
        return urls.some(url => url.includes('aws-sdk'))
      }
      const cluster = await connectCluster({ connect: process.argv[2] })
      const queue = cluster.queue('texts')
      await queue.work({ twice: text => text + text }, { valuesFolder: 'values' })
      console.log(await (await queue.add('twice', 'a')).result(), isLoaded())
      await cluster.store.set(process.argv[3])
      console.log((await (await queue.add('twice', 'a'.repeat(300_000))).result()).length, isLoaded())
      await cluster.close()`,
  })
  const output = await project.run([process.execPath, 's3.js', server.connectString, s3.url('a')])
  expect(output).toEqual(['aa false', '600000 true'])
  // The producer has written the input, and the thread of the worker's node has written the result.
  const sizes = (await s3.objects('a')).flatMap(({ name, bytes }) => (name.includes('/values/') ? bytes : []))
  expect(sizes).toContain(600_002)
  const command = [join(project.folder, 'node_modules/.bin/conclave'), 'store', 'set', s3.url('b')]
  await project.run([...command, '--connect', server.connectString])
  expect(await s3.objects('b')).not.toEqual([])
})
