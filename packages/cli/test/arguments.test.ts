// @module-tag ci

import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { TemporaryFolder } from '@conclave/testing'
import type { Command } from 'commander'
import { afterAll, beforeAll, expect, test, vi } from 'vitest'
import { main } from '../src/main.ts'
import { commandsBelow, fullNameOf, makeProgram } from '../src/program.ts'

// Every command must refuse every invalid argument with one line and exit code 2, before it starts or connects to anything.

let folder: TemporaryFolder

beforeAll(() => {
  folder = new TemporaryFolder()
  writeFileSync(join(folder.path, 'tasks.js'), 'export function f() {}')
  mkdirSync(join(folder.path, 'documents'))
  writeFileSync(join(folder.path, 'documents', 'letter.txt'), '')
  // A command that reads its input must not wait for it.
  process.stdin.destroy()
  // If a command wrongly accepts an argument, it must not find a server.
  vi.stubEnv('CONCLAVE_CONNECT', '127.0.0.1:1')
  vi.stubEnv('XDG_DATA_HOME', folder.path)
})

afterAll(async () => {
  vi.unstubAllEnvs()
  await folder.remove()
})

/** A valid value for each required argument. */
const VALID: Readonly<Record<string, string>> = {
  acl: 'world:anyone:r',
  data: 'x',
  event: 'e',
  file: '-',
  folder: 'documents',
  id: '1-1',
  instance: 'i',
  job: 'j',
  key: 'k',
  message: '{}',
  name: 'n',
  path: '/p',
  program: 'true',
  queue: 'q',
  schedule: 's',
  scheme: 'ip',
  server: '1',
  servers: '127.0.0.1:1',
  service: 's',
  shell: 'bash',
  task: './tasks.js#f',
  times: '* * * * *',
  url: 'documents',
  value: '{}',
  worker: 'node-1',
}

/** An invalid value for each option. */
const INVALID: Readonly<Record<string, string>> = {
  '--acl': 'everybody',
  '--add': 'zk4',
  '--add-to': 'documents',
  '--all': 'a/b',
  '--allow-checks': '10.0.0.0/33',
  '--at': '2030-02-30T09:00',
  '--attempts': '0',
  '--backoff': '0',
  '--bake': 'soon',
  '--ca-cert': 'none.pem',
  '--ca-key': 'none.pem',
  '--certificates': 'documents',
  '--check-interval': '0',
  '--client-config': 'none.json',
  '--env': 'production',
  '--only': 'web',
  '--lines': '-1',
  '--env-file': 'none.env',
  '--cluster': 'a/b',
  '--concurrency': '0',
  '--config': 'none.cfg',
  '--connect': 'zk1:port',
  '--consul': '65536',
  '--data': 'tasks.js',
  '--data-dir': 'documents',
  '--datacenter': 'a.b',
  '--days': '0',
  '--dead-letter-time': 'long',
  '--deadline': 'soon',
  '--debounce-key': '',
  '--dedup-key': '',
  '--dedup-time': 'long',
  '--delay': 'soon',
  '--delimiter': ';;',
  '--dns': 'udp',
  '--drain-timeout': 'soon',
  '--error': '',
  '--error-pattern': '',
  '--eureka': '-1',
  '--existing': 'merge',
  '--expires-at': 'soon',
  '--expires-in': '0',
  '--failure-queue': 'a/b',
  '--failure-task': '',
  '--file': 'none.json',
  '--for': 'long',
  '--freeze-timeout': '0',
  '--from': 'none.csv',
  '--health-port': '65536',
  '--hosts': 'zk1,zk2',
  '--id': 'a/\t',
  '--idle-timeout': '0',
  '--if-version': 'last',
  '--input': 'none/*.md',
  '--interval': '0',
  '--job-id': 'a/b',
  '--key': '',
  '--key-concurrency': '0',
  '--key-rate': '10',
  '--kill-after': 'soon',
  '--stop-children-after': 'soon',
  '--lease': '0',
  '--limit': '0',
  '--offset': 'x',
  '--listen': '65536',
  '--log': 'none/log',
  '--max': 'many',
  '--max-backoff': '0',
  '--max-body-size': 'large',
  '--max-counter-gap': '-1',
  '--max-dead-letters': '0',
  '--max-instances': '-1',
  '--max-line-size': '0',
  '--max-losses': '-1',
  '--max-memory': '0',
  '--max-pending': '0',
  '--connected-path': 'connected',
  '--defaults': '0.1',
  '--max-connections': '0',
  '--max-missed': '-1',
  '--max-outcomes': '0',
  '--max-size': '0',
  '--max-task-heap': '0',
  '--max-waiting': 'many',
  '--max-znodes': '0',
  '--members': 'zk1,zk2',
  '--min': 'few',
  '--name': 'a/b',
  '--needs': ' ',
  '--nodes': '0',
  '--memory': '0',
  '--peers': 'hub1,hub2',
  '--order-key': '',
  '--out': 'tasks.js',
  '--output': 'none/output',
  '--owner': '',
  '--partitions': 'none.js#partitions',
  '--path': 'services',
  '--permits': '0',
  '--port': '65536',
  '--priority': 'high',
  '--prometheus': '1.5',
  '--queue': 'a/b',
  '--rate': '10',
  '--remove': 'zk4',
  '--retention': 'long',
  '--schema': 'none.js#schema',
  '--server': 'zk1:port',
  '--session-timeout': 'soon',
  '--sha512': 'abc',
  '--since': '2020',
  '--size': '2',
  '--slots': '1.5',
  '--spread': 'long',
  '--backup-every': '0',
  '--backups': 'tasks.js',
  '--backups-kept': '0',
  '--dashboard-port': '70000',
  '--worker-timeout': '0',
  '--start-timeout': '0',
  '--store': 'https://bucket',
  '--tasks': 'none.js',
  '--threads': '0',
  '--task': '',
  '--time-zone': 'Europe/Atlantis',
  '--timeout': 'soon',
  '--tls-cert': 'none.pem',
  '--tls-key': 'none.pem',
  '--tokens': 'none.json',
  '--trial': 'long',
  '--ttl': '0',
  '--until': 'yesterday',
  '--value-store': 'tasks.js',
  '--values-folder': 'tasks.js',
  '--weight': 'heavy',
  '--zookeeper': '65536',
  '-B': '0',
  '-N': '0',
  '-b': '0',
  '-m': 'ONCE',
  '-n': '0',
  '-t': '0',
  '-v': 'new',
}

/** These options accept any text, or only the network or the program can tell whether they are right. */
const FREE: readonly string[] = [
  '--address',
  '--self',
  '--advertised-host',
  '--check',
  '--dashboard-host',
  '--restore',
  '--debounce-key-field',
  '--dedup-key-field',
  '--health-host',
  '--from-step',
  '--host',
  '--id-field',
  '--key-field',
  '--labels',
  '--local-copy',
  '--machine',
  '--order-key-field',
  '--tag',
  '--zone',
]

function argumentsOf(command: Command): readonly string[] {
  // Without its value, `config set` would read standard input.
  const required = command.registeredArguments.filter(each => each.required || each.name() === 'value')
  return required.flatMap(argument => {
    const value = VALID[argument.name()]
    expect(value, `a valid <${argument.name()}> for ${fullNameOf(command)}`).toBeDefined()
    return argument.variadic && argument.required ? ['--', value!] : [value!]
  })
}

/** Runs a command in this process. */
async function conclave(words: readonly string[]): Promise<{ code: number; stdout: string; stderr: string }> {
  const output = { stdout: '', stderr: '' }
  const spies = (['stdout', 'stderr'] as const).map(name =>
    vi.spyOn(process[name], 'write').mockImplementation((text, onWritten) => {
      output[name] += String(text)
      if (typeof onWritten === 'function') onWritten()
      return true
    }),
  )
  const home = process.cwd()
  process.chdir(folder.path)
  const before = process.stdout.rawListeners('error')
  try {
    return { code: await main(['node', 'conclave', ...words]), ...output }
  } finally {
    for (const spy of spies) spy.mockRestore()
    process.chdir(home)
    // A command listens until the end of its process.
    for (const listener of process.stdout.rawListeners('error')) {
      if (!before.includes(listener)) process.stdout.off('error', listener as () => void)
    }
  }
}

const commands = commandsBelow(makeProgram())
  .map(command => ({ name: fullNameOf(command), command }))
  // Shells call this command with incomplete arguments.
  .filter(({ name }) => name !== 'conclave complete')

const tagsOf = (name: string) => (['conclave up', 'conclave queues add'].includes(name) ? ['quick'] : [])

for (const { name, command } of commands)
  test(`arguments - '${name}' refuses every wrong one in one line`, { tags: tagsOf(name) }, async () => {
    const words = name.split(' ').slice(1)
    const valid = argumentsOf(command)
    const wrong = command.options
      .filter(option => option.required && !FREE.includes(option.long ?? ''))
      .map(option => {
        const flag = option.long ?? option.short!
        const value = option.argChoices === undefined ? INVALID[flag] : 'none'
        expect(value, `an invalid value for ${flag}`).toBeDefined()
        return [flag, value!, ...valid]
      })
    wrong.push(['--frobnicate', ...valid])
    if (valid.length > 0) wrong.push(valid.slice(0, -1))
    if (command.registeredArguments.every(argument => !argument.variadic)) {
      wrong.push([...command.registeredArguments.map(() => '/x'), '/x', '/x'])
    }
    for (const args of wrong) {
      expect({ args, ...(await conclave([...words, ...args])) }).toEqual({
        args,
        code: 2,
        stdout: '',
        stderr: expect.stringMatching(/^conclave: .*\n$/) as string,
      })
    }
  })

test('arguments - an unknown command is refused in one line', async () => {
  const stderr = expect.stringMatching(/^conclave: .*frob.*\n$/) as string
  expect(await conclave(['frob'])).toEqual({ code: 2, stdout: '', stderr })
})

test.each([['run'], ['schedules', 'set', 'nightly', '0 3 * * *']])(
  'arguments - %s refuses --max-backoff without --backoff',
  async (...words) => {
    const stderr = expect.stringContaining('add --backoff') as string
    expect(await conclave([...words, 'square', '--max-backoff=1s'])).toEqual({ code: 2, stdout: '', stderr })
  },
)

test.each([
  ['call f -i 1 -i 2', '--input'],
  ['queues send 1-1 go --input 1 --input 2', '--input'],
  ['queues add q f --from a.csv --from b.csv', '--from'],
  ['queues add q f -i 1 --order-key a --order-key b', '--order-key'],
  ['queues retry --all a --all b', '--all'],
  ['config set name --file a.json --file b.json', '--file'],
])('arguments - %s is refused, because it would drop a value', async (line, flag) => {
  const stderr = expect.stringContaining(`${flag} takes one value`) as string
  expect(await conclave(line.split(' '))).toEqual({ code: 2, stdout: '', stderr })
})

test.each([
  ['--attempts 2 --attempts 3', 'Warning: --attempts has two different values, and the last one counts.\n'],
  ['--attempts 2 --attempts 2 --rate 1/s --rate 1/s', ''],
  [
    '--at 2030-01-01T09:00 --at 2031-01-01T09:00',
    'Warning: --at has two different values, and the last one counts.\n',
  ],
  ['--needs a --needs b -i 1 -i 2', ''],
])('arguments - a repeated setting warns only if a value is dropped: %s', async (flags, warning) => {
  const { stderr } = await conclave(['queues', 'add', 'q', 'f', ...flags.split(' '), '--help'])
  expect(stderr).toBe(warning)
})

// The examples of most other commands are in the help of their parents.
const withExample = commands.filter(({ name }) => /^conclave (server )?[\w-]+$/.test(name))
for (const { name } of withExample)
  test(`help - '${name}' shows an example`, { tags: tagsOf(name) }, async () => {
    const { code, stdout } = await conclave([...name.split(' ').slice(1), '--help'])
    expect(code).toBe(0)
    expect(stdout).toMatch(new RegExp(`Examples?:\\n( {2}\\$ .*\\n)* {2}\\$ ${name} `))
  })
