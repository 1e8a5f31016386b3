import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { ZooKeeper } from '@conclave/client'
import {
  EmbeddedServerProcess,
  eventually,
  FaultProxy,
  TemporaryFolder,
  TestProcess,
} from '@conclave/testing'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { BIN, startConclave } from '../support/conclave.ts'

let server: EmbeddedServerProcess
let folder: TemporaryFolder

beforeAll(async () => {
  folder = new TemporaryFolder()
  server = await EmbeddedServerProcess.start({ tickTimeMs: 500 })
  // Ignores SIGTERM. Reports if the last holder still runs. A dead orphan can remain a zombie for seconds.
  writeFileSync(
    join(folder.path, 'holder.sh'),
    `trap '' TERM
last=$(cat "$1" 2>/dev/null) && ! grep -qs zombie "/proc/$last/status" &&
  kill -0 "$last" 2>/dev/null && echo "overlaps with $last"
echo $$ > "$1"
echo "started $CONCLAVE_FENCING_TOKEN $$ $PPID"
while :; do sleep 0.05; done`,
  )
})

afterAll(async () => {
  await server.close()
  await folder.remove()
})

function conclave(connect: string, ...args: readonly string[]): TestProcess {
  return startConclave(args, {
    cwd: folder.path,
    env: environment(connect),
  })
}

function environment(connect: string): Readonly<Record<string, string>> {
  return { CONCLAVE_CONNECT: connect, CONCLAVE_SESSION_TIMEOUT: '2s' }
}

/** Escapes a text for single quotes in a shell. */
function quoted(text: string): string {
  return text.replaceAll("'", `'\\''`)
}

function isAlive(pid: number): boolean {
  try {
    return process.kill(pid, 0)
  } catch {
    return false
  }
}

interface Started {
  readonly token: number
  readonly pid: number
  readonly parent: number
}

/** A terminal can print control characters before the text. */
function started(line: string): Started | undefined {
  const [, token, pid, parent] = /started (\d+) (\d+) (\d+)/.exec(line) ?? []
  return token === undefined ? undefined : { token: Number(token), pid: Number(pid), parent: Number(parent) }
}

const FAULTS: Readonly<Record<string, (holder: TestProcess, proxy: FaultProxy, parent: number) => void>> = {
  'is killed': holder => holder.signal('SIGKILL'),
  'is killed with every other process of Node.js': (holder, _, parent) => {
    process.kill(parent, 'SIGKILL')
    holder.signal('SIGKILL')
  },
  'is stopped': holder => holder.signal('SIGSTOP'),
  'is cut off': (_, proxy) => proxy.hold('toServer', 'toClient'),
}

describe('programs under a lease', () => {
  test.concurrent.each(Object.entries(FAULTS))(
    'elect - when it %s, its program ends before that of another machine starts',
    async (name, fault) => {
      await using proxy = await FaultProxy.start(server.endpoint)
      const path = `/${name.replaceAll(' ', '-')}`
      const args = ['elect', path, '--', 'sh', 'holder.sh', join(folder.path, path)]
      const holder = conclave(proxy.connectString, ...args)
      const first = await holder.line(started)
      const next = conclave(server.connectString, ...args)
      fault(holder, proxy, first.parent)
      const second = await next.line(started)
      expect(second.token).toBeGreaterThan(first.token)
      expect(next.stdout).not.toContain('overlaps')
      expect(readFileSync(join(folder.path, path), 'utf8')).toBe(`${second.pid}\n`)
      holder.signal('SIGCONT')
      await Promise.all([holder.kill(), next.kill()])
    },
  )

  test.concurrent('lock - the program ends if its guard is killed in the first moment', async () => {
    const script = 'echo started 1 $$ $PPID; kill -s KILL $PPID; exec sleep 100'
    const command = conclave(server.connectString, 'lock', '/early', '--', 'sh', '-c', script)
    const { pid } = await command.line(started)
    await eventually(() => !isAlive(pid), { what: 'the end of the program' })
    expect(await command.ended).toEqual({ code: 125, signal: null })
  })

  test.concurrent('lock - the program gets variables whose names no shell accepts', async () => {
    const args = ['lock', '/variables', '--', 'printenv', 'node.name']
    const env = { ...environment(server.connectString), 'node.name': 'first' }
    const command = startConclave(args, { env })
    await command.ended
    expect(command.stdout).toBe('first\n')
  })

  test.concurrent(
    'elect - in a terminal, the program can ask there, and ends if the command is killed',
    async () => {
      const script = `read name </dev/tty; echo "hello $name"; exec sh holder.sh terminal`
      const command = `echo "command $$"; exec "$node" "$program" elect /terminal -- sh -c '${script}'`
      // `script` runs the command in a terminal of its own, and types its input there.
      const terminal = new TestProcess(
        'sh',
        ['-c', `echo you | script -qefc '${quoted(command)}' /dev/null`],
        {
          cwd: folder.path,
          env: { ...environment(server.connectString), node: process.execPath, program: BIN },
        },
      )
      // `script` passes several lines on at once.
      const holder = await terminal.line(started)
      const pid = /command (\d+)/.exec(terminal.stdout)![1]
      expect(terminal.stdout).toContain('hello you')
      process.kill(Number(pid), 'SIGKILL')
      await eventually(() => !isAlive(holder.pid))
      await terminal.ended
    },
  )

  test.concurrent(
    'elect - the exit code, the arguments and the streams are those of the program',
    { tags: ['quick'] },
    async () => {
      const script = 'echo "$# $1 $2"; echo error >&2; exit 7'
      const command = conclave(
        server.connectString,
        'elect',
        '/a',
        '--',
        'sh',
        '-c',
        script,
        'sh',
        'a  b',
        '--help',
      )
      expect(await command.ended).toEqual({ code: 7, signal: null })
      expect(command.stdout).toBe('2 a  b --help\n')
      expect(command.stderr).toContain('error\n')
    },
  )

  test.concurrent('lock - a second program waits for the first, but not longer than --timeout', async () => {
    const args = ['lock', '/deploy', '--', 'sh', '-c']
    const first = conclave(
      server.connectString,
      ...args,
      'echo started 1 $$ $PPID; until [ -e done ]; do sleep 0.05; done',
    )
    await first.line(started)
    const impatient = conclave(
      server.connectString,
      'lock',
      '--timeout',
      '100ms',
      '/deploy',
      '--',
      'echo',
      'no',
    )
    const second = conclave(server.connectString, ...args, 'cat done')
    expect(await impatient.ended).toEqual({ code: 124, signal: null })
    expect(impatient.stdout).toBe('')
    await eventually(() => second.stderr.includes(' sh holds /deploy'), {
      what: 'the second program in line',
    })
    const locks = conclave(server.connectString, 'locks', '/deploy')
    await locks.ended
    expect(locks.stdout).toMatch(
      /^\/deploy\n {2}held by \S+ sh, which asked for it \d+ s ago\n {2}awaited by \S+ sh, for \d+ s\n$/,
    )
    writeFileSync(join(folder.path, 'done'), 'first')
    expect(await second.ended).toEqual({ code: 0, signal: null })
    expect(second.stdout).toContain('first')
  })

  test.concurrent('lock - the time to connect is a part of --timeout', async () => {
    await using proxy = await FaultProxy.start(server.endpoint)
    proxy.hold('toServer', 'toClient')
    const command = conclave(proxy.connectString, 'lock', '--timeout', '100ms', '/away', '--', 'echo', 'no')
    expect(await command.ended).toEqual({ code: 124, signal: null })
    expect(command.stderr).toBe('conclave: connecting to the servers took longer than 100 ms\n')
  })

  test.concurrent('locks - finds a deadlock of nested commands', async () => {
    const nested = (outer: string, inner: string): TestProcess => {
      const lock = `"${process.execPath}" "${BIN}" lock`
      const script = `echo held; until [ -e both ]; do sleep 0.05; done; ${lock} ${inner} -- true 2>&1`
      return conclave(server.connectString, 'lock', outer, '--', 'sh', '-c', script)
    }
    const commands = [nested('/nested/a', '/nested/b'), nested('/nested/b', '/nested/a')]
    await Promise.all(commands.map(command => command.line(line => line === 'held' || undefined)))
    writeFileSync(join(folder.path, 'both'), '')
    const waits = commands.map(command =>
      command.line(line => (line.startsWith('Waiting') ? line : undefined)),
    )
    for (const line of await Promise.all(waits)) {
      expect(line).toMatch(/ sh holds \/nested\/.\. A dead process keeps its place .*, usually within 2 s\.$/)
    }
    const locks = conclave(server.connectString, 'locks', '/nested')
    await locks.ended
    expect(locks.stdout).toMatch(/^Deadlock: (\S+ sh) waits for (\S+), which (\S+ sh) holds, \3 waits for /m)
    await Promise.all(commands.map(command => command.terminate()))
  })

  test.concurrent.each([
    ['not beside one with --shared', '--shared', [], 124],
    ['beside another with --permits=2', '--permits=2', ['--permits=2'], 0],
  ])('lock - a program runs %s', async (title, option, options, code) => {
    const path = `/${title.replaceAll(' ', '-')}`
    const first = conclave(server.connectString, 'lock', option, path, '--', 'sh', 'holder.sh', 'beside')
    await first.line(started)
    const second = conclave(server.connectString, 'lock', ...options, '--timeout=0', path, '--', 'true')
    expect((await second.ended).code).toBe(code)
    await first.kill()
  })

  test.concurrent(
    'lock - a signal reaches the program and its children, whose exit code counts',
    async () => {
      const script = `trap 'wait; echo stopped; exit 3' TERM; (trap 'echo child; exit' TERM; echo started 1 $$ $PPID; while :; do sleep 0.05; done) & wait`
      const command = conclave(server.connectString, 'lock', '/signals', '--', 'sh', '-c', script)
      await command.line(started)
      command.signal('SIGTERM')
      expect(await command.ended).toEqual({ code: 3, signal: null })
      expect(command.stdout).toMatch(/child\nstopped\n$/)
    },
  )

  test.concurrent('lock - the program ends with the lease, and so does the command', async () => {
    await using proxy = await FaultProxy.start(server.endpoint)
    const command = conclave(proxy.connectString, 'lock', '/lost', '--', 'sh', 'holder.sh', 'lost')
    await command.line(started)
    proxy.hold('toServer', 'toClient')
    expect(await command.ended).toEqual({ code: 125, signal: null })
    expect(command.stderr).toBe('conclave: the program was ended: no server has answered in time\n')
  })

  test.concurrent.each([
    ['lock', []],
    ['lock', ['--shared']],
    ['lock', ['--permits=2']],
    ['elect', []],
    ['schedule', ['* * * * * *']],
  ])('%s %j - the program ends when somebody deletes its znode', async (name, options) => {
    const path = `/deleted-${name}${options.join().replace(/\W/g, '')}`
    const script = 'echo "znode $CONCLAVE_LEASE_PATH"; echo started 1 $$ $PPID; exec sleep 1000'
    const command = conclave(server.connectString, name, ...options, path, '--', 'sh', '-c', script)
    const { pid } = await command.line(started)
    await using outsider = await ZooKeeper.connect(server.connectString)
    await outsider.delete(/^znode (.*)$/m.exec(command.stdout)![1]!)
    await eventually(() => !isAlive(pid), { what: 'the end of the program' })
    await eventually(() => command.stderr.includes('somebody else has deleted its znode'), {
      what: 'the reason',
    })
    await command.terminate()
  })

  test.concurrent('lock - the guard ends the program when the wall clock has passed the lease', async () => {
    // Only the guard sees the jump, as if the command had not run since a suspension of the machine.
    const [preload, woken] = [join(folder.path, 'suspension.cjs'), join(folder.path, 'woken')]
    writeFileSync(
      preload,
      `const { now } = Date
const isWoken = () => require('node:fs').existsSync(${JSON.stringify(woken)})
if (process.send) Date.now = () => now() + (isWoken() ? 3_600_000 : 0)`,
    )
    const args = ['lock', '/suspended', '--', 'sh', '-c', 'echo started 1 $$ $PPID; exec sleep 1000']
    const env = { ...environment(server.connectString), NODE_OPTIONS: `--require ${preload}` }
    const command = startConclave(args, { env })
    const { pid } = await command.line(started)
    writeFileSync(woken, '')
    await eventually(() => !isAlive(pid), { what: 'the end of the program' })
    expect(await command.ended).toEqual({ code: 125, signal: null })
  })

  test.concurrent('schedule - each time runs on one machine, until SIGTERM', async () => {
    const script = 'echo "$CONCLAVE_SCHEDULED_TIME" >> times; [ $(wc -l < times) -lt 3 ] || echo enough'
    const args = ['schedule', '* * * * * *', '/ticks', '--', 'sh', '-c', script]
    const machines = [conclave(server.connectString, ...args), conclave(server.connectString, ...args)]
    await Promise.any(machines.map(machine => machine.line(line => line === 'enough' || undefined)))
    const ends = await Promise.all(machines.map(machine => machine.terminate()))
    expect(ends).toEqual(machines.map(() => ({ code: 0, signal: null })))
    const times = readFileSync(join(folder.path, 'times'), 'utf8').trim().split('\n')
    expect(times).toEqual([...new Set(times)].sort())
  })
})
