import { once } from 'node:events'
import { readFileSync, statSync } from 'node:fs'
import { connect, createServer } from 'node:net'
import { connectSealed, isStillRunning } from '@conclave/core'
import { eventually, freePort, TestProcess } from '@conclave/testing'
import { expect, test } from 'vitest'
import { ask, web } from '../../cluster/agent/scene.ts'
import { hubScene } from '../../hub/support/scene.ts'
import { BIN } from '../../support/conclave.ts'
import { fileOf, openHome, WEB, WORKER } from './support.ts'

const UP = 'up ecosystem.config.js --detach'
const MB = 2 ** 20

async function shop(variables = {}) {
  const port = await freePort()
  const apps = (VERSION: string, more = {}) =>
    fileOf({ script: 'web.js', instances: 2, env: { PORT: port, VERSION }, ...more }, { script: 'worker.js' })
  const filesIn = (folder: string, version = 'one') => ({
    [`${folder}/package.json`]: '{}',
    [`${folder}/web.js`]: WEB,
    [`${folder}/worker.js`]: WORKER,
    [`${folder}/ecosystem.config.js`]: apps(version),
  })
  return { port, apps, filesIn, ...openHome(filesIn('shop'), variables) }
}

test('operate - the daily commands, and edits of the file', { tags: ['ci'] }, async () => {
  const { port, apps, ok, run, start, write, entries, agentFiles } = await shop()
  expect((await ok(UP)).stderr).toMatch(/web is at http:\/\/127\.0\.0\.1:\d+; to let other machines connect/)
  expect(await ask(port)).toBe('one')
  const forwarded = { 'x-forwarded-proto': 'https', 'x-forwarded-for': '192.0.2.1' }
  expect(
    await (await fetch(`http://127.0.0.1:${port}/headers`, { headers: forwarded })).json(),
  ).toMatchObject({
    'x-forwarded-proto': 'https',
    'x-forwarded-for': expect.stringMatching(/^192\.0\.2\.1/),
  })
  expect((await ok('logs --name web')).stdout.split('\n').sort()).toEqual([
    '',
    'web.0 | listening',
    'web.1 | listening',
  ])
  expect(await run(UP)).toMatchObject({
    code: 1,
    stderr: expect.stringContaining('web already runs on this host'),
  })

  const follower = start('logs web --follow')
  await eventually(() => follower.stdout.includes('listening'))
  await ok('scale --name web 3')
  await ok('stop --name web')
  await expect(ask(port)).rejects.toThrow('fetch failed')
  const { stdout: status } = await ok('status')
  expect(status).toMatch(/program {2}web {2}stopped {2}0 restarts {2}target 3\nprogram {2}worker {2}1 of 1/)
  expect(status).toMatch(/^agents {3}1, running \d programs$[^]* 1 replica of worker$/m)
  await eventually(() => follower.stdout.includes('web.1 | interrupted'))
  expect((await ok('start web')).stderr).toContain('web has 3 ready replicas')

  write({ 'shop/ecosystem.config.js': apps('two', { instances: 4 }) })
  expect((await ok('restart --name web --trial 0')).stderr).toContain(
    "the changed instances of web needs 'conclave restart ecosystem.config.js'",
  )
  for (const [files, cause] of [
    [
      { 'shop/ecosystem.config.js': 'module.exports = {\n  apps: [oops],\n}' },
      /ecosystem\.config\.js cannot be loaded \(line 2\): oops is not defined/,
    ],
    [{ 'shop/ecosystem.config.js': fileOf({ script: 'worker.js' }) }, /no longer has the app web/],
    [
      {
        'shop/ecosystem.config.js': apps('three', { script: 'bad.js', name: 'web' }),
        'shop/bad.js': 'throw new Error("no database")',
      },
      /web\.0 \| Error: no database[^]*exit code 1/,
    ],
  ] as const) {
    write(files)
    expect(await run('restart --name web')).toMatchObject({ code: 1, stderr: expect.stringMatching(cause) })
    expect(await ask(port)).toBe('two')
  }
  expect((await ok('logs --name web')).stdout).toContain('Error: no database')

  const [{ process: agent }] = entries()
  expect([...agentFiles('.agent'), ...agentFiles('.log')].map(file => statSync(file).mode & 0o777)).toEqual([
    0o600, 0o600,
  ])
  expect((await run('down --name web')).stderr).toContain("stop one app with 'conclave stop --name web'")
  await ok('down')
  expect([isStillRunning(agent), entries(), (await follower.ended).code]).toEqual([false, [], 0])
  expect((await ok('down')).stderr).toContain('Nothing to end')
})

test('operate - a crash loop, a missing script and a taken port leave the other apps alone, and heal', async () => {
  const [port, taken] = [await freePort(), await freePort()]
  const stranger = createServer().listen(taken, '127.0.0.1')
  const { ok, run, write } = openHome({
    'shop/web.js': WEB,
    'shop/crash.js':
      'process.send("ready"); setTimeout(() => { console.error("no database"); process.exit(3) }, 200)',
    'shop/ecosystem.config.js': fileOf(
      { script: 'web.js', env: { PORT: port, VERSION: 'one' } },
      { script: 'crash.js' },
      { script: 'unbuilt.js' },
      { script: 'web.js', name: 'late', instances: 1, env: { PORT: taken, VERSION: 'late' } },
    ),
  })
  const { code, stderr } = await run(UP)
  expect(code).toBe(1)
  for (const text of [
    'crash.0 | no database',
    'crash has not started',
    'unbuilt.js does not exist',
    'the port is in use',
    'runs in the background',
  ])
    expect(stderr).toContain(text)
  expect(await ask(port)).toBe('one')
  expect(stderr).not.toContain('web.0 |')
  expect((await ok('status')).stdout).toMatch(/program {2}late .*\n.*the port is in use/)
  await ok('stop crash')
  expect(await run('start crash')).toMatchObject({
    code: 1,
    stderr: expect.stringMatching(/no database[^]*crash has not started/),
  })
  await ok('stop crash')
  expect(JSON.parse((await ok('top programs --json')).stdout)[0]).toEqual(
    expect.not.objectContaining({ problem: expect.anything() }),
  )
  write({ 'shop/crash.js': WORKER, 'shop/unbuilt.js': WORKER })
  stranger.close()
  await ok('start crash')
  await eventually(async () => expect((await ok('status')).stdout.match(/1 of 1 ready/g)).toHaveLength(4), {
    everyMs: 1_000,
  })
  await eventually(async () => !(await ok('status')).stdout.includes('in use'), { everyMs: 1_000 })
  expect(await ask(taken)).toBe('late')
})

test.each([UP, 'up --detach --name crash -n 1 -- node crash.js', 'up --detach -n 1 -- node crash.js'])(
  'operate - if nothing starts, %s shows the output and leaves no agent',
  async words => {
    const { run, entries } = openHome({
      'shop/crash.js': 'console.error("no database"); process.exit(3)',
      'shop/ecosystem.config.js': fileOf({ script: 'crash.js' }),
    })
    const { code, stderr } = await run(words)
    expect([code, entries()]).toEqual([1, []])
    expect(stderr).toContain('no database')
    expect(stderr).toContain('exit code 3')
  },
)

test('operate - commands follow a current link, keep its data, and a reboot avoids a rejected release', async () => {
  const { port, filesIn, write, link, ok, run } = await shop()
  write({
    ...filesIn('releases/v1'),
    ...filesIn('releases/v2', 'two'),
    ...filesIn('releases/v3', 'three'),
    'releases/v3/web.js': 'process.exit(3)',
  })
  link('current', 'releases/v1')
  await ok(UP, 'current')
  link('current', 'releases/v2')
  expect((await run(UP, 'current')).stderr).toContain('web already runs on this host')
  expect((await ok('restart --name web --trial 0', 'current')).stderr).toContain(
    'Using the agent of web, worker in',
  )
  await ok('stop worker', '')
  expect((await ok('status', '')).stdout).toMatch(/web {2}2 of 2 ready.*release v2/)
  // Another project may have its own program of this name.
  expect((await run('stop web', 'shop')).stderr).toContain('no embedded server runs')
  expect((await run('logs web', 'shop')).stderr).toContain('this host has the agents of web, worker in')
  expect((await ok('down', '')).stderr).toContain('Nothing to end')
  link('current', 'releases/v3')
  expect((await run('restart --name web', 'current')).code).toBe(1)
  await ok('down', 'current')
  const { stderr } = await ok(UP, 'current')
  expect(stderr).toContain('worker is stopped')
  expect(stderr).toMatch(/runs the last good release, v2, .* v3 was rejected/)
  expect(await ask(port)).toBe('two')
})

test('operate - lists ambiguous agents, and forgets one that was killed', async () => {
  const project = (folder: string) => ({
    [`${folder}/package.json`]: '{}',
    [`${folder}/worker.js`]: WORKER,
    [`${folder}/ecosystem.config.js`]: fileOf({ script: 'worker.js' }),
  })
  const { ok, run, entries, path } = openHome({ ...project('a'), ...project('b') })
  const both = await Promise.all([run(UP, 'a'), run(UP, 'a')])
  expect(both.map(({ code }) => code).toSorted((a, b) => a! - b!)).toEqual([0, 1])
  await ok(UP, 'b')
  for (const words of ['logs worker', 'stop worker', 'status'])
    expect(await run(words, '')).toMatchObject({
      code: 2,
      stderr: expect.stringMatching(/several agents match.*\/a \(pid.*\/b \(pid/),
    })
  const [killed] = entries()
  process.kill(killed.process.pid, 'SIGKILL')
  await eventually(() => !isStillRunning(killed.process))
  expect((await ok('logs worker', '')).stderr).toContain(path('b'))
  expect(entries()).toHaveLength(1)
})

test('operate - the agent outlasts its terminal, bounds its log, and answers only with its key', async () => {
  const { path, env, entries, agentFiles, ok } = openHome({
    'shop/flood.js': `process.send('ready'); const line = 'x'.repeat(999) + '\\n'
      process.on('SIGUSR2', () => { for (let i = 0; i < 35_000; i++) process.stdout.write(line); console.log('flooded') })
      console.log('pid', process.pid); setInterval(() => {}, 1000)`,
    'shop/ecosystem.config.js': fileOf({ script: 'flood.js' }),
  })
  // `script` gives the shell a terminal, and its death hangs that terminal up.
  const terminal = new TestProcess(
    'script',
    ['-qec', `'${process.execPath}' '${BIN}' ${UP}; sleep 600`, '/dev/null'],
    { cwd: path('shop'), env },
  )
  await eventually(() => terminal.stdout.includes('runs in the background'))
  await terminal.kill()
  process.kill(Number(/pid (\d+)/.exec((await ok('logs')).stdout)![1]), 'SIGUSR2')
  await eventually(async () => expect((await ok('logs -n 1')).stdout).toBe('flood.0 | flooded\n'), {
    everyMs: 500,
  })
  const [log] = agentFiles('.log')
  expect(statSync(log!).size).toBeLessThan(11 * MB)
  expect(statSync(`${log}.old`)).toMatchObject({
    mode: 0o100600,
    size: expect.toSatisfy(size => size > 10 * MB && size < 11 * MB),
  })
  expect(readFileSync(log!, 'utf8')).toMatch(/^flood\.0 \| x[^\0]*flooded\n$/)

  const [port] = entries()[0].control.split(':')
  const heard: unknown[] = []
  const [plain, guessed] = [
    connect(port, '127.0.0.1').on('data', data => heard.push(data)),
    connectSealed(`${port}:${'0'.repeat(64)}`, message => heard.push(message))!,
  ]
  plain.write('{"type":"down"}\n')
  guessed.send({ type: 'down' })
  await Promise.all([once(plain, 'close'), once(guessed.socket, 'close')])
  expect([heard, (await ok('status')).stdout]).toEqual([
    [],
    expect.stringContaining('1 of 1 ready  0 restarts'),
  ])
})

test('operate - plain up warns of a second agent and of its PORT, and needs no writable home', async () => {
  const { start, ok, run, path } = openHome({ 'shop/web.js': web("''"), file: '' })
  const words = `up --name bot -n 1 -d ${path('data/conclave/server')} -- node web.js`
  const first = start(words, 'shop', { PORT: '3000' })
  await eventually(() => first.stderr.includes('The dashboard'))
  const [second, homeless] = [
    start(words),
    start(words.replace('bot', 'other'), 'shop', { XDG_DATA_HOME: path('file') }),
  ]
  await eventually(() => [second, homeless].every(({ stderr }) => stderr.includes('The dashboard')))
  expect(first.stderr).toContain('replaces PORT=3000; add --listen 3000')
  expect(second.stderr).toContain('Warning: bot already runs on this host')
  expect(homeless.stderr.match(/^Warning: [^,:]*/gm).sort()).toEqual([
    'Warning: the agent cannot remember its release',
    'Warning: the agent cannot save its plan for an offline start',
  ])
  expect(
    (await run(words.replace('up', 'up --detach'), 'shop', { XDG_DATA_HOME: path('file') })).stderr,
  ).toContain('cannot write the log')
  await ok('down')
  expect([(await first.ended).code, (await second.ended).code]).toEqual([0, 0])
})

test('operate - a detached agent rereads its --env-file, and a shell script gets SIGINT', async () => {
  const port = await freePort()
  const { ok, write } = openHome({
    'shop/web.js': WEB,
    'shop/.env': 'VERSION=one',
    'shop/message.js': `${WORKER}; process.on('message', text => { console.log(text); process.exit() })`,
    'shop/ecosystem.config.js': fileOf(
      {
        name: 'web',
        script: 'true && node web.js; exit',
        wait_ready: false,
        kill_timeout: 600_000,
        env: { PORT: port },
      },
      { script: 'message.js', shutdown_with_message: true },
    ),
  })
  await ok(`${UP} --env-file .env`)
  write({ 'shop/.env': 'VERSION=two' })
  await ok('restart --name web --trial 0')
  await ok('stop message')
  expect([await ask(port), (await ok('logs')).stdout]).toEqual([
    'two',
    expect.stringMatching(/web\.0 \| interrupted[^]*message\.0 \| shutdown/),
  ])
})

test('operate - down ends only the agents of its own folder, and other commands take their cluster', async () => {
  const bot = (folder: string, name: string) => ({
    [`${folder}/bot.js`]: WORKER,
    [`${folder}/ecosystem.config.js`]: fileOf({ name, script: 'bot.js' }),
  })
  const { ok, entries } = openHome({
    ...bot('home', 'outer'),
    ...bot('home/inner', 'inner'),
    'home/other/file': '',
  })
  await Promise.all([ok(`${UP} --cluster shop`, 'home'), ok(UP, 'home/inner')])
  for (const folder of ['home/inner', 'home/inner', 'home/other']) await ok('down', folder)
  expect(entries().map(({ programs }) => programs)).toEqual([['outer']])
  expect((await ok('status', 'home')).stdout).toContain('program  outer')
})

test('operate - --detach gives up on a hub that does not answer, and the agent keeps waiting', async () => {
  const url = `conclave://app:secret@127.0.0.1:${await freePort()}?key=${'A'.repeat(43)}`
  const { run, entries } = openHome({
    'shop/worker.js': WORKER,
    'shop/ecosystem.config.js': fileOf({ script: 'worker.js', conclave: { startTimeout: '1ms' } }),
  })
  const { code, stderr } = await run(UP, 'shop', { CONCLAVE_CONNECT: url })
  expect([code, stderr, entries().length]).toEqual([
    1,
    expect.stringContaining('the servers have not answered'),
    1,
  ])
})

test('operate - watch restarts an app for its own paths', async () => {
  const port = await freePort()
  const { ok, write } = openHome({
    'shop/web.js': web("require('./src/answer.js')"),
    'shop/src/answer.js': 'module.exports = "one"',
    'shop/ecosystem.config.js': fileOf({
      script: 'web.js',
      wait_ready: false,
      instances: 1,
      watch: ['src/**/*.js'],
      env: { PORT: port },
    }),
  })
  await ok(UP)
  expect(await ask(port)).toBe('one')
  write({ 'shop/src/answer.js': 'module.exports = "two"' })
  await eventually(async () => (await ask(port)) === 'two', { everyMs: 200 })
})

test(
  'operate - stop and start reach all hosts through a hub, and need an operator',
  { tags: ['ci'] },
  async () => {
    await using scene = await hubScene()
    const operator = { CONCLAVE_CONNECT: await scene.hub.addSecret({ name: 'ops', scope: 'operate' }) }
    const files = {
      'shop/worker.js': WORKER,
      'shop/ecosystem.config.js': fileOf({ script: 'worker.js', env: { CONCLAVE_CONNECT: scene.url } }),
    }
    const [a, b] = [openHome(files), openHome(files)]
    await Promise.all([a.ok(UP), b.ok(UP)])
    expect(JSON.stringify(a.entries())).not.toContain(new URL(scene.url).password)
    expect((await a.run('stop worker')).stderr).toContain('set CONCLAVE_CONNECT to its URL')
    expect((await a.run('stop worker', 'shop', { CONCLAVE_CONNECT: scene.url })).stderr).toContain('operate')
    expect((await a.run('status --cluster worker', 'shop', operator)).stderr).toContain('use --name')
    for (const variables of [operator, { CONCLAVE_CONNECT: scene.url }])
      expect(await a.run('up --cluster web -- sleep 600', 'shop', variables)).toMatchObject({
        code: 1,
        stderr: expect.stringContaining('use --name'),
      })
    expect((await a.run('restart', 'shop', operator)).stderr).toContain('name the program to restart')
    expect((await a.run('stop wroker', 'shop', operator)).stderr).toContain('the named programs are: worker')
    const pids = await Promise.all(
      [a, b].map(async home => Number(/working (\d+)/.exec((await home.ok('logs')).stdout)![1])),
    )
    await a.ok('stop worker', 'shop', operator)
    expect(pids.map(pid => isStillRunning({ pid }))).toEqual([false, false])
    expect((await a.ok('restart --name worker', 'shop', operator)).stderr).toContain('worker is stopped')
    await a.ok('doctor', 'shop', operator)
    expect((await b.ok('start worker', 'shop', operator)).stderr).toContain('worker has 2 ready replicas')
    expect((await a.run('restart worker', 'shop', operator)).stderr).toContain(
      "write 'conclave restart --name worker'",
    )
    await Promise.all([a.ok('down'), b.ok('down --name worker', '', operator)])
  },
)

test.each([
  ['list', "'conclave status' lists the programs"],
  ['reload web', 'conclave restart --name web'],
  ['scale 0', 'conclave stop --name NAME'],
  ['scale --name web 0', 'conclave stop --name web'],
  ['scale web +2', 'conclave scale --name web +2'],
  ['start ecosystem.config.js', 'conclave up --detach ecosystem.config.js'],
  ['start ecosystem.config.js --env production', 'conclave up --detach ecosystem.config.js --env production'],
  ['restart --name web --update-env', 'always rereads'],
  ['up ecosystem.js', 'must end in .config.js'],
  ['start app.js', '-- node app.js'],
  ['restart --name web --prune', 'need an ecosystem file'],
  ['up ecosystem.config.js -n 2', 'set instances for an app'],
  ['up ecosystem.config.js --listen 3000', 'set conclave.listen for an app'],
  ['up --env production -- node app.js', 'need an ecosystem file'],
  ['up missing.json --detach', 'missing.json (ENOENT)'],
])('operate - %s gets a useful answer', async (words, answer) => {
  expect(await openHome().run(words, '')).toMatchObject({ code: 2, stderr: expect.stringContaining(answer) })
})
