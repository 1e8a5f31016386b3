// What a new user sees of a service: each view calls a replica by the same name.

import { hostname } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { forShell } from '@conclave/core'
import { eventually, freePort, TestProcess } from '@conclave/testing'
import { Config } from 'conclave'
import { expect, onTestFinished, test } from 'vitest'
import { outputSchemas } from '../../packages/cli/dist/commands/schema/output-schemas.js'
import { ask, CONCLAVE, isRunning, useScenes, web } from '../cluster/agent/scene.ts'
import { launchBrowser, PATIENCE_MS } from './open-dashboard.ts'
import { README_PICTURES } from './page-checks.ts'
import { expectGoodLooks, LAPTOP } from './queue-pages.ts'

const SHOP = fileURLToPath(new URL('./support/shop-replica.mjs', import.meta.url))
const BUSY = fileURLToPath(new URL('./support/busy-replica.mjs', import.meta.url))
const HOST = hostname()

const open = useScenes()
type Scene = Awaited<ReturnType<typeof open>>

/** These commands cover all clusters. */
const clusterOption = (command: string, name: string) =>
  ['doctor', 'locks', 'config', 'services'].includes(command) ? [] : ['--cluster', name]

/** Starts a command on a terminal of 100 columns, which `script` provides. */
function startOnTerminal({ connect, name, path }: Scene, command: string, ...args: string[]): TestProcess {
  const words = [process.execPath, CONCLAVE, command, ...clusterOption(command, name), ...args]
  const line = `stty cols 100; exec ${words.map(word => forShell(word)).join(' ')}`
  const started = new TestProcess('script', ['-qfec', line, '/dev/null'], {
    cwd: path(''),
    env: { CONCLAVE_CONNECT: connect, NO_COLOR: '1', TMPDIR: path(''), SHELL: '/bin/sh' },
  })
  onTestFinished(async () => void (await started.terminate()))
  return started
}

async function onTerminal(scene: Scene, words: string, exitCode = 0): Promise<string> {
  const [command, ...args] = words.split(' ')
  const started = startOnTerminal(scene, command!, ...args)
  expect((await started.ended).code, started.stdout).toBe(exitCode)
  return started.stdout
}

async function inPipe({ connect, name, path }: Scene, words: string) {
  const [command, ...args] = words.split(' ')
  const started = new TestProcess(
    process.execPath,
    [CONCLAVE, command!, ...args, '--connect', connect, ...clusterOption(command!, name)],
    { cwd: path(''), env: { TMPDIR: path('') } },
  )
  onTestFinished(async () => void (await started.terminate()))
  return { code: (await started.ended).code, stdout: started.stdout, stderr: started.stderr }
}

/** Deletes the value afterwards, because the tests share a server, and a later replica would not start with it. */
async function storeBadLimits({ cluster }: Scene): Promise<void> {
  const limits = new Config(cluster.zk, 'limits')
  await limits.set({ max: 'many' })
  onTestFinished(() => limits.delete())
}

const leaderOf = ({ copies }: Scene) => eventually(async () => (await copies()).find(({ leads }) => leads))

test(
  'first screen - the commands name each replica on a terminal, and keep the IDs in a pipe',
  { tags: ['ci', 'linux'] },
  async () => {
    const scene = await open()
    const port = await freePort()
    // The shell makes each node a child process, as `npm start` does.
    const up = startOnTerminal(
      scene,
      'up',
      ...`--name shop -n 2 --listen ${port} -- sh -c`.split(' '),
      `node ${forShell(SHOP)}; true`,
    )
    await scene.untilUp(2)
    const old = await leaderOf(scene)
    await eventually(() => expect(up.stdout).toMatch(/^shop\.\d on \S+ leads the queues and jobs$/m))
    process.kill(old.childPids![0]!, 'SIGKILL')
    const copies = await scene.untilUp(2, [old])
    const leader = await leaderOf(scene)
    await eventually(async () => {
      const { memoryByPid = {} } = (await scene.cluster.status()).agents[0]!
      return copies.every(({ pid }) => pid! in memoryByPid)
    })

    const status = await onTerminal(scene, 'status')
    expect(status).toMatch(
      /^Healthy: shop has 2 of 2 replicas ready\n\nREPLICA +STATE +ROLE +RELEASE +PORT +UP +RESTARTS +CRASHED +MEMORY\n/,
    )
    expect(status).toMatch(new RegExp(`^shop.${old.place} on .* 1 +\\d+ \\w+ ago +\\d+ MB$`, 'm'))
    for (const text of [
      `shop at http://127.0.0.1:${port}`,
      `shop.${old.place} on ${HOST} crashed`,
      `shop.${leader.place} on ${HOST} has led shop`,
      `shop.${old.place} on ${HOST} is next`,
      'leads the queues and jobs, with 2 workers',
    ])
      expect(status.replaceAll(/\n +/g, ' ')).toContain(text)
    expect(status.split('\n').filter(line => line.length > 100)).toEqual([])
    expect(status + up.stdout).not.toContain(leader.name)
    const nodes = await onTerminal(scene, 'nodes')
    for (const { name, place, port: own } of copies)
      expect(nodes).toMatch(new RegExp(`^shop.${place} on ${HOST} .* ${own} .* ${name}$`, 'm'))
    expect(nodes.split('\n').filter(line => line.length > 100)).toEqual([])

    expect((await inPipe(scene, 'status')).stdout).toMatch(
      /^cluster {2}shop\d+\nleader {3}node-\w+ \(fencing token 0x\w+\)\nworkers {2}2\n/,
    )
    expect((await inPipe(scene, 'nodes')).stdout).toMatch(
      /^NODE +ROLE +STATE +HOST +PID +SLOTS +BUSY +CPU +UP +RELEASE\nnode-/,
    )
    expect(
      outputSchemas['nodes']!.parse(JSON.parse((await inPipe(scene, 'nodes --json')).stdout)),
    ).toContainEqual(
      expect.objectContaining({
        nodeId: leader.name,
        replica: { name: `shop.${leader.place} on ${HOST}`, port: leader.port, restarts: 0 },
      }),
    )
    expect(await inPipe(scene, `drain shop.${old.place}`)).toMatchObject({
      code: 0,
      stderr: expect.stringContaining('keeps running'),
    })
    expect(await onTerminal(scene, 'status')).toMatch(new RegExp(`^shop.${old.place} on .* drained `, 'm'))
    const drain = startOnTerminal(scene, 'drain', HOST)
    await eventually(() =>
      expect(drain.stdout).toMatch(/shop\.\d on \S+ leads the queues, and no other node/),
    )
  },
)

test(
  'first screen - restart and doctor name a failing replica, except in a pipe',
  { tags: ['ci', 'linux'] },
  async () => {
    const scene = await open({ 'app.cjs': web('') })
    await scene.agent([process.execPath, scene.path('app.cjs')], { name: 'shop' })
    const [old] = await scene.untilUp(1)
    scene.write('app.cjs', 'process.exit(3)')
    expect(await onTerminal(scene, 'restart --name shop', 1)).toContain(
      `the new shop.0 on ${HOST} has failed`,
    )
    expect(await inPipe(scene, 'restart --name shop')).toMatchObject({
      code: 1,
      stderr: expect.stringContaining(
        `on ${HOST}, the restart has stopped, because the new replica 0 has failed`,
      ),
    })

    process.kill(old!.pid!, 'SIGKILL')
    await eventually(async () => (await scene.cluster.status()).programs![0]!.problem)
    expect(await onTerminal(scene, 'doctor', 1)).toContain(`shop.0 on ${HOST} is in a crash loop`)
    for (const words of ['doctor', 'doctor --json'])
      expect((await inPipe(scene, words)).stdout).toContain(`on ${HOST}, replica 0 is in a crash loop`)
  },
)

test(
  'first screen - locks, config and services name the replicas, except in a pipe and for a TTL lock',
  { tags: ['ci', 'linux'] },
  async () => {
    const scene = await open()
    await scene.agent([process.execPath, BUSY], { name: 'till' })
    const owner = `${HOST}:${(await leaderOf(scene)).pid}`
    const name = `till.0 on ${HOST}`
    const named = await onTerminal(scene, 'locks')
    for (const text of [`held by ${name}, which`, `led by ${name} for`, `held by ${owner} for`])
      expect(named).toContain(text)
    const { stdout } = await inPipe(scene, 'locks')
    for (const text of [`held by ${owner}, which`, `led by ${owner} for`]) expect(stdout).toContain(text)

    await storeBadLimits(scene)
    await eventually(async () =>
      expect((await inPipe(scene, 'config get limits')).stderr).toContain(`${owner}  max`),
    )
    for (const words of ['config get limits', 'config list'])
      expect(await onTerminal(scene, words)).toContain(`${name}  max`)
    expect(await onTerminal(scene, 'services list till')).toContain(`up  ${name}`)
    expect((await inPipe(scene, 'services list till')).stdout).toMatch(/ up\n$/)

    const top = startOnTerminal(scene, 'top')
    await eventually(() => expect(top.stdout).toMatch(/1 program\. Ctrl-C[^]*till/))
    expect(top.stdout).not.toContain('NODE')
  },
)

test(
  'first screen - drain takes the name of a replica, and refuses an ambiguous name',
  { tags: ['ci', 'linux'] },
  async () => {
    const scene = await open()
    const command = [process.execPath, '-e', web('')]
    await scene.agent(command, { name: 'shop', nodes: 2 })
    await scene.agent(command, { name: 'shop', nodes: 1 })
    const copies = await scene.untilUp(3)
    const ambiguous = await inPipe(scene, 'drain shop.0')
    expect(ambiguous.code).toBe(2)
    for (const { name } of copies.filter(({ place }) => place === 0)) expect(ambiguous.stderr).toContain(name)
    expect((await inPipe(scene, `drain shop.1 on ${HOST}`)).stderr).toContain(
      `shop.1 on ${HOST} has stopped.`,
    )
    expect(copies.filter(({ pid }) => !isRunning(pid))).toMatchObject([{ place: 1 }])
    expect((await inPipe(scene, 'drain shop.1 --undo')).stderr).toBe(`shop.1 on ${HOST} gets work again.\n`)
    await scene.untilUp(3)
    await inPipe(scene, `drain ${HOST}`)
    expect(await onTerminal(scene, 'status')).toContain('warning: shop: nothing serves it')
  },
)

test(
  'first screen - a leader that is no listed worker counts in what a drain and status say',
  { tags: ['ci', 'linux'] },
  async () => {
    const scene = await open({ 'tasks.mjs': 'export const pid = () => process.pid' })
    scene.conclave('up -n 2 --tasks tasks.mjs')
    const { leader, workers } = await eventually(async () => {
      const status = await scene.cluster.status()
      expect(status.candidates).toHaveLength(2)
      expect(status.workers.map(({ nodeId }) => nodeId)).toEqual(status.candidates.slice(1))
      expect(status.leader).not.toBeNull()
      return status
    })

    expect(await inPipe(scene, `drain ${workers[0].nodeId}`)).toMatchObject({ code: 0 })
    const job = await scene.cluster.submit('pid', [null])
    expect((await job.results().next()).value.value).toBe(leader.pid)
    expect(await onTerminal(scene, 'status')).toMatch(/^Healthy/)

    const drain = startOnTerminal(scene, 'drain', HOST)
    await eventually(() =>
      expect(drain.stdout).toContain(`${leader.nodeId} leads the queues, and no other node can take over`),
    )
    const status = await onTerminal(scene, 'status')
    expect(status).toContain('warning: all workers are drained, so no task starts')
    expect(status).toContain(`${HOST}: waits for another node to lead the queues`)
    // Plain calls bypass the leader, so drained nodes still answer them.
    expect([leader.pid, workers[0].pid]).toContain(await scene.cluster.call('pid'))
  },
)

test(
  'first screen - the dashboard shows a service that has survived the loss of its leader',
  { tags: ['browser'] },
  async () => {
    const scene = await open()
    const port = README_PICTURES === undefined ? await freePort() : 3000
    scene.write('v1/.keep', '')
    const up = scene.conclave(['up', ...`--name shop -n 3 --listen ${port} -- node`.split(' '), SHOP], {
      cwd: 'v1',
    })
    await using browser = await launchBrowser()
    const page = await browser.newPage({ viewport: LAPTOP })
    page.setDefaultTimeout(PATIENCE_MS)
    await page.goto(await eventually(() => /The dashboard is at (\S+)/.exec(up.stderr)?.[1]))
    await scene.untilUp(3)
    const old = await leaderOf(scene)
    const head = page.locator('.head')
    await page.getByRole('heading', { name: `shop is up at http://127.0.0.1:${port}` }).waitFor()
    await head.getByText(`shop.${old.place} on ${HOST} leads shop.`).waitFor()

    // The charts of the picture need steady requests.
    const serve = async (durationMs: number): Promise<void> => {
      for (const endMs = Date.now() + durationMs; README_PICTURES !== undefined && Date.now() < endMs;) {
        expect(await ask(port)).toBe('tea')
        await scene.cluster.queue('audit').add('searched', 'tea')
      }
    }
    await serve(25_000)
    await page.getByRole('button', { name: 'Kill the leader of shop' }).click()
    await page.getByRole('dialog').getByText(`Kill shop.${old.place} on ${HOST}?`).waitFor()
    await page.getByRole('button', { name: 'Kill the replica' }).click()
    const copies = await scene.untilUp(3, [old])
    await serve(12_000)
    const { place } = await leaderOf(scene)
    await head
      .getByText(
        `Replicas ready: 3 of 3. shop.${place} on ${HOST} leads shop, and took over from shop.${old.place} on ${HOST} in`,
      )
      .waitFor()
    await page.locator('summary').getByText('leads the queues, with 3 workers').waitFor()
    await page.getByText(`Last failure: shop.${old.place} on ${HOST} failed`).waitFor()
    const identifiers = [old, ...copies].flatMap(({ name, pid }) => [name, `${HOST}:${pid}`])
    const text = await page.locator('main').textContent()
    expect(identifiers.filter(each => text!.includes(each))).toEqual([])
    if (README_PICTURES !== undefined)
      await page.screenshot({
        path: join(README_PICTURES, 'service-failover.png'),
        clip: { x: 0, y: 0, ...LAPTOP },
      })
    await expectGoodLooks(page, 'service-failover')
    await page.getByRole('heading', { name: 'Queue workers' }).click()
    await page.locator('.picture').waitFor()
    const unfolded = await page.locator('main').textContent()
    expect(identifiers.filter(each => unfolded!.includes(each))).toEqual([])

    const drained = copies[0]!
    await scene.cluster.drain(drained.name)
    await page.getByText(`shop.${drained.place} on ${HOST} gets no work`).waitFor()
    process.kill(drained.pid!, 'SIGKILL')
    await page.getByText(`${drained.name} gets no work`).waitFor()

    await scene.cluster.queue('other').work({ idle: () => {} })
    await eventually(async () =>
      expect((await page.locator('.node .place').allTextContents()).sort()).toEqual(['', '0', '1', '2']),
    )
  },
)

test(
  'first screen - the dashboard names the replica behind an instance, a lock and a rejection',
  { tags: ['browser'] },
  async () => {
    const scene = await open()
    const up = scene.conclave(['up', ...'--name till -n 1 -- node'.split(' '), BUSY])
    await using browser = await launchBrowser()
    const page = await browser.newPage({ viewport: LAPTOP })
    page.setDefaultTimeout(PATIENCE_MS)
    await page.goto(await eventually(() => /The dashboard is at (\S+)/.exec(up.stderr)?.[1]))
    await leaderOf(scene)
    await storeBadLimits(scene)
    await page.getByRole('link', { name: 'Services & locks' }).click()
    const name = `till.0 on ${HOST}`
    await page.getByRole('cell', { name, exact: true }).waitFor()
    await page.locator('.holds').getByText(name).waitFor()
    await page.locator('.failure li').getByText(name).waitFor()
  },
)

test(
  'first screen - the dashboard says when nothing reaches the replicas',
  { tags: ['browser'] },
  async () => {
    const app = { name: 'web', script: 'web.js', instances: 2 }
    const { conclave } = await open({
      'web.js': web(''),
      'ecosystem.config.js': `module.exports = ${JSON.stringify({ apps: [app] })}`,
    })
    const up = conclave('up ecosystem.config.js')
    await using browser = await launchBrowser()
    const page = await browser.newPage()
    page.setDefaultTimeout(PATIENCE_MS)
    await eventually(() => up.stderr.includes('web.1 is up'))
    const dashboard = conclave('dashboard --port 0')
    await page.goto(await eventually(() => /The dashboard is at (\S+)/.exec(dashboard.stderr)?.[1]))
    await page
      .getByRole('region', { name: 'Program web' })
      .getByText(/^Warning: nothing reaches the replicas of web, .*listen/)
      .waitFor()
  },
)
