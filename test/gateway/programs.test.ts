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
    ['doctor', 1, /\(unnamed\)\n.*0 of 1 copies ready: .*exit code 3/],
  ] as const)
    expect(await run(command.split(' '), { CONCLAVE_CONNECT: operator })).toMatchObject({
      code,
      output: expect.stringMatching(text),
    })
  expect((await ask(monitor, '/programs/web/restart', 'POST')).status).toBe(403)
  expect((await ask(operator, '/programs/web/restart', 'POST')).status).toBe(409)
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
    await picture.getByText('0 leads').waitFor()
    for (const name of ['Fewest copies', 'Most copies']) await picture.getByLabel(name).fill('2')
    await picture.getByRole('button', { name: 'Scale' }).click()
    const old = await untilUp(2)
    await picture.getByRole('button', { name: 'Restart' }).click()
    const copies = await untilUp(2, old)
    await picture.getByText(/2 of 2 ready, 2 restarts, .* CPU/).waitFor()
    await picture.getByText('1 leads').waitFor()
    expect(await page.locator('.troubles p, .mark-dead').count()).toBe(0)

    write('web.mjs', 'process.exit(3)')
    process.kill(copies[0]!.pid!, 'SIGKILL')
    await page.getByRole('heading', { name: 'web is failing' }).waitFor()
    await page.getByRole('region', { name: 'Troubles' }).getByText('exit code 3').waitFor()
    expect(await page.locator('.timeline .mark-dead').count()).toBeGreaterThan(0)
    await takePicture(page, 'programs')
    expect(await brokenRules(page)).toEqual([])
    await page.setViewportSize(PHONE)
    await eventually(async () => expect(await tooWide(page)).toEqual([]))
  },
)
