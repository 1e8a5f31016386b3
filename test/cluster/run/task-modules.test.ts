import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { rmSync } from 'node:fs'
import { createRequire } from 'node:module'
import { pathToFileURL } from 'node:url'
import { joinCluster } from 'conclave'
import { eventually } from '@conclave/testing'
import { describe, expect, test } from 'vitest'
import { FAULTY_TASKS, MODES, TaskCluster } from '../support/task-cluster.ts'

const CLUSTER = pathToFileURL(createRequire(import.meta.url).resolve('@conclave/cluster')).href

/** A module whose resources write what happens to them into the file `trace`. The first fails while the file `down` exists. */
function withResources(scene: TaskCluster): URL {
  return scene.write(
    'pools.mjs',
    `import { appendFileSync, existsSync } from 'node:fs'
    import { defineResource } from '${CLUSTER}'
    const note = text => appendFileSync(new URL('trace', import.meta.url), text + '\\n')
    const pool = defineResource({
      async open() {
        if (existsSync(new URL('down', import.meta.url))) throw Object.assign(new Error('no database'), { code: 'DOWN' })
        note('open pool')
        return 'pool'
      },
      close: async value => note('close ' + (await value)),
    })
    const cache = defineResource({ open: () => (note('open cache'), 'cache of ' + pool.value), close: () => note('close cache') })
    export const query = async () => cache.value`,
  )
}

/** Starts a program that has a node. `options` is source code. */
function startNode(scene: TaskCluster, options: string, flags: string[] = []) {
  const code = `import { appendFileSync } from 'node:fs'
    import { joinCluster } from '${CLUSTER}'
    const node = await joinCluster({ connect: '${scene.connect}', slots: 1, ${options} })`
  scene.write('node.mjs', code)
  const child = spawn(process.execPath, [...flags, scene.path('node.mjs')], { stdio: 'ignore' })
  return Object.assign(child, { [Symbol.dispose]: () => void child.kill('SIGKILL') })
}

describe.concurrent('resources', () => {
  test.for(MODES)(
    'with $mode - open once before the first task, never on an idle leader, and close in reverse',
    { tags: ['ci'] },
    async ({ threads }) => {
      await using scene = await TaskCluster.start()
      const tasks = withResources(scene)
      const leader = await scene.join({ tasks, threads })
      await eventually(() => leader.role === 'leader')
      const worker = await scene.join({ tasks, threads, slots: threads === undefined ? 1 : 10 })
      await eventually(() =>
        scene.logs.some(
          ({ message, workerId }) => message === 'linked to a worker' && workerId === worker.id,
        ),
      )
      expect(scene.lines('trace')).toEqual([])
      expect(await scene.run('query', [1, 2, 3])).toMatchObject(Array(3).fill({ value: 'cache of pool' }))
      await Promise.all([worker.close(), leader.close()])
      expect(scene.lines('trace')).toEqual(['open pool', 'open cache', 'close cache', 'close pool'])
    },
  )

  test('that cannot open - fail the attempt with the cause, and open for a later one', async () => {
    await using scene = await TaskCluster.start()
    scene.write('down')
    await scene.join({ tasks: withResources(scene) })
    expect(await scene.run('query', [1])).toMatchObject([{ error: { message: 'no database', code: 'DOWN' } }])
    rmSync(scene.path('down'))
    expect(await scene.run('query', [1])).toMatchObject([{ value: 'cache of pool' }])
  })

  test("on SIGTERM - the program's own shutdown can still run tasks, and the resources close after it", async () => {
    await using scene = await TaskCluster.start()
    const closeOnSignal = `async () => appendFileSync('${scene.path('trace')}', await node.cluster.call('query') + '\\n')`
    using child = startNode(
      scene,
      `tasks: new URL('${withResources(scene).href}'), closeOnSignal: ${closeOnSignal}`,
    )
    await scene.run('query', [1])
    child.kill('SIGTERM')
    expect(await once(child, 'exit')).toEqual([0, null])
    expect(scene.lines('trace')).toEqual([
      'open pool',
      'open cache',
      'cache of pool',
      'close cache',
      'close pool',
    ])
  })
})

test.concurrent('maxTaskHeapMb - applies although the process has --max-old-space-size', async () => {
  await using scene = await TaskCluster.start()
  const tasks = scene.write(
    'heap.mjs',
    `export const limit = async () => (await import('node:v8')).getHeapStatistics().heap_size_limit / 2 ** 20`,
  )
  using _child = startNode(scene, `tasks: new URL('${tasks.href}'), maxTaskHeapMb: 64`, [
    '--max-old-space-size=3000',
  ])
  const [outcome] = await scene.run('limit', [0])
  expect(outcome).toMatchObject({ value: expect.toSatisfy((megabytes: number) => megabytes < 500) })
})

describe.concurrent('task modules', () => {
  test.for([
    ['computed.cjs', `for (const name of ['a', 'b']) module.exports[name] = () => name`],
    ['object.cjs', `module.exports = { a: () => 'a', async b() { return this.name }, name: 'b' }`],
    ['compiled.cjs', `exports.__esModule = true; exports.a = () => 'a'; exports.default = { b: () => 'b' }`],
    ['default.mjs', `export const a = () => 'a'; export default { b: () => 'b' }`],
  ] as const)('%s - every exported function is a task', async ([name, code]) => {
    await using scene = await TaskCluster.start()
    const node = await scene.join({ tasks: scene.write(name, code) })
    expect(node.tasks.map(task => task.split('#')[1]).toSorted()).toEqual(['a', 'b'])
    expect([await scene.cluster.call('a'), await scene.cluster.call('b')]).toEqual(['a', 'b'])
  })

  test("a module's own handler for uncaught errors - gets them, and no task fails", async () => {
    await using scene = await TaskCluster.start()
    const code = `export const caught = () => new Promise(resolve => {
      process.once('uncaughtException', error => resolve(error.message))
      Promise.reject(new Error('mine'))
    })`
    await scene.join({ tasks: scene.write('handler.mjs', code) })
    expect(await scene.run('caught', [0])).toMatchObject([{ value: 'mine' }])
  })

  test('a name that two modules have - is refused without its module', async () => {
    await using scene = await TaskCluster.start()
    await scene.join({
      tasks: ['mail', 'sms'].map(name => scene.write(`${name}.mjs`, `export const send = () => '${name}'`)),
    })
    const message = "'send' is ambiguous: write mail#send or sms#send"
    expect(await scene.run('send', [0], { attempts: 3 })).toMatchObject([{ attempt: 1, error: { message } }])
    await expect(scene.cluster.call('send')).rejects.toThrow(message)
    expect(await scene.run('sms#send', [0])).toMatchObject([{ value: 'sms' }])
  })

  test('two modules with one name - run all tasks that only one of them has', async () => {
    await using scene = await TaskCluster.start()
    const twin = scene.write('faulty-tasks.mjs', 'export const echo = () => 0; export const own = () => 1')
    await scene.join({ tasks: [FAULTY_TASKS, twin] })
    expect([await scene.cluster.call('lazy'), await scene.cluster.call('own')]).toEqual([7, 1])
    await expect(scene.cluster.call('faulty-tasks#echo')).rejects.toThrow(
      'two modules have this name, so rename one',
    )
  })

  test('a module that only one thread can load - is reported, and no task fails', async () => {
    await using scene = await TaskCluster.start()
    const code = `(await import('node:fs')).mkdirSync(new URL('lock', import.meta.url)); export const one = () => 1`
    await scene.join({ tasks: scene.write('single.mjs', code), slots: 3 })
    expect(await scene.run('one', Array(20).fill(0))).toMatchObject(Array(20).fill({ value: 1 }))
    const line = await eventually(() =>
      scene.logs.find(({ message }) => String(message).includes('fewer slots')),
    )
    expect(line!['reason']).toMatch(/single\.mjs cannot be loaded: EEXIST/)
  })

  const ESM = (version: number, from: string) => `import { helper } from '${from}'
    export const version = () => [${version}, helper]; export const exit = () => process.exit(1)`
  test.for([
    ['mjs', (version: number) => [ESM(version, './helper.mjs'), `export const helper = ${version}`]],
    ['ts', (version: number) => [ESM(version, './helper.js'), `export const helper: number = ${version}`]],
    [
      'ts',
      (version: number) => [ESM(version, './helper.js'), `export const helper: number = ${version}`],
      'commonjs',
    ],
    [
      'cjs',
      (version: number) => [
        `const { helper } = require('./helper.cjs'); exports.version = () => [${version}, helper]; exports.exit = () => process.exit(1)`,
        `exports.helper = ${version}`,
      ],
    ],
  ] as const)(
    '%s files that change - a new thread still runs the version of its node, case %#',
    async ([ending, filesOf, type = 'module']) => {
      await using scene = await TaskCluster.start()
      scene.write('package.json', JSON.stringify({ type }))
      const write = (version: number): URL => {
        scene.write(`helper.${ending}`, filesOf(version)[1])
        return scene.write(`tasks.${ending}`, filesOf(version)[0])
      }
      const join = () =>
        joinCluster({ connect: scene.connect, tasks: pathToFileURL(scene.path(`tasks.${ending}`)), slots: 1 })
      write(1)
      await using old = await join()
      write(2)
      await scene.run('exit', [0])
      expect(await scene.run('version', [0])).toMatchObject([{ value: [1, 1], codeVersion: old.codeVersion }])
      await old.close()
      await using next = await join()
      expect(await scene.run('version', [0])).toMatchObject([
        { value: [2, 2], codeVersion: next.codeVersion },
      ])
      scene.write(`helper.${ending}`, filesOf(3)[1])
      await using third = await join()
      write(1)
      await using same = await join()
      expect(new Set([old, next, third].map(({ codeVersion }) => codeVersion)).size).toBe(3)
      expect(same.codeVersion).toBe(old.codeVersion)
    },
  )
})
