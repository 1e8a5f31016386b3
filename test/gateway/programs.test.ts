import { rmSync, writeFileSync } from 'node:fs'
import { hostname } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { eventually } from '@conclave/testing'
import { startAgent } from 'conclave'
import { expect, test } from 'vitest'
import { useScenes } from '../cluster/agent/scene.ts'
import { conclave as run } from '../hub/support/command.ts'
import { hubScene } from '../hub/support/scene.ts'
import { launchBrowser } from './open-dashboard.ts'
import { brokenRules, PHONE, takePicture, tooWide } from './page-checks.ts'

const open = useScenes()

test('programs - a crash loop shows in each view, and only an operator may act', async () => {
  await using scene = await hubScene({ dashboard: { port: 0 } })
  const options = { connect: scene.url, nodes: 1, command: ['sh', '-c', 'exit 3'] }
  await using _unnamed = await startAgent(options)
  await using _web = await startAgent({ ...options, name: 'web' })
  const operator = await scene.hub.addSecret({ name: 'ops', scope: 'operate' })
  const monitor = await scene.hub.addSecret({ name: 'monitor', scope: 'figures' })
  const ask = (secret: string, path: string, method = 'GET') =>
    fetch(new URL(`/api/v1${path}`, scene.hub.dashboard!.url), {
      method,
      headers: { authorization: `Bearer ${new URL(secret).password}` },
    })
  const read = async (secret: string, path: string) => (await ask(secret, path)).text()
  await eventually(
    async () => expect(await read(monitor, '/metrics')).toContain('{kind="programFailing"} 2'),
    { everyMs: 200 },
  )
  expect((await read(monitor, '/metrics')).split('\n')).toEqual(
    expect.arrayContaining([
      'conclave_program_failing{program="(unnamed)"} 1',
      'conclave_program_desired_copies{program="web"} 1',
      'conclave_program_ready_copies{program="web"} 0',
    ]),
  )
  for (const path of ['/programs', '/cluster']) {
    expect(await read(operator, path)).toContain('exit code 3')
    expect(await read(monitor, path)).toContain('"name":"web"')
    expect(await read(monitor, path)).not.toContain('exit code')
  }
  for (const [command, code, text] of [
    ['status', 0, /program {2}web {2}0 of 1 ready {2}\d+ restarts.*\n.*exit code 3/],
    ['top', 0, /web +0\/1 [^]*web: .*exit code 3/],
    ['top programs', 0, /web +0\/1 /],
    ['top programs --json', 0, /"name": "web"[^]*"ready": 0/],
    ['doctor', 1, /\(unnamed\)\n.*0 of 1 replicas ready: .*exit code 3/],
  ] as const)
    expect(await run(command.split(' '), { CONCLAVE_CONNECT: operator })).toMatchObject({
      code,
      output: expect.stringMatching(text),
    })
  expect((await ask(monitor, '/programs/web/restart', 'POST')).status).toBe(403)
  expect((await ask(operator, '/programs/web/restart', 'POST')).status).toBe(409)
  expect((await ask(monitor, '/programs/web/stop', 'POST')).status).toBe(403)
  expect((await ask(operator, '/programs/web/stop', 'POST')).status).toBe(204)
  await eventually(async () => {
    const metrics = (await read(monitor, '/metrics')).split('\n')
    expect(metrics).toContain('conclave_program_stopped{program="web"} 1')
    return expect(metrics).toContain('conclave_program_failing{program="web"} 0')
  })
})

test(
  'programs - the overview shows, scales and restarts a service without a queue',
  { tags: ['browser'] },
  async () => {
    const { conclave, untilUp, write } = await open({
      'web.mjs': `const web = (await (await import('conclave')).connectCluster({ closeOnSignal: true })).service('web')
      const server = (await import('node:http')).createServer()
      await new Promise(resolve => server.listen(process.env.PORT, '127.0.0.1', resolve))
      await web.register(server)
      await web.lead()`,
    })
    const up = conclave('up --name web -n 1 -- node web.mjs')
    await using browser = await launchBrowser()
    const page = await browser.newPage()
    await page.goto(await eventually(() => /The dashboard is at (\S+)/.exec(up.stderr)?.[1]))
    const picture = page.getByRole('region', { name: 'Program web' })
    const leader = picture.getByRole('row', { name: /^web\.0 on \S+ up leads web/ })
    await leader.waitFor()
    for (const name of ['Fewest replicas', 'Most replicas']) await picture.getByLabel(name).fill('2')
    await picture.getByRole('button', { name: 'Scale' }).click()
    const old = await untilUp(2)
    await picture.getByRole('button', { name: 'Restart' }).click()
    await page.getByRole('button', { name: 'Restart the program' }).click()
    const copies = await untilUp(2, old)
    await picture.getByText(/2 of 2 ready, 2 restarts, .* CPU/).waitFor()
    await leader.waitFor()
    expect(await page.locator('.troubles p, .mark-dead').count()).toBe(0)

    await picture.getByRole('button', { name: 'Stop' }).click()
    await page.getByRole('button', { name: 'Stop the program' }).click()
    await untilUp(0)
    await picture.getByText(/^stopped, /).waitFor()
    expect(await page.locator('.troubles p, .mark-dead').count()).toBe(0)
    await picture.getByRole('button', { name: 'Start', exact: true }).click()
    const started = await untilUp(2, copies)

    write('web.mjs', 'process.exit(3)')
    process.kill(started[0]!.pid!, 'SIGKILL')
    await page.getByRole('heading', { name: 'web is failing' }).waitFor()
    await page.getByRole('region', { name: 'Troubles' }).getByText('exit code 3').waitFor()
    expect(await page.locator('.timeline .mark-dead').count()).toBeGreaterThan(0)
    await takePicture(page, 'programs')
    expect(await brokenRules(page)).toEqual([])
    await page.setViewportSize(PHONE)
    await eventually(async () => expect(await tooWide(page)).toEqual([]))
  },
)

test(
  'programs - each view shows unready replicas, and the overview asks before it stops any program',
  { tags: ['browser'] },
  async () => {
    await using scene = await hubScene({ dashboard: { port: 0 } })
    const broken = join(scene.folder, 'broken')
    const program = fileURLToPath(new URL('./support/checked-replica.mjs', import.meta.url))
    const options = { connect: scene.url, command: [process.execPath, program, broken] }
    await using _web = await startAgent({ ...options, name: 'web', nodes: 2 })
    await using _mail = await startAgent({ ...options, name: 'mail', nodes: 1, command: ['sleep', '600'] })
    const operator = await scene.hub.addSecret({ name: 'ops', scope: 'operate' })
    await using browser = await launchBrowser()
    const page = await browser.newPage()
    await page.goto(`${scene.hub.dashboard!.url}/?token=${new URL(operator).password}`)
    const web = page.getByRole('region', { name: 'Program web' })
    await web.getByText('2 of 2 ready').waitFor()

    writeFileSync(broken, '')
    await page.getByRole('heading', { name: 'web is failing' }).waitFor()
    for (const place of [0, 1])
      await web.getByRole('row', { name: new RegExp(`^web.${place} on \\S+ unready: .*check`) }).waitFor()
    await takePicture(page, 'programs-unready')
    expect(await brokenRules(page)).toEqual([])
    for (const [command, code, text] of [
      ['status', 0, /0 of 2 ready[^]*replica 1 on \S+ {2}unready: .*check/],
      ['top', 0, /web: replica 1 on \S+ {2}unready: .*check/],
      ['doctor', 1, /0 of 2 replicas ready: .*check/],
    ] as const)
      expect(await run([command], { CONCLAVE_CONNECT: operator })).toMatchObject({
        code,
        output: expect.stringMatching(text),
      })
    rmSync(broken)
    await web.getByText('2 of 2 ready').waitFor()

    const dialog = page.getByRole('dialog')
    await web.getByLabel('Fewest replicas').fill('0')
    await web.getByRole('button', { name: 'Scale' }).click()
    await dialog.getByText('Autoscaling may stop 2 of the 2 replicas of web.').waitFor()
    await dialog.getByRole('button', { name: 'Close' }).click()
    await page
      .getByRole('button', { name: `Drain host ${hostname()}` })
      .first()
      .click()
    for (const text of ['2 replicas of web', '1 replica of mail'])
      await dialog.getByText(`Stops ${text}. No other host can run it`).waitFor()
    await takePicture(page, 'programs-drain')
    expect(await brokenRules(page)).toEqual([])
    expect(await (await scene.connect()).status()).toMatchObject({
      drained: [],
      programs: [{ target: null }, { target: null }],
    })
    await dialog.getByRole('button', { name: 'Drain the host' }).click()
    await page.getByRole('heading', { name: 'No replica of mail or web runs' }).waitFor()
    await takePicture(page, 'programs-drained')
  },
)
