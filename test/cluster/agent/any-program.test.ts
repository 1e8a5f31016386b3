import { rmSync, symlinkSync } from 'node:fs'
import { fileURLToPath } from 'node:url'
import { EmbeddedServer } from '@conclave/server'
import { eventually, freePort, killAtExit, testCertificates } from '@conclave/testing'
import { startAgent, ZooKeeper } from 'conclave'
import { expect, onTestFinished, test } from 'vitest'
import { ask, HANG, isRunning, nextExit, useScenes, web } from './scene.ts'

const open = useScenes()
const PASSING = { health: () => ({ check: () => true }) }

test(
  'any program - each copy learns the servers, the cluster, its number and a port',
  { tags: ['ci'] },
  async () => {
    const { agent, untilUp, connect, name } = await open()
    await agent(
      [
        'node',
        '-e',
        web("['CONNECT', 'CLUSTER', 'COPY'].map(name => process.env['CONCLAVE_' + name]).join()"),
      ],
      { nodes: 2 },
    )
    const answers = await Promise.all((await untilUp(2)).map(({ port }) => ask(port)))
    expect(answers).toEqual([`${connect},${name},0`, `${connect},${name},1`])
  },
)

test('any program - a module joins the cluster of its agent, and so does a worker behind a shell', async () => {
  const { connect, name, path, cluster, untilUp, agent } = await open({
    'node.mjs': "await (await import('conclave')).joinCluster({ closeOnSignal: true })",
    'worker.mjs': "await (await (await import('conclave')).connectCluster()).queue('q').work(() => 'done')",
  })
  await using _module = await startAgent({
    connect,
    cluster: name,
    nodes: 1,
    program: path('node.mjs'),
    execArgv: [],
  })
  await agent(['sh', '-c', `node ${path('worker.mjs')}; true`])
  await eventually(async () =>
    expect((await untilUp(2)).map(copy => copy.name).sort()).toEqual(
      [...(await cluster.status()).candidates].sort(),
    ),
  )
})

test('any program - a copy has the credentials of the command', async () => {
  const { conclave } = await open({
    'client.json': '{ "auth": [{ "scheme": "digest", "auth": "shop:secret" }] }',
    'app.mjs':
      "console.log(JSON.stringify(await (await (await import('conclave')).ZooKeeper.connect()).whoAmI()))",
  })
  const up = conclave('up -n 1 --client-config client.json -- node app.mjs')
  expect(await up.line(line => line)).toContain('"shop"')
})

test('sessions - all end with their copy, except those that another process may use', async () => {
  const {
    agent: start,
    cluster: { zk },
    name,
    path,
  } = await open()
  const { authority, server: certificate, client } = testCertificates()
  await using other = await EmbeddedServer.start({
    dataDir: path('other'),
    port: 0,
    secure: { onPlainPort: true, tls: { ca: authority.cert, ...certificate, clientAuth: 'require' } },
    sasl: { users: { bob: 'secret' } },
    requiredSchemes: ['sasl'],
  })
  const credentials = {
    sasl: { username: 'bob', password: 'secret' },
    tls: { ca: authority.cert, ...client },
  }
  await using secured = await ZooKeeper.connect(other.connectString, credentials)
  const fixture = fileURLToPath(new URL('./sessions-fixture.mjs', import.meta.url))
  const agent = await start(['sh', '-c', 'node "$0"; true', fixture], {
    env: { SECURED: JSON.stringify({ connect: other.connectString, ...credentials }) },
    healing: { maxLaunchesPerMinute: 1 },
  })
  const owners = async () =>
    (await Promise.all([zk, secured].map(each => each.getChildren(`/${name}`))))
      .flatMap(({ children }) => children)
      .sort()
  await eventually(async () => expect(await owners()).toHaveLength(7))
  const pidOf = async (owner: string) => Number(String((await zk.getData(`/${name}/${owner}`)).data))
  const escaped = await pidOf('escaped')
  killAtExit(escaped)
  onTestFinished(() => void process.kill(escaped, 'SIGKILL'))
  process.kill(await pidOf('main'), 'SIGKILL')
  // The detached session would be the first to expire.
  await eventually(async () => expect(await owners()).toEqual(['detached', 'escaped']))
  await agent.close()
  expect(await owners()).toEqual(['detached', 'escaped'])
})

/** Writes four pids: a child, a child without variables, a daemon, and the shell. */
const FAMILY = `cd "$(dirname "$0")"
sleep 600 & echo $! >> pids
env -i sleep 600 & echo $! >> pids
(setsid sleep 600 & echo $! >> pids)
echo $$ >> pids; wait`

test('processes - all of a killed copy end before its successor starts', { tags: ['ci'] }, async () => {
  const { agent: start, lines, path } = await open({ 'family.sh': FAMILY })
  const agent = await start(['sh', path('family.sh')])
  const pids = await eventually(() => lines('pids').length === 4 && lines('pids').map(Number))
  const survivors = new Promise(resolve => agent.on('decision', () => resolve(pids.filter(isRunning))))
  process.kill(pids[3]!, 'SIGKILL')
  expect(await survivors).toEqual([])
})

test.each([
  ['SIGKILL', ''],
  ['SIGKILL', "trap '' TERM"],
  ['SIGINT', "trap '' TERM"],
] as const)('processes - none outlives an agent that gets %s (%s)', async (signal, trap) => {
  const { conclave, lines } = await open({ 'family.sh': `${trap}\n${FAMILY}` })
  const up = conclave('up -n 1 --drain-timeout 100ms -- sh family.sh')
  await eventually(() => lines('pids').length === 4)
  up.signal(signal)
  await eventually(() => !lines('pids').map(Number).some(isRunning))
})

test.each([[['npm', 'start']], [['sh', '-c', 'node app.cjs; true']]])(
  'stop - the program behind %j gets one SIGTERM, and time to finish',
  async wrapper => {
    const { conclave, untilUp } = await open({
      'package.json': '{ "scripts": { "start": "node app.cjs" } }',
      'app.cjs': `${web('')} process.once('SIGTERM', () => setTimeout(() => (console.log('finished'), process.exit()), 300))`,
    })
    const up = conclave(['up', '-n', '1', '--check', 'tcp://127.0.0.1:$PORT', '--', ...wrapper])
    await untilUp(1)
    await up.terminate()
    expect(up.stdout).toContain('finished')
  },
)

test('stop - the readers of a pipeline outlive its writer', async () => {
  const { conclave, untilUp } = await open({
    'app.cjs': `${web('')} process.once('SIGTERM', () => setTimeout(() => process.stdout.write('finished\\n', () => process.exit()), 1500))`,
  })
  const up = conclave([
    'up',
    '-n',
    '1',
    '--name',
    'a',
    '--check',
    'tcp://127.0.0.1:$PORT',
    '--',
    'sh',
    '-c',
    'node app.cjs | cat | sort',
  ])
  await untilUp(1)
  await up.terminate()
  expect(up.stdout).toBe('a.0 | finished\n')
})

test.each([
  ['-- no-such-program', 127, "cannot start 'no-such-program'"],
  ['-- true', 1, 'the last time, it ended with exit code 0'],
  ['--slots 2 -- true', 2, '--slots is for nodes'],
  ['--check http://127.0.0.1:/health -- true', 2, 'single quotes'],
  ['--name a/b -- true', 2, "'a/b' cannot be the name of a program"],
  ['--listen 65536 -- true', 2, 'a port from 1 to 65535'],
  ['--listen 3000', 2, '--listen needs a program'],
  ['--connected-path /connected -- true', 2, 'needs --listen'],
  ['--trust-proxy -- true', 2, 'need --listen'],
  ['tasks.js', 2, 'put -- before a program'],
])('refusal - up %s', async (words, code, text) => {
  const up = (await open()).conclave(`up -n 1 ${words}`)
  expect([(await up.ended).code, up.stderr]).toEqual([code, expect.stringContaining(text)])
})

test('healing - goes on after an outage of what a task module needs, and the probes report the outage', async () => {
  const { conclave, untilUp, path, write } = await open({
    'tasks.mjs': "(await import('node:fs')).statSync('database'); export function f() {}",
    database: '',
  })
  const port = await freePort()
  const up = conclave(`up -n 1 --slots 1 --tasks tasks.mjs --health-port ${port} --start-timeout 6s`)
  const untilProbes = (text: string) =>
    eventually(
      async () => expect([await ask(port, 'livez'), await ask(port, 'readyz')]).toEqual([text, text]),
      { everyMs: 100 },
    )
  await untilProbes('ok\n')
  const [first] = await untilUp(1)
  rmSync(path('database'))
  process.kill(first!.pid!, 'SIGKILL')
  await untilProbes('not ok\n')
  write('database', '')
  await untilProbes('ok\n')
  expect(up.stderr).toMatch(/The node with pid \d+ has failed: .*ENOENT/)
})

test.each(['-- node app.cjs', '--slots 1 --tasks tasks.mjs'])(
  'healing - up %s follows a link that a deployment removes and replaces',
  async words => {
    const release = (name: string) => ({
      [`${name}/app.cjs`]: web(`'${name}'`),
      [`${name}/tasks.mjs`]: `export const version = () => '${name}'`,
    })
    const { conclave, untilUp, path, cluster } = await open({ ...release('one'), ...release('two') })
    symlinkSync('one', path('current'))
    const up = conclave(`up -n 1 ${words}`, { cwd: 'current' })
    await eventually(() => up.stderr.includes('The dashboard'))
    const old = await untilUp(1)
    for (const name of ['current', 'one']) rmSync(path(name), { recursive: true })
    process.kill(old[0]!.pid!, 'SIGKILL')
    await eventually(() => expect(up.stderr).toMatch(/working folder .* does not exist/))
    symlinkSync('two', path('current'))
    const [copy] = await untilUp(1, old)
    expect(await (copy!.isNode ? cluster.call('version') : ask(copy!.port))).toBe('two')
  },
)

test('healing - a copy that hangs before it listens is replaced', async () => {
  const { agent: start, untilUp, path, write } = await open({ 'app.cjs': web('') })
  const agent = await start(['node', path('app.cjs')], { healing: { startTimeoutMs: 3_500 } })
  const old = await untilUp(1)
  write('app.cjs', HANG)
  process.kill(old[0]!.pid!, 'SIGKILL')
  await nextExit(agent)
  expect((await nextExit(agent)).problem).toContain('has not listened on its port')
  write('app.cjs', web(''))
  await untilUp(1, old)
})

test('healing - a copy is up when its check passes, and is replaced when it fails', async () => {
  const { conclave, untilUp, path } = await open()
  const check = ['--check', 'test -f well-$CONCLAVE_COPY', '--check-interval', '50ms']
  const up = conclave(['up', '-n', '2', ...check, '--', 'sh', '-c', 'touch well-$CONCLAVE_COPY; sleep 600'])
  const [first, second] = await untilUp(2)
  rmSync(path('well-1'))
  expect((await untilUp(2, [second!]))[0]).toEqual(first)
  await eventually(() => expect(up.stderr).toContain('a check fails: test ended with exit code 1'))
})

test('healing - a stopped program and a blocked event loop count as frozen', async () => {
  const { agent, conclave, untilUp } = await open({
    'app.mjs':
      "await (await import('conclave/client')).ZooKeeper.connect(); Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0)",
  })
  const exit = nextExit(await agent(['sleep', '600'], { ...PASSING, healing: { maxSilenceMs: 2_000 } }))
  process.kill((await untilUp(1))[0]!.pid!, 'SIGSTOP')
  const up = conclave('up -n 1 --freeze-timeout 2s -- node app.mjs')
  expect(await exit).toMatchObject({ signal: 'SIGKILL', frozenForMs: 2_000 })
  await eventually(() => expect(up.stderr).toContain('because it froze'))
})

test('healing - one of the first copies hangs while the others listen, and is replaced', async () => {
  const { agent, path } = await open()
  const app = `try { require('fs').mkdirSync(${JSON.stringify(path('first'))}); ${HANG} } catch { ${web('')} }`
  const started = await agent(['node', '-e', app], { nodes: 3, healing: { startTimeoutMs: 6_000 } })
  await eventually(() => Promise.all(started.nodes().map(({ port }) => ask(port))), { everyMs: 100 })
})

test('healing - a program with an absolute path returns without its working folder', async () => {
  const { conclave, untilUp, path } = await open({ 'app.cjs': web('process.cwd()'), 'gone/file': '' })
  const up = conclave(['up', '-n', '1', '--', 'node', path('app.cjs')], { cwd: 'gone' })
  await eventually(() => up.stderr.includes('The dashboard'))
  const old = await untilUp(1)
  rmSync(path('gone'), { recursive: true })
  process.kill(old[0]!.pid!, 'SIGKILL')
  expect(await ask((await untilUp(1, old))[0]!.port)).toContain('conclave-missing-folder')
})
