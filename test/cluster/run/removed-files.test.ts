// A node replaces a thread after its files have gone. test/hub/keep-trying.test.ts also removes Conclave itself.

import { mkdirSync, rmSync, symlinkSync } from 'node:fs'
import { dirname } from 'node:path'
import { pathToFileURL } from 'node:url'
import { eventually } from '@conclave/testing'
import { joinCluster, type ClusterNode } from 'conclave'
import { describe, expect, test } from 'vitest'
import { TaskCluster } from '../support/task-cluster.ts'

/** See docs/limits.md. */
const MAX_RECORD_BYTES = 64 * 2 ** 20
const EXIT = 'export const exit = () => process.exit(1)'

/** Writes the files into the folder `release`. */
function deploy(scene: TaskCluster, files: Record<string, string | object>): void {
  for (const [name, text] of Object.entries(files)) {
    mkdirSync(dirname(scene.path(`release/${name}`)), { recursive: true })
    scene.write(`release/${name}`, typeof text === 'string' ? text : JSON.stringify(text))
  }
}

function join(scene: TaskCluster, module: string, threadImports: string[] = []) {
  const urlOf = (name: string) => pathToFileURL(scene.path(`release/${name}`))
  return joinCluster({
    connect: scene.connect,
    tasks: urlOf(module),
    threadImports: threadImports.map(name => urlOf(name).href),
    slots: 1,
  })
}

/** Returns the outcome of `report` in the thread that follows the removal. */
async function reportWithout(scene: TaskCluster, path: string) {
  rmSync(scene.path(path), { recursive: true })
  await scene.run('exit', [0])
  return (await scene.run('report', [0]))[0]
}

/** Returns why the node takes no tasks after the removal of its release. */
async function problemWithoutRelease(scene: TaskCluster, node: ClusterNode) {
  rmSync(scene.path('release'), { recursive: true })
  await scene.run('exit', [0])
  return eventually(() => node.healthProblem)
}

const PACKAGES = {
  'package.json': { imports: { '#own/*': './own/*.mjs' } },
  'own/name.mjs': "export default 'subpath'",
  'own/folder/package.json': { main: 'lib/start' },
  'own/folder/lib/start.js': "module.exports = 'folder'",
  'node_modules/dual/package.json': {
    exports: { '.': { import: './a.mjs', require: './a.cjs' }, './data': './data.json' },
  },
  'node_modules/dual/a.mjs': "export { version } from 'nested'; export default 'imported'",
  'node_modules/dual/a.cjs': "module.exports = 'required'",
  'node_modules/dual/data.json': ['json'],
  'node_modules/dual/node_modules/nested/index.js': 'exports.version = 1',
  'node_modules/nested/index.js': "module.exports = require('./all')",
  'node_modules/nested/all.js': `
    exports.version = 2
    Object.defineProperty(exports, 'hidden', { value: 'hidden' })
    try { require('absent') } catch (error) { exports.optional = error.code }
    exports.manifest = JSON.parse(require('node:fs').readFileSync(__dirname + '/package.json', 'utf8')).name`,
  'node_modules/nested/package.json': { name: 'nested' },
  'node_modules/modern/package.json': {
    type: 'module',
    exports: './main.js',
    imports: { '#part': './part.js' },
  },
  'node_modules/modern/main.js': "export { part } from '#part'",
  'node_modules/modern/part.js': "import dual from 'dual'; export const part = dual",
  'common.cjs': `
    exports.again = async () => [(await import('dual')).default, (await import('./own/name.mjs')).default]
    exports.common = [require('dual'), require('./own/folder'), require('dual/data'), require('modern').part]`,
  'preload.mjs': "import dual from 'dual'; globalThis.preloaded = dual",
}

const TASKS = `
  import dual, { version } from 'dual'
  import data from 'dual/data' with { type: 'json' }
  import * as nested from 'nested'
  import name from '#own/name'
  import { again, common } from './common.cjs'
  const computed = import('du' + 'al')
  await computed
  export const report = async () => [dual, version, data, nested.version, nested.hidden, nested.optional, nested.manifest,
    name, common, (await computed).default, globalThis.preloaded, await again()]
  ${EXIT}`

describe.concurrent('a new thread', () => {
  test.for(['tasks.mjs', 'tasks.mts'])('of %s - loads packages whose release is gone', async module => {
    await using scene = await TaskCluster.start()
    deploy(scene, { ...PACKAGES, [module]: TASKS })
    await using _node = await join(scene, module, ['preload.mjs'])
    const [first] = await scene.run('report', [0])
    expect(first).toMatchObject({
      value: [
        ...['imported', 1, ['json'], 2, 'hidden', 'MODULE_NOT_FOUND', 'nested', 'subpath'],
        ['required', 'folder', ['json'], expect.stringMatching(/^(imported|required)$/)],
        ...['imported', 'imported', ['imported', 'subpath']],
      ],
    })
    expect(await reportWithout(scene, 'release')).toMatchObject({
      value: (first as { value: unknown }).value,
    })
  })

  test('loads a package whose link is gone', async () => {
    await using scene = await TaskCluster.start()
    deploy(scene, {
      'tasks.mjs': `export { report } from 'linked'; ${EXIT}`,
      'workspace/index.js': "exports.report = () => 'linked'",
      'node_modules/.keep': '',
    })
    symlinkSync(scene.path('release/workspace'), scene.path('release/node_modules/linked'), 'junction')
    await using _node = await join(scene, 'tasks.mjs')
    expect(await reportWithout(scene, 'release/node_modules')).toMatchObject({ value: 'linked' })
  })

  test('names a native addon that is gone', async () => {
    await using scene = await TaskCluster.start()
    deploy(scene, {
      // The test has no compiler, so only the last step of loading the addon is a stand-in.
      'tasks.mjs': `import 'native'; export const report = () => 0; ${EXIT}`,
      'node_modules/native/index.js': `
        require.extensions['.node'] = (module, path) => require('node:fs').accessSync(path)
        require('./addon.node')`,
      'node_modules/native/addon.node': '',
    })
    await using node = await join(scene, 'tasks.mjs')
    expect(await problemWithoutRelease(scene, node)).toContain(
      'addon.node is gone, and a node cannot keep a native addon',
    )
  })

  test.for([0, 1])('with code that exceeds the limit by %i bytes', async excess => {
    await using scene = await TaskCluster.start()
    const tasks = `import './node_modules/large/index.mjs'; export const report = () => 'kept'; ${EXIT}`
    const large = ' '.repeat(MAX_RECORD_BYTES - tasks.length + excess)
    deploy(scene, { 'tasks.mjs': tasks, 'node_modules/large/index.mjs': large })
    await using node = await join(scene, 'tasks.mjs')
    if (excess === 0) expect(await reportWithout(scene, 'release')).toMatchObject({ value: 'kept' })
    else
      expect(await problemWithoutRelease(scene, node)).toContain(
        'index.mjs is gone, and it was beyond the 64 MiB',
      )
  })

  test.for([
    [
      'tasks.cts',
      {
        'tasks.cts': `import { one } from './one.cjs'; import data from './data.json'
          export const report = (): unknown => [one, data]; ${EXIT}`,
        'one.cts': 'export const one: number = 1',
        'data.json': '2',
      },
    ],
    [
      'tasks.ts',
      {
        'tasks.ts': `import * as all from './barrel.js'; export const report = () => [all.one, all.two]; ${EXIT}`,
        'barrel.ts': "// All parts.\nexport * from './one.js'\nexport * from './inner'",
        'inner/index.ts': "export * from './two.js';\nexport type { Two } from './two.js'",
        'one.ts': 'export const one: number = 1',
        'inner/two.ts': 'export type Two = 2; export const two: Two = 2',
      },
    ],
    [
      'mixed.ts',
      {
        'mixed.ts': `import * as all from './all.js'; import { one, esm, cjs, EOL } from './all.js'
          export const report = () => [one * esm * cjs * all.one, EOL && all.own]; ${EXIT}`,
        'all.ts': `export * from './inner'; export * from './types.js'; export * from 'node:os'
          export const own = 2`,
        'inner/index.ts': `export * from '../all.js'; export * from 'modern'; export * from '../old.cjs'
          export const one: number = 1; export const own = 3`,
        'types.ts': 'export type One = 1',
        'old.cjs': 'exports.cjs = 1',
        'node_modules/modern/package.json': { type: 'module', exports: './main.js' },
        'node_modules/modern/main.js': 'export const esm = 1',
      },
    ],
  ] as const)(
    'of $0 in a package without a type - loads what the first has loaded',
    async ([module, files]) => {
      await using scene = await TaskCluster.start()
      deploy(scene, { 'package.json': {}, ...files })
      await using _node = await join(scene, module)
      expect(await scene.run('report', [0])).toMatchObject([{ value: [1, 2] }])
      expect(await reportWithout(scene, 'release')).toMatchObject({ value: [1, 2] })
    },
  )
})
