import { spawn } from 'node:child_process'
import { existsSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { createServer, type AddressInfo } from 'node:net'
import { join } from 'node:path'
import { FolderLock, nodePlatform } from '@conclave/core'
import {
  EmbeddedServerProcess,
  eventually,
  killAtExit,
  TemporaryFolder,
  TestProcess,
} from '@conclave/testing'
import { defaultDataFolder, EmbeddedEngine, ZooKeeper } from 'conclave'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { BIN, runConclave, startConclave, type Ended } from '../support/conclave.ts'

const tasks = `
import { readFileSync } from 'node:fs'
export const notAFunction = 1
export function square(n) { return n * n }
export function countWords(path) { return readFileSync(path, 'utf8').split(/\\s+/).filter(Boolean).length }
export function oddOnly(n) { if (n % 2 === 0) throw new RangeError(n + ' is even'); return n }
export function exitOnThree(n) { if (n === 3) process.exit(7); return n }
export function killOnThree(n) { if (n === 3) process.kill(process.pid, 'SIGKILL'); return n }
export function chatty(n) { console.log('a task speaks'); return n }
export async function slow(n) { await new Promise(resolve => setTimeout(resolve, 20)); return n }
`

const typescriptTasks = `
import { twice } from './helper.js'
enum Mode { Plain, Loud }
export function shout(text: string): string { return Mode[twice(0) + 1] + ' ' + text.toUpperCase() }
`

let folder: TemporaryFolder
const path = (name: string): string => join(folder.path, name)
/** The servers that the commands start are below the test's folder, not in the user's. */
const env = (): Record<string, string> => ({ XDG_DATA_HOME: path('data home') })

beforeAll(() => {
  folder = new TemporaryFolder()
  writeFileSync(path('package.json'), '{ "name": "@scope/cli test", "type": "module" }')
  writeFileSync(path('tasks.js'), tasks)
  writeFileSync(path('broken.js'), 'export const a = 1\nexport function f( {')
  writeFileSync(path('exits.js'), 'process.exit(0)')
  writeFileSync(path('never.js'), 'await new Promise(() => {})\nexport function f() {}')
  writeFileSync(path('endless.js'), "import fs from 'node:fs'\nfs.writeFileSync('begun', '')\nfor (;;);")
  mkdirSync(path('typed'))
  writeFileSync(path('typed/tasks.ts'), typescriptTasks)
  writeFileSync(path('typed/helper.ts'), 'export const twice = (n: number): number => 2 * n')
  mkdirSync(path('docs/deep'), { recursive: true })
  writeFileSync(path('docs/b.md'), 'one two three')
  writeFileSync(path('docs/a.md'), 'one')
  writeFileSync(path('docs/deep/c [1].md'), 'one two')
  writeFileSync(path('docs/d.txt'), 'no Markdown')
})

afterAll(async () => {
  await new EmbeddedEngine(defaultDataFolder(folder.path, env())).stop()
  await folder.remove()
})

function conclave(
  args: readonly string[],
  input = '',
  environment: Record<string, string> = {},
): Promise<Ended> {
  return runConclave(args, { input, cwd: folder.path, env: { ...env(), ...environment } })
}

const numbers = (count: number): string => Array.from({ length: count }, (_, i) => `${i + 1}\n`).join('')
const lines = (text: string): unknown[] =>
  text
    .split('\n')
    .filter(line => line !== '')
    .map(line => JSON.parse(line) as unknown)

/** The output must be one sentence without a stack. */
function expectOneSentence(stderr: string, sentence: RegExp): void {
  expect(stderr.trim().split('\n'), stderr).toHaveLength(1)
  expect(stderr).toMatch(sentence)
  expect(stderr).not.toMatch(/\n\s+at /)
}

describe('conclave run - results', () => {
  test('standard input - a task for each line, results in the order of the lines', async () => {
    const { code, stdout, stderr } = await conclave(['run', './tasks.js#square', '-n', '1'], numbers(500))
    expect(code).toBe(0)
    expect(lines(stdout)).toEqual(Array.from({ length: 500 }, (_, i) => (i + 1) ** 2))
    expect(stderr).toMatch(/^500 tasks in /)
  })

  test(
    'files - each file is one task, which gets the path as the pattern found it',
    { tags: ['quick'] },
    async () => {
      const args = ['run', './tasks.js#countWords', '--input', 'docs/**/*.md', '--envelope', '--nodes', '2']
      const { code, stdout } = await conclave(args)
      expect(code).toBe(0)
      expect(lines(stdout)).toMatchObject([
        { index: 0, file: 'docs/a.md', value: 1, attempt: 1 },
        { index: 1, file: 'docs/b.md', value: 3, attempt: 1 },
        { index: 2, file: 'docs/deep/c [1].md', value: 2, attempt: 1 },
      ])
    },
  )

  test('files - a file name that looks like a pattern is found', async () => {
    const { stdout } = await conclave(['run', './tasks.js#countWords', '-i', 'docs/deep/c [1].md', '-n', '1'])
    expect(stdout).toBe('2\n')
  })

  test('TypeScript - enums and imports of .js that mean .ts work on every Node.js', async () => {
    const { code, stdout, stderr } = await conclave(['run', 'typed/tasks.ts#shout', '-n', '2'], '"a"\n"b"\n')
    expect(stderr).toMatch(/^2 tasks/)
    expect(code).toBe(0)
    expect(lines(stdout)).toEqual(['Loud A', 'Loud B'])
  })

  test('--output - the file contains only results, and no output of tasks', async () => {
    const { code, stdout, stderr } = await conclave(
      ['run', './tasks.js#chatty', '-n', '1', '-o', 'out.ndjson'],
      numbers(3),
    )
    expect(code).toBe(0)
    expect(stdout).toBe('')
    expect(stderr).toContain('a task speaks')
    expect(lines(readFileSync(path('out.ndjson'), 'utf8'))).toEqual([1, 2, 3])
  })

  test('no input - the result is empty, and no cluster is started', async () => {
    const empty = await conclave(['run', './tasks.js#square', '-c', '127.0.0.1:1', '-o', 'empty.ndjson'])
    expect(empty).toMatchObject({ code: 0, stdout: '' })
    expectOneSentence(empty.stderr, /the input is empty/i)
    expect(readFileSync(path('empty.ndjson'), 'utf8')).toBe('')
  })

  test.skipIf(!existsSync('/dev/full'))('--output - a full disk is always told', async () => {
    const full = await conclave(['run', './tasks.js#square', '-n', '1', '-o', '/dev/full'], '1\n')
    expect(full.code).toBe(1)
    expectOneSentence(full.stderr, /cannot write to \/dev\/full: ENOSPC/)
  })

  test('--output - earlier results stay until the new ones are whole', async () => {
    writeFileSync(path('kept.ndjson'), 'precious')
    const to = ['-o', 'kept.ndjson']
    expect((await conclave(['run', './tasks.js#square', ...to], '{bad\n')).code).toBe(2)
    const impatient = { CONCLAVE_SESSION_TIMEOUT: '1s' }
    const unreachable = await conclave(['run', 'square', '-c', '127.0.0.1:1', ...to], '1\n', impatient)
    expect(unreachable.code).toBe(1)
    expect(readFileSync(path('kept.ndjson'), 'utf8')).toBe('precious')
    expect((await conclave(['run', './tasks.js#square', '-n', '1', ...to], '2\n')).code).toBe(0)
    expect(readFileSync(path('kept.ndjson'), 'utf8')).toBe('4\n')
  })

  test('killed runs - the next run removes their clusters, but not those of live runs', async () => {
    await using zk = await ZooKeeper.connect(`embedded:${defaultDataFolder(folder.path, env())}`)
    const gone = new TestProcess(process.execPath, ['-e', ''])
    await gone.ended
    const [abandoned, alive, occupied, locked] = [
      `run-${gone.pid}-a`,
      `run-${process.pid}-a`,
      `run-${gone.pid}-b`,
      `run-${gone.pid}-c`,
    ].map(name => `/conclave/${name}`)
    // A frozen run in another container has no members, and its pid means nothing here.
    const data = defaultDataFolder(folder.path, env())
    await using _lock = (await FolderLock.acquire(nodePlatform, data, `run-${gone.pid}-c`)) as FolderLock
    for (const cluster of [abandoned!, alive!, locked!]) await zk.ensurePath(`${cluster}/jobs/x/inputs`)
    await zk.ensurePath(`${occupied!}/agents`)
    await zk.create(`${occupied!}/agents/one`, null, { mode: 'ephemeral' })
    expect((await conclave(['run', './tasks.js#square', '-n', '1'], '1\n')).code).toBe(0)
    const { children } = await zk.getChildren('/conclave')
    expect(new Set(children.map(name => `/conclave/${name}`))).toEqual(new Set([alive, occupied, locked]))
  })

  test('a reader that closes the pipe early - causes no error message', async () => {
    const child = spawn(
      'sh',
      ['-c', `"$0" "$1" run ./tasks.js#square -n 1 | head -n 2`, process.execPath, BIN],
      {
        cwd: folder.path,
        env: { ...process.env, ...env() },
        stdio: ['pipe', 'pipe', 'pipe'],
      },
    )
    let stdout = ''
    let stderr = ''
    child.stdout.on('data', chunk => (stdout += String(chunk)))
    child.stderr.on('data', chunk => (stderr += String(chunk)))
    child.stdin.on('error', () => {})
    child.stdin.end(numbers(60_000))
    await new Promise(resolve => child.on('close', resolve))
    expect(stdout).toBe('1\n4\n')
    expect(stderr).not.toMatch(/EPIPE|Error/)
  })
})

describe('conclave run - bad input', () => {
  test('a task module that does not exist', async () => {
    const { code, stderr } = await conclave(['run', './nope.js#square'], '1\n')
    expect(code).toBe(2)
    expectOneSentence(stderr, /there is no task module '\.\/nope\.js': name a JavaScript or TypeScript file/)
  })

  test('a task module that lacks the function, or names none, or cannot be loaded', async () => {
    const lacking = await conclave(['run', './tasks.js#notAFunction'], '1\n')
    expect(lacking.code).toBe(2)
    expectOneSentence(
      lacking.stderr,
      /no function 'notAFunction': it exports chatty, countWords, exitOnThree, killOnThree/,
    )
    const unnamed = await conclave(['run', './tasks.js'], '1\n')
    expect(unnamed.code).toBe(2)
    expectOneSentence(unnamed.stderr, /names no function/)
    const broken = await conclave(['run', './broken.js#f'], '1\n')
    expect(broken.code).toBe(2)
    expectOneSentence(broken.stderr, /\/broken\.js cannot be loaded: .* \(\/.*\/broken\.js:2\)$/m)
  })

  test('a task module that cannot be loaded - each command reports it before it starts anything', async () => {
    const sentences: [string, RegExp][] = [
      ['broken.js', /broken\.js cannot be loaded: .*\/broken\.js:2\)$/m],
      ['exits.js', /exits\.js cannot be loaded: it calls process\.exit\(0\)/],
      ['never.js', /never\.js cannot be loaded: it waits for something that never comes/],
    ]
    for (const [module, sentence] of sentences) {
      const commands = [
        ['run', `./${module}#f`],
        ['up', '-t', module],
        ['join', '-t', module],
      ]
      const ends = await Promise.all(commands.map(args => conclave(args, '1\n')))
      expect(ends.map(({ code }) => code)).toEqual([2, 2, 2])
      for (const { stderr } of ends) expectOneSentence(stderr, sentence)
    }
    mkdirSync(path('other'), { recursive: true })
    writeFileSync(path('other/tasks.js'), tasks)
    const twins = await conclave(['up', '-t', 'tasks.js', '-t', 'other/tasks.js'])
    expect(twins.code).toBe(2)
    expectOneSentence(twins.stderr, /are both called 'tasks': rename one/)
  })

  test('an input pattern that matches nothing', async () => {
    const { code, stderr } = await conclave(['run', './tasks.js#countWords', '--input', 'docs/*.rst'])
    expect(code).toBe(2)
    expectOneSentence(stderr, /no file matches 'docs\/\*\.rst': check --input/)
  })

  test('an input line that is not JSON', async () => {
    const { code, stdout, stderr } = await conclave(
      ['run', './tasks.js#square', '-n', '1'],
      '1\n2\n{ three\n4\n',
    )
    expect(code).toBe(2)
    expect(stdout).toBe('')
    expectOneSentence(stderr, /line 3 of the input is not JSON: at column 3, a name needs double quotes/)
  })

  test('a task that throws - is reported with its error and attempts, and all other results are written', async () => {
    const { code, stdout, stderr } = await conclave(
      ['run', './tasks.js#oddOnly', '-n', '2', '--attempts', '2'],
      numbers(5),
    )
    expect(code).toBe(1)
    expect(lines(stdout)).toEqual([1, 3, 5])
    expect(stderr.split('\n')).toMatchObject([
      'task 1 failed after 2 attempts: RangeError: 2 is even',
      'task 3 failed after 2 attempts: RangeError: 4 is even',
      expect.stringMatching(/^5 tasks in .* s, 2 of them failed/),
      '',
    ])
  })

  test('a task that throws - with --envelope the failure is a line in its place', async () => {
    const args = ['run', './tasks.js#oddOnly', '-n', '2', '--attempts', '1', '--envelope']
    const { stdout } = await conclave(args, numbers(3))
    expect(lines(stdout)).toMatchObject([
      { index: 0, value: 1 },
      { index: 1, error: { name: 'RangeError', message: '2 is even' }, attempt: 1 },
      { index: 2, value: 3 },
    ])
  })

  test('a task that calls process.exit - only this task fails', async () => {
    const { code, stdout, stderr } = await conclave(['run', './tasks.js#exitOnThree', '-n', '2'], numbers(6))
    expect(code).toBe(1)
    expect(lines(stdout)).toEqual([1, 2, 4, 5, 6])
    expect(stderr).toMatch(/^task 2 failed after 3 attempts: .*process\.exit/)
  })

  test('a task that kills its process - only this task fails, and the nodes are replaced', async () => {
    const { code, stdout, stderr } = await conclave(['run', './tasks.js#killOnThree'], numbers(6))
    expect(code).toBe(1)
    expect(lines(stdout)).toEqual([1, 2, 4, 5, 6])
    expect(stderr).toMatch(/^task 2 failed after 3 attempts: .*the worker process died/m)
  })

  test('an output file that cannot be written', async () => {
    const { code, stderr } = await conclave(['run', './tasks.js#square', '-o', 'no/such/folder'], '1\n')
    expect(code).toBe(2)
    expectOneSentence(stderr, /cannot write to 'no\/such\/folder'/)
  })

  test('--verbose - shows the stack of an error', async () => {
    const { stderr } = await conclave(['--verbose', 'run', './nope.js#square'], '1\n')
    expect(stderr).toMatch(/\n\s+at /)
  })
})

describe('conclave - servers', () => {
  test('an unreachable server', async () => {
    const { code, stderr } = await conclave(['status', '--connect', '127.0.0.1:1'])
    expect(code).toBe(1)
    const [early, ...others] = stderr.split('\n')
    expect(early).toBe('Waiting: cannot connect yet to 127.0.0.1:1 (ECONNREFUSED).')
    expectOneSentence(
      others.join('\n'),
      /no ZooKeeper server could be reached: .*ECONNREFUSED.*check that the servers run/,
    )
  })

  test('an invalid connect string', async () => {
    const { code, stderr } = await conclave(['status', '--connect', 'zk1:port'])
    expect(code).toBe(2)
    expectOneSentence(stderr, /^conclave: "zk1:port" is not host:port/)
  })

  test('a port in use', async () => {
    const taken = createServer()
    await new Promise<void>(resolve => taken.listen(0, '127.0.0.1', resolve))
    const { port } = taken.address() as AddressInfo
    const { code, stderr } = await conclave(['server', '--data-dir', 'port', '--port', String(port)])
    await new Promise(resolve => taken.close(resolve))
    expect(code).toBe(1)
    expectOneSentence(
      stderr,
      new RegExp(`cannot listen on 127\\.0\\.0\\.1:${port}: the port is in use; choose another`),
    )
  })

  test('a data folder that is a file, or belongs to another program', async () => {
    for (const command of ['server', 'up']) {
      const file = await conclave([command, '--data-dir', 'tasks.js'])
      expect(file.code).toBe(2)
      expectOneSentence(file.stderr, /tasks\.js is (a file|not a folder)/)
      const other = await conclave([command, '--data-dir', 'docs'])
      expect(other.code).toBe(2)
      expectOneSentence(
        other.stderr,
        /docs is not .*data folder.* \(it (holds|contains) .* an empty or a new/,
      )
    }
  })

  test('an invalid folder - each command reports it at once', async () => {
    for (const command of ['status', 'join', 'up', 'run']) {
      const args = [command, ...(command === 'run' ? ['square'] : []), '-c', 'embedded:tasks.js']
      const { code, stderr } = await conclave(args, '1\n')
      expect({ command, code }).toEqual({ command, code: 2 })
      expectOneSentence(stderr, /^conclave: \S+tasks\.js is not a folder: name one/)
    }
  })

  test('--data-dir - overrides the environment, and excludes --connect', async () => {
    const both = await conclave(['up', '-d', 'tasks.js', '-c', '127.0.0.1:1'])
    expect(both.code).toBe(2)
    expectOneSentence(both.stderr, /--connect names the servers and --data-dir starts one/)
    const environment = { CONCLAVE_CONNECT: '127.0.0.1:1' }
    const one = await conclave(['up', '-d', 'tasks.js'], '', environment)
    expectOneSentence(one.stderr, /tasks\.js is not a folder/)
  })

  test('status - does not start a server', async () => {
    const { code, stderr } = await conclave(['status', '--connect', 'embedded:never started'])
    expect(code).toBe(1)
    expectOneSentence(
      stderr,
      /no embedded server runs on .*never started: start a cluster with 'conclave up'/,
    )
  })

  test('server, join, run and status - a cluster of processes started one by one', async () => {
    await using server = await EmbeddedServerProcess.start()
    const at = ['--connect', `${server.connectString}/app`, '--cluster', 'words']
    const nodes = ['n1', 'n2'].map(id => {
      const args = ['join', ...at, '--tasks', './tasks.js', '--id', id]
      return startConclave(args, { cwd: folder.path, env: env() })
    })
    await eventually(() => nodes.every(node => node.stderr.includes('is a node of cluster words')))
    await eventually(() => nodes.some(node => node.stderr.includes('is the leader (fencing token 0x')))
    const { stdout } = await eventually(async () => {
      const status = await conclave(['status', ...at, '--json'])
      return (JSON.parse(status.stdout) as { workers: unknown[] }).workers.length === 1 && status
    })
    expect(JSON.parse(stdout)).toMatchObject({
      cluster: 'words',
      leader: { nodeId: expect.stringMatching(/^n[12]$/) as string },
      workers: [{ nodeId: expect.stringMatching(/^n[12]$/) as string }],
      jobs: [],
    })
    expect((await conclave(['status', ...at])).stdout).toMatch(
      /^cluster {2}words\nleader {3}n[12] \(fencing token 0x/,
    )

    for (const command of [['status'], ['run', 'tasks#square']]) {
      const typo = await conclave(
        [...command, '-c', `${server.connectString}/app`, '--cluster', 'wrods'],
        '1',
      )
      expect(typo.code).toBe(1)
      expectOneSentence(typo.stderr, /there is no cluster 'wrods': there are words$/m)
    }

    const done = await conclave(['run', './tasks.js#square', ...at], numbers(50))
    expect(lines(done.stdout)).toEqual(Array.from({ length: 50 }, (_, i) => (i + 1) ** 2))
    const limits = ['--timeout', '1ms', '--attempts', '1']
    const late = await conclave(['run', 'tasks#slow', ...limits, ...at], '1\n')
    expect(late.code).toBe(1)
    expect(late.stderr).toContain('TaskTimeoutError: the task ran for longer than 1 ms')
    const unknown = await conclave(['run', 'tasks#nope', ...at], '1\n')
    expect(unknown.code).toBe(2)
    expectOneSentence(
      unknown.stderr,
      /no worker of cluster 'words' knows the task 'tasks#nope': they know tasks#chatty/,
    )

    expect(await Promise.all(nodes.map(node => node.terminate()))).toMatchObject([{ code: 0 }, { code: 0 }])
    const alone = await conclave(['run', 'tasks#square', ...at], '1')
    expect(alone.code).toBe(1)
    expectOneSentence(alone.stderr, /cluster 'words' has no nodes: start some with 'conclave join'.*--wait$/m)
  })

  test('SIGINT - removes the job and exits with code 130', async () => {
    writeFileSync(path('many.ndjson'), numbers(5_000))
    const args = [
      '-c',
      `exec "$0" "$1" run ./tasks.js#slow -n 2 -o partial.ndjson < many.ndjson`,
      process.execPath,
      BIN,
    ]
    const run = new TestProcess('sh', args, { cwd: folder.path, env: env() })
    await eventually(() => readFileSync(path('partial.ndjson'), 'utf8').length > 0)
    run.signal('SIGINT')
    expect(await run.ended).toEqual({ code: 130, signal: null })
    const written = lines(readFileSync(path('partial.ndjson'), 'utf8'))
    expect(written).toEqual(written.map((_, i) => i + 1))
  })

  test.each([
    ['SIGINT', 'waits for its input', ['run', './tasks.js#square', '-o', 'begun'], 130],
    ['SIGINT', 'loads a module for ever', ['run', './endless.js#f'], 130],
    ['SIGINT', 'loads a module for ever', ['join', '-t', 'endless.js'], 130],
    ['SIGTERM', 'loads a module for ever', ['run', './endless.js#f'], 143],
  ] as const)('%s - ends what %s: %j', async (signal, _what, args, exitCode) => {
    rmSync(path('begun'), { force: true })
    const child = spawn(process.execPath, [BIN, ...args], {
      cwd: folder.path,
      env: { ...process.env, ...env() },
      stdio: ['pipe', 'ignore', 'pipe'],
    })
    const forget = killAtExit(child.pid!)
    let stderr = ''
    child.stderr.on('data', chunk => (stderr += String(chunk)))
    const ended = new Promise(resolve => child.once('close', resolve))
    await eventually(() => existsSync(path('begun')))
    child.kill(signal)
    // Its standard input is still open.
    expect(await ended).toBe(exitCode)
    expect(stderr).toBe('')
    forget()
  })
})
