import { existsSync, mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { EmbeddedServerProcess, eventually, temporaryFolder, type TestProcess } from '@conclave/testing'
import { connectCluster, ServiceRegistry, type Cluster } from 'conclave'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { AWKWARD_NAMES, AWKWARD_ZNODE_NAMES, TERMINAL_CONTROL } from '../../support/awkward-names.ts'
import { BIN, runConclave, runProcess, startConclave, type RunOptions } from '../../support/conclave.ts'

// The command line with input as people save it, and with names that could act as commands.

const folder = temporaryFolder()
const AWKWARD = AWKWARD_NAMES.join(' ')

const TASKS = `
import { readFileSync } from 'node:fs'
export const echo = input => input
export const read = path => readFileSync(path, 'utf8')
export function fail(message) { throw new Error(message) }`

let server: EmbeddedServerProcess
let up: TestProcess
let cluster: Cluster

beforeAll(async () => {
  write('tasks.mjs', TASKS)
  server = await EmbeddedServerProcess.start()
  const args = [
    'up',
    '-c',
    server.connectString,
    '-n',
    '2',
    '-t',
    'tasks.mjs',
    '--labels',
    `gpu, ssd, ${AWKWARD}`,
  ]
  up = startConclave(args, { cwd: folder.path })
  await eventually(() => expect(up.stderr).toContain('The dashboard is at'))
  cluster = await connectCluster({ connect: server.connectString })
})

afterAll(async () => {
  await cluster.close()
  await up.terminate()
  await server.close()
  await folder.remove()
})

function write(name: string, content: string | Buffer) {
  writeFileSync(join(folder.path, name), content)
  return join(folder.path, name)
}

function conclave(args: string[], input: RunOptions['input'] = '', { cwd = folder.path, env = {} } = {}) {
  return runConclave(args, { input, cwd, env: { CONCLAVE_CONNECT: server.connectString, ...env } })
}

function refusal(text: string) {
  return {
    code: 2,
    stdout: '',
    stderr: expect.toSatisfy(
      (stderr: string) => /^conclave: .*\n$/.test(stderr) && stderr.includes(text),
    ) as unknown,
  }
}

function* endlessLine() {
  for (;;) yield Buffer.alloc(65_536, 'a')
}

const nested = (depth: number) => '['.repeat(depth) + ']'.repeat(depth)

describe('run', () => {
  test.each([
    ['UTF-16', [], Buffer.from('\uFEFF{"name":"José"}\r\n', 'utf16le'), '{"name":"José"}\n'],
    ['plain lines', ['--format', 'lines'], 'alpha\r\nbeta\r\n', '"alpha"\n"beta"\n'],
    ['one array', ['--format', 'json'], '[\n 1,\n [2]\n]', '1\n[2]\n'],
    ['nesting up to the limit', [], nested(1_000), `${nested(1_000)}\n`],
    [
      'options as people type them',
      ['--needs', 'ssd', '--timeout', '1h30m', '--deadline', '30d', '--rate', '10/sec'],
      '1',
      '1\n',
    ],
  ])('run - takes %s', async (_, args, input, stdout) => {
    expect(await conclave(['run', 'tasks#echo', ...args], input)).toMatchObject({ code: 0, stdout })
  })

  test('run - takes a table from a file', async () => {
    const file = write('list (1).csv', '\uFEFFid;name\r\n1234567890123456789;José\r\n')
    expect((await conclave(['run', 'tasks#echo', '--from', file])).stdout).toBe(
      '{"id":"1234567890123456789","name":"José"}\n',
    )
  })

  test.each([
    ['line 2 of the input has a number at column 7', '1\n{"id":1234567890123456789}'],
    ['line 1 of the input is not UTF-8', Buffer.from('{"name":"José"}\r\n', 'latin1')],
    ['add --format lines', 'alpha\nbeta\n'],
    ['nested deeper than the limit of 1,000 levels', nested(100_000)],
    ['line 1 of the input is larger than the limit of 64 MB', endlessLine()],
  ])('run - refuses, and leaves nothing behind: %s', async (message, input) => {
    const { jobs } = await cluster.status()
    expect(await conclave(['run', 'tasks#echo', '--output', 'refused.ndjson'], input)).toEqual(
      refusal(message),
    )
    expect((await cluster.status()).jobs).toHaveLength(jobs.length)
    expect(existsSync(join(folder.path, 'refused.ndjson'))).toBe(false)
  })

  test('run - an absolute path stays absolute', async () => {
    const cwd = join(folder.path, 'other')
    mkdirSync(cwd)
    write('note.txt', 'wrong')
    const { stdout } = await conclave(
      ['run', 'tasks#read', '--input', write('other/note.txt', 'right')],
      '',
      { cwd },
    )
    expect(stdout).toBe('"right"\n')
  })
})

describe('config', () => {
  test('config set - an error that a schema throws later is one sentence', async () => {
    const validate = "() => new Promise(() => setImmediate(() => { throw new Error('late') }))"
    write(
      'late.mjs',
      `export const schema = { '~standard': { version: 1, vendor: 'x', validate: ${validate} } }`,
    )
    const ended = await conclave(['config', 'set', 'late', '{}', '--schema', 'late.mjs#schema'])
    expect(ended).toEqual({ code: 1, stdout: '', stderr: 'conclave: late\n' })
  })

  test('config set - refuses faulty JSON, and keeps a commit hash', async () => {
    expect(await conclave(['config', 'set', 'a', '{"url":"/search?q=1",}'])).toEqual(refusal('is not JSON'))
    await conclave(['config', 'set', 'a', 'commit=12e3456'])
    expect(JSON.parse((await conclave(['config', 'get', 'a'])).stdout)).toEqual({ commit: '12e3456' })
  })

  test('config set - reads UTF-16 from a file', async () => {
    const file = write('b.json', Buffer.from('\uFEFF{"name":"José"}\r\n', 'utf16le'))
    expect(JSON.parse((await conclave(['config', 'set', 'b', '--json', '-f', file])).stdout)).toMatchObject({
      value: { name: 'José' },
    })
  })

  test("config set - does not round another program's number", async () => {
    await cluster.zk.create('/foreign', '{"id":1234567890123456789}')
    expect(await conclave(['config', 'set', '/foreign', 'a=1'])).toMatchObject({ code: 0 })
    expect(String((await cluster.zk.getData('/foreign')).data)).toBe('{"id":1234567890123456789,"a":1}')
  })

  test('arguments - one that is not UTF-8 is refused where the system shows its bytes', async () => {
    const { stderr } = await runProcess(
      ['sh', '-c', `"$0" "$1" config set c "name=$(printf 'Jos\\351')"`, process.execPath, BIN],
      { cwd: folder.path, env: { CONCLAVE_CONNECT: server.connectString } },
    )
    expect(stderr.includes('argument 4 is not UTF-8')).toBe(process.platform === 'linux')
  })
})

test('schedules - refuses an expression of AWS, which would run every hour', async () => {
  expect(await conclave(['schedules', 'set', 'noon', '0 12 * * ? *', 'echo'])).toEqual(
    refusal('? is no month'),
  )
})

test("schedules - its help and that of 'schedule' point to each other", async () => {
  expect((await conclave(['schedules', '--help'])).stdout).toContain("see 'conclave schedule'")
  expect((await conclave(['schedule', '--help'])).stdout).toContain("see 'conclave schedules'")
})

describe('zk', () => {
  test('zk - a script can have comments, CRLF and UTF-16, and a failure names its line', async () => {
    const script = Buffer.from('\uFEFF# first\r\ncreate /app José\r\n\r\nfrob\r\nget /app\r\n', 'utf16le')
    expect(await conclave(['zk'], script)).toEqual({
      code: 1,
      stdout: 'Created /app\nJosé\n',
      stderr: "line 4: unknown command 'frob'\n",
    })
  })

  test('zk - says how far a script has run when it meets invalid bytes', async () => {
    const { code, stderr } = await conclave(['zk'], Buffer.from('create /one\ncreate /José\n', 'latin1'))
    expect([code, stderr]).toEqual([
      2,
      expect.stringMatching(/line 2 .* not UTF-8.* up to line 1 have run\n$/),
    ])
  })

  test('zk - refuses an endless line', async () => {
    expect(await conclave(['zk'], endlessLine())).toEqual(refusal('larger than the limit of 64 MB'))
  })

  test('zk - the editor gets the name of a znode as text', async () => {
    for (const name of ['$(touch MARK)', 'x'.repeat(300)]) {
      await cluster.zk.create(`/${name}`, 'old')
      await conclave(['zk', 'edit', `/${name}`], '', { env: { VISUAL: 'echo new >' } })
      expect(String((await cluster.zk.getData(`/${name}`)).data)).toBe('new')
    }
    expect(existsSync(join(folder.path, 'MARK'))).toBe(false)
  })

  test('client config - can have a byte order mark, and a refusal names the line but no content', async () => {
    const ls = (content: string) =>
      conclave(['zk', '--client-config', write('client.json', content), 'ls', '/'])
    expect((await ls('\uFEFF{"sessionTimeoutMs":10000}\r\n')).code).toBe(0)
    const refused = await ls('{\n  "sasl": {"password": "secret"},\n}\n')
    expect(refused).toEqual(refusal('line 3 of'))
    expect(refused.stderr).not.toContain('secret')
  })

  test.each([
    [
      'the current script',
      'source <(conclave completion bash); _conclave; eval "printf \'%s\\n\' ${COMPREPLY[*]}"',
      AWKWARD_ZNODE_NAMES.filter(name => !TERMINAL_CONTROL.test(name)),
    ],
    [
      'a saved script that expands the names',
      'compgen -W "$(conclave complete -- "${COMP_WORDS[@]:1}")"',
      ['-dash', 'a=b:c@d', '100%', '%2F%00', '__proto__'],
    ],
  ])('completion - %s runs no name in bash', async (_, line, names) => {
    for (const name of AWKWARD_ZNODE_NAMES) await cluster.zk.ensurePath(`/names/${name}`)
    const script = `conclave() { "$NODE" "$PROGRAM" "$@"; }; COMP_WORDS=(conclave zk get /names/) COMP_CWORD=3; ${line}`
    const { stdout } = await runProcess(['bash', '-c', script], {
      cwd: folder.path,
      env: { CONCLAVE_CONNECT: server.connectString, NODE: process.execPath, PROGRAM: BIN },
    })
    expect(stdout.split('\n').slice(0, -1)).toEqual(names.map(name => `/names/${name}`).sort())
    expect(existsSync(join(folder.path, 'MARK'))).toBe(false)
  })
})

describe('output', () => {
  beforeAll(async () => {
    await cluster.submit(AWKWARD, [1], { jobId: 'awkward' })
    await cluster.schedules.set('awkward', { times: '0 3 1 1 *', task: AWKWARD })
    await new ServiceRegistry(cluster.zk, '/services').register({
      serviceName: 'web',
      address: '127.0.0.1',
      tags: [AWKWARD],
      zone: AWKWARD,
    })
  })

  test.each([
    [['status']],
    [['nodes']],
    [['jobs', 'list']],
    [['jobs', 'show', 'awkward']],
    [['schedules', 'list']],
    [['services', 'list']],
    [['run', 'tasks#fail', '--attempts', '1']],
    [['call', 'fail', '--input', JSON.stringify(AWKWARD)]],
    [[AWKWARD]],
    [['zk', 'get', AWKWARD]],
  ])('output - command %# shows control characters as escapes', async args => {
    const { stdout, stderr } = await conclave(args, JSON.stringify(AWKWARD))
    expect(stdout + stderr).toContain(String.raw`\x1b]0;MARK\x07`)
    expect(stdout + stderr).not.toMatch(TERMINAL_CONTROL)
    expect(stdout + stderr).not.toContain('two\nlines')
  })

  test('output - results are printable JSON with the same value', async () => {
    const { stdout } = await conclave(['run', 'tasks#echo'], JSON.stringify(AWKWARD_NAMES))
    expect(stdout).not.toMatch(TERMINAL_CONTROL)
    expect(JSON.parse(stdout)).toEqual(AWKWARD_NAMES)
  })
})
