import { readFileSync } from 'node:fs'
import { isStillRunning } from '@conclave/core'
import { eventually, freePort } from '@conclave/testing'
import { expect, test } from 'vitest'
import { ask } from '../../cluster/agent/scene.ts'
import { sendSteadily } from '../../cluster/agent/steady-requests.ts'
import { hubScene } from '../../hub/support/scene.ts'
import { BIN } from '../../support/conclave.ts'
import { fileOf, openHome, underLoad, WEB, WORKER } from './support.ts'

const FILE = 'shop/ecosystem.config.js'
const UP = 'up ecosystem.config.js --detach'
const APPLY = 'restart ecosystem.config.js --trial 0'
const SOURCES = { 'shop/package.json': '{}', 'shop/web.js': WEB, 'shop/worker.js': WORKER }

const web = (PORT: number, VERSION: string, more = {}) => ({
  script: 'web.js',
  instances: 1,
  env: { PORT, VERSION },
  ...more,
})
const worker = (name: string, more = {}) => ({ name, script: 'worker.js', ...more })
/** The app takes its version, and if it is set its port, from the environment. */
const fromShell = (...apps: object[]): string =>
  fileOf(...apps)
    .replace('"VERSION":"shell"', '"VERSION":process.env.API_KEY')
    .replace(/"PORT":/, '"PORT":process.env.PORT||')

function programsOf({ ok }: ReturnType<typeof openHome>, variables = {}) {
  return async (): Promise<Record<string, string>> => {
    const programs = JSON.parse((await ok('top programs --json', 'shop', variables)).stdout)
    return Object.fromEntries(
      programs.map(each => [each.name, each.isStopped ? 'stopped' : `${each.ready}/${each.desired}`]),
    )
  }
}

test('apply - adds, scales, restarts and prunes, while the port stays open', { tags: ['ci'] }, async () => {
  const port = await freePort()
  const home = openHome({ ...SOURCES, [FILE]: fileOf(web(port, 'one'), worker('old'), worker('paused')) })
  const { ok, run, write, entries } = home
  const programs = programsOf(home)
  await ok(UP)
  await ok('stop paused')
  const failed = await underLoad(port, async () => {
    const edited = [web(port, 'two', { instances: 2, kill_timeout: 900 }), worker('paused'), worker('mail')]
    for (const [text, cause] of [
      ['module.exports = oops', 'oops is not defined'],
      [fileOf(...edited, { script: 'gone.js' }), 'gone.js does not exist'],
      [fileOf(...edited, worker('odd', { conclave: { port: '7000-7000' }, instances: 2 })), 'app odd'],
    ] as const) {
      write({ [FILE]: text })
      expect(await run(APPLY)).toMatchObject({ code: 2, stderr: expect.stringContaining(cause) })
    }
    expect([await ask(port), await programs()]).toEqual([
      'one',
      { web: '1/1', old: '1/1', paused: 'stopped' },
    ])

    write({ [FILE]: fileOf(...edited) })
    const { stderr } = await ok(`${APPLY} --bake 100ms`)
    expect(stderr).toMatch(/mail is a new app, so it starts without a bake[^]*The release is committed/)
    expect(stderr).toContain(
      "old has left the file, and keeps running; 'conclave restart ecosystem.config.js --prune' ends it",
    )
    expect(stderr).not.toMatch(/needs|reboot|closes/)
    expect([await ask(port), await programs()]).toEqual([
      'two',
      { web: '2/2', old: '1/1', paused: 'stopped', mail: '1/1' },
    ])
    expect((await ok('logs mail')).stdout).toContain('mail.0 | working')

    await ok('scale --name web 1')
    await ok('scale --name old 1')
    const pruned = await ok(`restart ${home.path(FILE)} --trial 0 --prune`, '')
    expect(pruned.stderr).toContain("takes precedence over web's instances: 2")
    expect(pruned.stderr).toContain('old keeps its scaling target, which is a problem once no host runs it')
    await ok('scale --name old --reset')
    expect(await programs()).toEqual({ web: '1/1', paused: 'stopped', mail: '1/1' })
  })
  expect(readFileSync(home.agentFiles('.log')[0]!, 'utf8')).not.toContain('MaxListenersExceededWarning')
  expect([failed, entries()[0].programs]).toEqual([[], ['web', 'paused', 'mail']])
})

test("apply - calls of a changed check's path are no traffic", async () => {
  const port = await freePort()
  const checking = (path: string) =>
    fileOf(web(port, path, { conclave: { check: `http://127.0.0.1:$PORT/${path}` } }))
  const { ok, write } = openHome({ ...SOURCES, [FILE]: checking('health') })
  await ok(UP)
  write({ [FILE]: checking('ready') })
  const probes = sendSteadily(port, ['health', 'ready'])
  const { stderr } = await ok(`${APPLY} --bake 1s`)
  await probes.stop()
  expect(stderr).toContain('The release is committed: the new replicas have had no request and no task')
})

test('apply - a failure restores the settings, and a changed port gets a new agent', async () => {
  const [port, next] = [await freePort(), await freePort()]
  const home = openHome({
    ...SOURCES,
    'shop/bad.js': 'throw new Error("no database")',
    [FILE]: fileOf(web(port, 'one', { instances: 2 }), worker('mail')),
  })
  const { ok, run, write } = home
  await ok(UP)
  write({
    [FILE]: fileOf(web(port, 'two', { conclave: { check: 'false', startTimeout: '2s' } }), worker('mail')),
  })
  expect(await run(APPLY)).toMatchObject({
    code: 1,
    stderr: expect.stringMatching(/Not restarted: mail[^]*a check fails/),
  })
  await eventually(async () => expect(await programsOf(home)()).toEqual({ web: '2/2', mail: '1/1' }), {
    everyMs: 500,
  })

  write({ [FILE]: fileOf(web(next, 'two', { name: 'web', script: 'bad.js' })) })
  expect(await run(APPLY)).toMatchObject({
    code: 1,
    stderr: expect.stringMatching(/no database[^]*previous settings apply again/),
  })
  expect(await ask(port)).toBe('one')

  write({ [FILE]: fileOf(web(next, 'two')) })
  expect(await run(`${APPLY} --bake 1m`)).toMatchObject({
    code: 2,
    stderr: expect.stringContaining('--bake cannot judge web'),
  })
  expect((await ok(APPLY)).stderr).toContain(`its replicas stop first, which closes port ${port}`)
  expect(await ask(next)).toBe('two')
  await expect(ask(port)).rejects.toThrow('fetch failed')

  write({ [FILE]: fileOf(web(next, 'three', { name: 'site' })) })
  await ok(`${APPLY} --prune`)
  expect([await ask(next), await programsOf(home)()]).toEqual(['three', { site: '1/1' }])
})

test("apply - the caller's variables reach the file, and no message or znode", { tags: ['ci'] }, async () => {
  const port = await freePort()
  const { ok, run, write, agentFiles } = openHome({
    ...SOURCES,
    'shop/web.js': `if (process.env.UNREAD || process.env.VERSION === 'secret-bad') process.exit(3); ${WEB}`,
    // The first app passes with the bad secret, because it does not read it.
    [FILE]: fromShell(worker('mail'), web(port, 'shell')),
  })
  await ok(`${UP} --env production`, 'shop', { API_KEY: 'secret-1' })
  const named = await ok('restart --name web --trial 0', 'shop', { API_KEY: 'secret-2' })
  expect(named.stderr).toContain("ignores your shell's variables, which would change VERSION of web")
  expect(await ask(port)).toBe('secret-1')

  const applied = await ok(`${APPLY} --env production`, 'shop', { API_KEY: 'secret-2', UNREAD: 'yes' })
  expect(applied.stderr).toContain(
    'a reboot or a new agent forgets the variables of your shell, which set VERSION of web',
  )
  expect(await ask(port)).toBe('secret-2')

  const rejected = await run(APPLY, 'shop', { API_KEY: 'secret-bad' })
  expect(rejected.code).toBe(1)
  for (const words of ['restart --name web --trial 0', 'restart all --trial 0']) {
    expect((await ok(words)).stderr).not.toContain('ignores')
    expect(await ask(port)).toBe('secret-2')
  }
  expect(await run(`${APPLY} --env staging`)).toMatchObject({
    code: 2,
    stderr: expect.stringContaining('runs with --env production'),
  })
  write({ [FILE]: 'throw new Error(process.env.API_KEY)' })
  const thrown = await run('restart --name web')
  const texts = [named, applied, rejected, thrown].map(({ stderr }) => stderr)
  const files = [...agentFiles('.agent'), ...agentFiles('.log')].map(file => readFileSync(file, 'utf8'))
  expect([...texts, ...files, (await ok('status --json')).stdout].join('\n')).not.toContain('secret-')
})

test('apply - a variable that the shell repeats does not hide a later edit of its file', async () => {
  const port = await freePort()
  const { ok, write } = openHome({
    ...SOURCES,
    'shop/.env': 'API_KEY=one',
    [FILE]: fromShell(web(port, 'shell')),
  })
  await ok(`${UP} --env-file .env`)
  expect((await ok(APPLY, 'shop', { API_KEY: 'one' })).stderr).not.toContain('reboot')
  write({ 'shop/.env': 'API_KEY=two' })
  await ok(APPLY)
  expect(await ask(port)).toBe('two')
})

/** `/deploy` runs a command, as a webhook does, and answers with its pid. The version `stuck` never becomes ready. */
const HOOKED = `require('http').createServer((request, response) => {
  if (request.url !== '/deploy') return response.end(process.env.VERSION)
  const words = require('fs').readFileSync('command', 'utf8').split(' ')
  const hook = require('child_process').spawn(process.execPath, [${JSON.stringify(BIN)}, ...words], { env: { ...process.env, API_KEY: 'hook' } })
  response.end(process.pid + ' ' + hook.pid)
}).listen(process.env.PORT, '127.0.0.1', () => { console.log('runs', process.env.VERSION); if (process.env.VERSION !== 'stuck') process.send('ready') })`

test.each([
  ['restart --name web --trial 0', {}, 'two'],
  [APPLY, {}, 'hook'],
  [APPLY, { instances: 1, exec_mode: 'fork' }, 'hook'],
])('apply - a hook inside the app finishes %s with %j', async (command, more, version) => {
  const port = await freePort()
  const apps = (VERSION: string) => fromShell(web(port, VERSION, { instances: 2, ...more }), worker('mail'))
  const { ok, write } = openHome({
    ...SOURCES,
    'shop/web.js': HOOKED,
    'shop/command': command,
    [FILE]: apps('one'),
  })
  await ok(UP)
  write({ [FILE]: apps(command === APPLY ? 'shell' : 'two') })
  await ask(port, 'deploy')
  const restarted = command === APPLY ? 2 : 1
  await eventually(
    async () => {
      const { stdout } = await ok('status')
      expect(stdout).not.toMatch(/has (replaced|rolled back)/)
      return expect(stdout.match(/release shop \(restart/g)).toHaveLength(restarted)
    },
    { everyMs: 1_000 },
  )
  expect([await ask(port), await ask(port)]).toEqual([version, version])
})

test.each([
  ['its replica crashes', 0],
  ['it is killed', 1],
])('apply - the restart of a hook rolls back if %s', async (_, victim) => {
  const port = await freePort()
  const apps = (VERSION: string) => fileOf(web(port, VERSION, { conclave: { startTimeout: '10m' } }))
  const { ok, write, agentFiles } = openHome({
    ...SOURCES,
    'shop/web.js': HOOKED,
    'shop/command': APPLY,
    [FILE]: apps('one'),
  })
  const log = (): string => readFileSync(agentFiles('.log')[0]!, 'utf8')
  await ok(UP)
  write({ [FILE]: apps('stuck') })
  const pid = Number((await ask(port, 'deploy')).split(' ')[victim])
  await eventually(() => log().includes('runs stuck'))
  process.kill(pid, 'SIGKILL')
  await eventually(() => !isStillRunning({ pid }) && log().includes('its caller has stopped it'))
  await eventually(async () => expect(await ask(port)).toBe('one'))
})

test(
  'apply - one command reaches all hosts, and each uses its own file and variables',
  { tags: ['ci'] },
  async () => {
    await using scene = await hubScene()
    const operator = { CONCLAVE_CONNECT: await scene.hub.addSecret({ name: 'ops', scope: 'operate' }) }
    const ports = [await freePort(), await freePort()]
    const homes = ports.map(port =>
      openHome({ ...SOURCES, [FILE]: fromShell(web(port, 'shell'), worker('old')) }),
    )
    const [a, b] = homes as [(typeof homes)[0], (typeof homes)[0]]
    const programs = programsOf(a, operator)
    const versions = () => Promise.all(ports.map(port => ask(port)))
    await Promise.all(homes.map(home => home.ok(UP, 'shop', { CONCLAVE_CONNECT: scene.url, API_KEY: 'own' })))
    for (const [index, home] of homes.entries())
      home.write({ [FILE]: fromShell(web(ports[index]!, 'shell', { instances: 2 }), worker('mail')) })

    await a.ok(APPLY, 'shop', { ...operator, API_KEY: 'first' })
    expect([await versions(), await programs()]).toEqual([
      ['first', 'own'],
      { web: '3/3', old: '2/2', mail: '1/1' },
    ])
    const all = await a.ok(`${APPLY} --all-hosts --prune`, 'shop', { ...operator, API_KEY: 'second' })
    expect(all.stderr).not.toContain('stay as they are')
    await eventually(async () => expect(await programs()).toEqual({ web: '4/4', mail: '2/2' }), {
      everyMs: 500,
    })
    expect(await versions()).toEqual(['second', 'own'])

    b.write({ [FILE]: fileOf(web(ports[1]!, 'edited'), worker('mail'), worker('late')) })
    await openHome().ok('restart all --trial 0', '', operator)
    expect([await versions(), await programs()]).toEqual([
      ['second', 'edited'],
      { web: '3/3', mail: '2/2', late: '1/1' },
    ])
    expect((await a.ok(`${APPLY} --all-hosts`, 'shop', operator)).stderr).toMatch(
      /stay as they are, because this host's file lacks them: late on [^,;]+;/,
    )
  },
)

test('apply - says what to do without an agent', async () => {
  expect(await openHome({ [FILE]: '' }).run(APPLY)).toMatchObject({
    code: 1,
    stderr: expect.stringContaining("start it with 'conclave up ecosystem.config.js --detach'"),
  })
})
