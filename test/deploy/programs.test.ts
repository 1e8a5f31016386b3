import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { eventually, freePort, TestProcess } from '@conclave/testing'
import { expect, test } from 'vitest'
import { readText, root } from '../architecture/repository.ts'
import { ask, web } from '../cluster/agent/scene.ts'
import { fileOf, openHome, WEB } from '../conclave/ecosystem/support.ts'
import { conclave, disposable } from '../hub/support/command.ts'
import { hubScene } from '../hub/support/scene.ts'
import { BIN } from '../support/conclave.ts'
import { blockOf } from './support/guides.ts'

const WORKER = join(root, 'test/hub/support/two-connections.mjs')
const withBin = (script: string) =>
  script.replace(/^(\/usr\/bin\/env )?conclave /m, `exec '${process.execPath}' '${BIN}' `)

test("programs - the table of commands for pm2's users works on a hub", async () => {
  await using scene = await hubScene()
  const port = await freePort()
  const { ok } = openHome({
    'shop/web.js': WEB,
    'shop/ecosystem.config.js': fileOf(
      { script: 'web.js', instances: 2, env: { PORT: port, VERSION: 'hello' } },
      { name: 'worker', script: WORKER, wait_ready: false },
    ),
  })
  await ok('up ecosystem.config.js --detach', 'shop', { CONCLAVE_CONNECT: scene.url })
  const operator = { CONCLAVE_CONNECT: await scene.hub.addSecret({ name: 'ops', scope: 'operate' }) }
  const commands = readText('docs/guides/pm2.md').match(/(?<=`conclave )[^`]+/g)!
  expect(commands.pop()).toBe('down')
  for (const command of commands)
    expect((await ok(command, 'shop', operator)).stderr).not.toContain('Warning')
  const cluster = await scene.connect()
  const expected = [
    { ready: 4, failures: 0 },
    { restarts: 0, queues: expect.arrayContaining(['q']) },
  ]
  await eventually(async () => expect((await cluster.status()).programs).toMatchObject(expected), {
    everyMs: 200,
  })
  expect(await ask(port)).toBe('hello')
  expect((await conclave('scale --name web --min 0 --max 4'.split(' '), operator)).stderr).toContain(
    'shrink to 1',
  )
  await ok('down', 'shop', operator)
})

test.each([
  ['the key conclave', 'up ecosystem.config.js --detach', undefined],
  ['the form without a file', blockOf('pm2', '--trust-proxy').trim().replace('conclave ', ''), 'https'],
])('programs - %s of the guide serves', async (_, words, protocol) => {
  const port = await freePort()
  const filled = (text: string) => text.replace('0.0.0.0:3000', `127.0.0.1:${port}`)
  // On the guide's address, the port would not trust the headers by itself.
  const file = filled(blockOf('pm2', 'conclave: {')).replace('check:', 'trustProxy: false, check:')
  const { ok } = openHome({ 'shop/web.js': WEB, 'shop/ecosystem.config.js': file })
  await ok(filled(words))
  const response = await fetch(`http://127.0.0.1:${port}/headers`, {
    headers: { 'x-forwarded-proto': 'https' },
  })
  expect(await response.json()).toMatchObject({ 'x-forwarded-proto': protocol ?? 'http' })
})

test("programs - the unit's command serves and heals, also during an outage of the hub", async () => {
  await using scene = await hubScene()
  const port = await freePort()
  writeFileSync(join(scene.folder, 'web.js'), web("'hello'"))
  const [, command] = /^ExecStart=(.*)/m.exec(readText('deploy/programs/conclave-program@.service'))!
  const env = { CONCLAVE_CONNECT: scene.url, UP_ARGUMENTS: `-n 3 --listen ${port} -- node web.js` }
  await using unit = disposable(
    new TestProcess('sh', ['-ec', withBin(command!.replace('%i', 'web'))], { cwd: scene.folder, env }),
  )
  const pids = () => unit.stderr.match(/(?<=is up \(pid )\d+/g) ?? []
  await eventually(() => pids().length === 3 && unit.stderr.includes('The dashboard'))
  await scene.hub.close()
  for (const pid of pids()) process.kill(Number(pid), 'SIGKILL')
  await eventually(() => pids().length === 6)
  expect(await ask(port)).toBe('hello')
  await scene.start()
})
