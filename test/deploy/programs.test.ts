import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { eventually, freePort, TestProcess } from '@conclave/testing'
import { expect, test } from 'vitest'
import { readText } from '../architecture/repository.ts'
import { ask, web } from '../cluster/agent/scene.ts'
import { conclave, disposable } from '../hub/support/command.ts'
import { hubScene } from '../hub/support/scene.ts'
import { BIN } from '../support/conclave.ts'
import { blockOf } from './support/guides.ts'

const WORKER = fileURLToPath(new URL('../hub/support/two-connections.mjs', import.meta.url))

async function application({ folder, url }: { folder: string; url: string }) {
  const port = await freePort()
  writeFileSync(join(folder, 'web.js'), `${web("'hello'")} console.log('ready')`)
  const start = (script: string) => {
    const filled = script
      .replace(/^(\/usr\/bin\/env )?conclave /m, `exec '${process.execPath}' '${BIN}' `)
      .replace('0.0.0.0:3000', `127.0.0.1:${port}`)
      .replace('worker.js', WORKER)
      .replace('URL_OF_THE_HUB', url)
    return disposable(
      new TestProcess('sh', ['-aec', filled], { cwd: folder, env: { CONCLAVE_CONNECT: url } }),
    )
  }
  return { port, start }
}

test("programs - the commands of the guide for pm2's users work on a hub", async () => {
  await using scene = await hubScene()
  const { port, start } = await application(scene)
  const [first, second] = blockOf('pm2', '--name worker').split('\n')
  await using server = start(first!)
  await using _worker = start(second!)
  const cluster = await scene.connect()
  const expectPrograms = (expected: object[]) =>
    eventually(async () => expect((await cluster.status()).programs).toMatchObject(expected), {
      everyMs: 200,
    })
  await expectPrograms([{ ready: 3 }, { ready: 1 }])
  const operator = { CONCLAVE_CONNECT: await scene.hub.addSecret({ name: 'ops', scope: 'operate' }) }
  for (const command of readText('docs/guides/pm2.md').match(/(?<=`conclave )[^`]+/g)!) {
    const { code, stderr } = await conclave(command.split(' '), operator)
    expect([code, stderr, await ask(port)]).toEqual([0, expect.not.stringContaining('Warning'), 'hello'])
  }
  await expectPrograms([
    { ready: 3, restarts: 2, failures: 0 },
    { restarts: 0, queues: expect.arrayContaining(['q']) },
  ])
  expect(server.stdout).toContain('web.0 | ready\n')
  expect((await conclave('scale --name web --min 0 --max 4'.split(' '), operator)).stderr).toContain(
    'shrink to 1',
  )
})

test("programs - the unit's command serves and heals, also during an outage of the hub", async () => {
  await using scene = await hubScene()
  const { port, start } = await application(scene)
  const [, command] = /^ExecStart=(.*)/m.exec(readText('deploy/programs/conclave-program@.service'))!
  await using unit = start(blockOf('pm2', 'UP_ARGUMENTS') + command!.replace('%i', 'web'))
  const pids = () => unit.stderr.match(/(?<=is up \(pid )\d+/g) ?? []
  await eventually(() => pids().length === 3 && unit.stderr.includes('The dashboard'))
  await scene.hub.close()
  for (const pid of pids()) process.kill(Number(pid), 'SIGKILL')
  await eventually(() => pids().length === 6)
  expect(await ask(port)).toBe('hello')
  await scene.start()
})
