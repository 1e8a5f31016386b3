import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { isStillRunning } from '@conclave/core'
import { eventually, freePort } from '@conclave/testing'
import { expect, test } from 'vitest'
import { FileSession } from '../../../packages/host/dist/daemon/control/file-session.js'
import { builtRelease, PREVIOUS_RELEASE } from '../../../scripts/releases.mjs'
import { ask } from '../../cluster/agent/scene.ts'
import { hubScene } from '../../hub/support/scene.ts'
import { BIN } from '../../support/conclave.ts'
import { fileOf, openHome, WEB, WORKER } from './support.ts'

const FILE = 'shop/ecosystem.config.js'
const UP = 'up ecosystem.config.js --detach'
const APPLY = 'restart ecosystem.config.js --trial 0'
const PRUNE = `${APPLY} --prune`
const BAD = 'throw new Error("no database")'
const SOURCES = {
  'shop/package.json': '{}',
  'shop/web.js': WEB,
  'shop/worker.js': WORKER,
  'shop/bad.js': BAD,
}

/** An app that listens on its port itself, and answers with its name. */
const own = (name: string, PORT: number, script = 'web.js') => ({
  name,
  script,
  env: { PORT, VERSION: name },
})
/** The same app behind a stable port. */
const stable = (name: string, PORT: number, script?: string) => ({ ...own(name, PORT, script), instances: 1 })
const mail = (script = 'worker.js') => ({ name: 'mail', script })
const failure = (pattern: RegExp) => ({ code: 1, stderr: expect.stringMatching(pattern) })

async function openShop(...apps: object[]) {
  const home = openHome({ ...SOURCES, [FILE]: fileOf(...apps) })
  await home.ok(UP)
  return {
    ...home,
    edit: (...edited: object[]) => home.write({ [FILE]: fileOf(...edited) }),
    programs: () => home.entries()[0].programs.toSorted(),
    log: () => readFileSync(home.agentFiles('.log')[0]!, 'utf8'),
  }
}

test('failed apply - a renamed app with broken code gives its port back', { tags: ['ci'] }, async () => {
  const port = await freePort()
  const { ok, run, edit, programs } = await openShop(stable('web', port))
  edit(stable('site', port, 'bad.js'))
  const failed = await run(PRUNE)
  expect([await ask(port), programs()]).toEqual(['web', ['web']])
  expect(failed).toMatchObject(failure(/no database[^]*apply again, and web runs 1[^]*site has not started/))
  expect(failed.stderr).not.toContain('has ended')

  edit(stable('site', port))
  expect(await run(APPLY)).toMatchObject(failure(/site has not started/))
  expect([await ask(port), programs()]).toEqual(['web', ['web']])
  expect((await ok(PRUNE)).stderr).toContain('web has left the file, and has ended')
  expect([await ask(port), programs()]).toEqual(['site', ['site']])
})

test('failed apply - a renamed app returns in its last good release', async () => {
  const port = await freePort()
  const { ok, run, link } = openHome({
    'v1/package.json': '{}',
    'v1/web.js': WEB,
    'v1/ecosystem.config.js': fileOf(stable('web', port)),
    'v2/package.json': '{}',
    'v2/web.js': BAD,
    'v2/ecosystem.config.js': fileOf(stable('site', port)),
  })
  link('shop', 'v1')
  await ok(UP)
  link('shop', 'v2')
  const failed = await run(PRUNE)
  expect(await ask(port)).toBe('web')
  expect(failed).toMatchObject(failure(/apply again, and web runs 1 replica/))
})

test.each([
  ['restart', own],
  ['new agent', stable],
])('failed apply - a removed app returns if the %s that takes its port fails', async (_, kind) => {
  const [first, second] = [await freePort(), await freePort()]
  const { ok, run, edit, programs } = await openShop(kind('old', first), kind('api', second))
  edit(kind('api', first, 'bad.js'))
  const failed = await run(PRUNE)
  expect(await ask(first)).toBe('old')
  expect(failed).toMatchObject(failure(/apply again, and old runs 1 replica/))
  await eventually(async () => expect(await ask(second)).toBe('api'))

  edit(kind('api', first))
  await ok(PRUNE)
  expect([await ask(first), programs()]).toEqual(['api', ['api']])
})

test('failed apply - a removed app returns after a rejected replica has left its port', async () => {
  const [first, second] = [await freePort(), await freePort()]
  const { run, edit, write } = await openShop(own('old', first), own('api', second))
  write({
    'shop/deaf.js': `require('http').createServer().listen(process.env.PORT, '127.0.0.1'); process.on('SIGINT', () => {})`,
  })
  edit({
    ...own('api', first, 'deaf.js'),
    kill_timeout: 6_000,
    conclave: { check: 'false', startTimeout: '2s' },
  })
  expect(await run(PRUNE)).toMatchObject(failure(/apply again, and old runs 1 replica/))
  expect(await ask(first)).toBe('old')
})

test("failed apply - another app's failure undoes a rename, unless the old app cannot start", async () => {
  const port = await freePort()
  const { run, edit, write, programs } = await openShop(stable('web', port), mail())
  write({ 'shop/site.js': WEB })
  edit(stable('site', port, 'site.js'), mail('bad.js'))
  expect(await run(PRUNE)).toMatchObject(failure(/apply again, and web runs 1 replica/))
  expect([await ask(port), programs()]).toEqual(['web', ['mail', 'web']])

  write({ 'shop/web.js': BAD })
  expect(await run(PRUNE)).toMatchObject(failure(/site runs 1 replica[^]*web has not started/))
  expect([await ask(port), programs()]).toEqual(['site', ['mail', 'site']])
})

test.each([
  ['stable', stable],
  ['own', own],
])('failed apply - two apps swap their %s ports, or keep them', async (_, kind) => {
  const ports = [await freePort(), await freePort()] as const
  const answers = () => Promise.all(ports.map(port => ask(port)))
  const { ok, run, edit } = await openShop(kind('a', ports[0]), kind('b', ports[1]))
  edit(kind('a', ports[1]), kind('b', ports[0], 'bad.js'))
  expect((await run(APPLY)).code).toBe(1)
  await eventually(async () => expect(await answers()).toEqual(['a', 'b']))
  edit(kind('a', ports[1]), kind('b', ports[0]))
  await ok(APPLY)
  expect(await answers()).toEqual(['b', 'a'])
})

test.each(['a', 'b'])('failed apply - a swap of own ports can bake while %s is stopped', async stopped => {
  const ports = [await freePort(), await freePort()] as const
  const { ok, edit } = await openShop(own('a', ports[0]), own('b', ports[1]))
  await ok(`stop --name ${stopped}`)
  edit(own('a', ports[1]), own('b', ports[0]))
  expect((await ok(`${APPLY} --bake 1s`)).stderr).not.toContain('new agent')
  await ok(`start --name ${stopped}`)
  await eventually(async () => expect(await Promise.all(ports.map(port => ask(port)))).toEqual(['b', 'a']))
})

test('failed apply - the old apps return if the caller vanishes after the start', async () => {
  const ports = [await freePort(), await freePort(), await freePort()] as const
  const shop = await openShop(stable('web', ports[0]), own('old', ports[1]), own('api', ports[2]))
  shop.edit(stable('site', ports[0]), own('api', ports[1]))
  {
    using session = await FileSession.open(shop.entries()[0], new AbortController().signal)
    await session.call('plan', { variables: {}, prunes: true, environment: undefined })
    expect(await session.call('start')).toMatchObject({ failures: [] })
    expect(await ask(ports[0])).toBe('site')
  }
  await eventually(async () =>
    expect(await Promise.all(ports.map(port => ask(port)))).toEqual(['web', 'old', 'api']),
  )
  await shop.ok(PRUNE)
  expect([await ask(ports[0]), await ask(ports[1]), shop.programs()]).toEqual([
    'site',
    'api',
    ['api', 'site'],
  ])
})

test('failed apply - a rename holds if it ends the hook that has called it', async () => {
  const port = await freePort()
  const { ok, write, agentFiles } = openHome({
    ...SOURCES,
    'shop/hook.js': `require('http').createServer((request, response) => {
      require('child_process').spawn(process.execPath, ${JSON.stringify([BIN, ...PRUNE.split(' ')])})
      response.end()
    }).listen(process.env.PORT, '127.0.0.1', () => process.send('ready'))`,
    [FILE]: fileOf(stable('web', port, 'hook.js')),
  })
  await ok(UP)
  write({ [FILE]: fileOf(stable('site', port)) })
  await ask(port)
  await eventually(() => readFileSync(agentFiles('.log')[0]!, 'utf8').includes('web has left the file'))
  await eventually(async () => expect(await ask(port)).toBe('site'))
})

test('failed apply - a shutdown in the middle fails the command, and leaves no replica', async () => {
  const port = await freePort()
  const { ok, run, edit, write, log } = await openShop(stable('web', port))
  write({ 'shop/stuck.js': `console.log('stuck', process.pid); setInterval(() => {}, 1000)` })
  edit({ ...stable('site', port, 'stuck.js'), conclave: { startTimeout: '10m' } })
  const applying = run(PRUNE)
  const pid = Number(await eventually(() => /stuck (\d+)/.exec(log())?.[1]))
  await ok('down')
  expect([(await applying).code, isStillRunning({ pid })]).toEqual([1, false])
  await expect(ask(port)).rejects.toThrow('fetch failed')
})

test('failed apply - Ctrl-C during a restart gives the port back, and the command says where to look', async () => {
  const port = await freePort()
  const { start, edit, write, log, programs } = await openShop(stable('web', port), mail())
  write({ 'shop/stuck.js': `console.log('stuck'); setInterval(() => {}, 1000)` })
  edit(stable('site', port), { ...mail('stuck.js'), wait_ready: true, listen_timeout: 600_000 })
  const applying = start(PRUNE)
  await eventually(() => log().includes('stuck'))
  applying.signal('SIGINT')
  await applying.ended
  expect(applying.stderr).toContain("'conclave status' shows which apps run")
  await eventually(async () => expect([await ask(port), programs()]).toEqual(['web', ['mail', 'web']]))
})

test('failed apply - another host gets its renamed app back', async () => {
  await using scene = await hubScene()
  const operator = { CONCLAVE_CONNECT: await scene.hub.addSecret({ name: 'ops', scope: 'operate' }) }
  const port = await freePort()
  const here = openHome({ ...SOURCES, [FILE]: fileOf(mail()) })
  const there = openHome({ ...SOURCES, [FILE]: fileOf(mail(), stable('web', port)) })
  await Promise.all([here, there].map(home => home.ok(UP, 'shop', { CONCLAVE_CONNECT: scene.url })))
  const apply = (...apps: object[]) => {
    there.write({ [FILE]: fileOf(...apps) })
    return here.run(`${PRUNE} --all-hosts`, 'shop', operator)
  }
  const failed = await apply(mail(), stable('site', port, 'bad.js'))
  expect(await ask(port)).toBe('web')
  expect(failed).toMatchObject(failure(/site has not started[^]*apply again, and web runs 1 replica/))

  expect((await apply(mail('bad.js'), stable('site', port))).code).toBe(1)
  await eventually(async () => expect(await ask(port)).toBe('web'))

  expect((await apply(mail(), stable('site', port))).code).toBe(0)
  expect([await ask(port), there.entries()[0].programs]).toEqual(['site', ['mail', 'site']])
})

const previousBin = async () =>
  join(await builtRelease(PREVIOUS_RELEASE), 'packages/conclave/bin/conclave.js')

test(
  'failed apply - the agent rolls back for a command of the previous release',
  { tags: ['previous-release'] },
  async () => {
    const [port, bin] = [await freePort(), await previousBin()]
    const { run, edit, programs } = await openShop(stable('web', port), mail())
    edit(stable('site', port), mail('bad.js'))
    expect((await run(PRUNE, 'shop', {}, bin)).code).toBe(1)
    await eventually(async () => expect(await ask(port)).toBe('web'))
    edit(stable('site', port), mail())
    expect((await run(PRUNE, 'shop', {}, bin)).code).toBe(0)
    expect([await ask(port), programs()]).toEqual(['site', ['mail', 'site']])
  },
)

test(
  'failed apply - the command works with an agent of the previous release',
  { tags: ['previous-release'] },
  async () => {
    const port = await freePort()
    const { ok, run, write } = openHome({ ...SOURCES, [FILE]: fileOf(stable('web', port), mail()) })
    expect((await run(UP, 'shop', {}, await previousBin())).code).toBe(0)
    write({ [FILE]: fileOf(stable('web', port), mail('bad.js')) })
    const failed = await run(PRUNE)
    expect(failed).toMatchObject(failure(/no database/))
    expect(failed.stderr).not.toContain('not a function')
    write({ [FILE]: fileOf(stable('site', port), mail()) })
    await ok(PRUNE)
    expect(await ask(port)).toBe('site')
  },
)
