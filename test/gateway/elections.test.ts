import { processName } from '@conclave/core'
import { eventually, inMemoryServer } from '@conclave/testing'
import { connectCluster, LeaderElection, startGateway } from 'conclave'
import { expect, onTestFinished, test } from 'vitest'
import { z } from 'zod'
import { outputSchemas } from '../../packages/cli/dist/commands/schema/output-schemas.js'
import { hubScene } from '../hub/support/scene.ts'
import { runConclave } from '../support/conclave.ts'
import { launchBrowser, PATIENCE_MS } from './open-dashboard.ts'
import { brokenRules, PHONE, takePicture, tooWide } from './page-checks.ts'

const FOREIGN = '<b>old-1</b>'

/** An election of two candidates, and a rejected configuration. */
async function application(cluster) {
  const first = await new LeaderElection(cluster.zk, '/elections/billing', { data: FOREIGN }).campaign()
  const second = cluster.election('billing').campaign()
  second.catch(() => {})
  await cluster.config('shop', { schema: z.object({ max: z.number() }) }).watch()
  await cluster.config('shop').set({ max: 'many' })
  await eventually(
    async () => (await cluster.zk.exists('/config-rejections/config%2Fshop'))?.numChildren === 1,
  )
  return { first, second }
}

test(
  'elections - the commands show them and a rejected configuration, also without a cluster',
  { tags: ['ci'] },
  async () => {
    await using server = await inMemoryServer()
    await using cluster = await connectCluster({ connect: server.connectString })
    await application(cluster)
    const run = (line: string) => runConclave([...line.split(' '), '--connect', server.connectString])
    for (const command of ['status', 'locks']) {
      const { stdout, stderr } = await run(command)
      expect(stdout, stderr).toMatch(
        new RegExp(`/elections/billing\\s+led by ${FOREIGN} for .+, next ${processName()}, 2 candidates`),
      )
      expect(
        outputSchemas[command]!.parse(JSON.parse((await run(`${command} --json`)).stdout)),
      ).toMatchObject({ elections: [{ next: { pid: process.pid } }] })
    }
    for (const command of ['config list', 'config get shop']) {
      expect((await run(command)).stderr).toContain(`${processName()}  max: Invalid input: expected number`)
      expect([JSON.parse((await run(`${command} --json`)).stdout)].flat()).toMatchObject([
        { rejections: { count: 1 } },
      ])
    }
  },
)

test(
  'elections - the HTTP API and the metrics follow a failover, a vacancy and a new znode',
  { tags: ['ci'] },
  async () => {
    await using scene = await hubScene()
    const cluster = await scene.connect()
    const { first, second } = await application(cluster)
    await using gateway = await startGateway(await scene.connectAs('operate'))
    const get = async (path: string) => (await fetch(`${gateway.url}/api/v1${path}`)).text()
    const until = (expected: object) =>
      eventually(async () => expect(JSON.parse(await get('/elections')).elections).toMatchObject([expected]))
    await until({
      path: '/elections/billing',
      leader: { id: FOREIGN },
      next: { pid: process.pid },
      leaderChanges: 0,
    })
    expect(await get('/metrics')).not.toContain('old-1')
    await first.release()
    await until({
      leaderChanges: 1,
      terms: [
        { id: FOREIGN, toMs: expect.any(Number) },
        { toMs: null, tookOverInMs: expect.any(Number) },
      ],
    })
    expect(await get('/metrics')).toContain(
      `conclave_election_role{election="/elections/billing",role="leader",candidate="${processName()}"} 1`,
    )
    await (await second).release()
    await cluster.zk.deleteRecursive('/elections/billing')
    await until({ leader: null, candidates: 0 })
    expect(await get('/metrics')).toContain('conclave_election_has_leader{election="/elections/billing"} 0')
    await cluster.election('billing').campaign()
    await until({ leaderChanges: 2 })
  },
)

test(
  'dashboard - shows an election, its failover and a rejected configuration',
  { tags: ['browser'] },
  async () => {
    await using scene = await hubScene()
    await using gateway = await startGateway(await scene.connectAs('operate'))
    const browser = await launchBrowser()
    onTestFinished(() => browser.close())
    const page = await browser.newPage({ viewport: { width: 1280, height: 800 } })
    page.setDefaultTimeout(PATIENCE_MS)
    await page.goto(gateway.url)
    const { first } = await application(await scene.connect())
    await page.getByRole('region', { name: 'Elections' }).getByText(FOREIGN).waitFor()
    await first.release()
    await page
      .locator('.timeline title', { hasText: `${processName()}, failover: ` })
      .waitFor({ state: 'attached' })
    await page.getByRole('heading', { name: 'Queue workers' }).click()
    expect(await page.locator('.numbers').textContent()).toMatch(/Last failover\s*\d/)
    await page.getByText(`${FOREIGN} no longer leads billing`).waitFor()
    await takePicture(page, 'elections')
    expect(await brokenRules(page)).toEqual([])
    await page.setViewportSize(PHONE)
    await eventually(async () => expect(await tooWide(page)).toEqual([]))
    await page.evaluate(`location.hash = 'services'`)
    await page.getByText(`${processName()} max: Invalid input: expected number`).waitFor()
    await takePicture(page, 'rejected-config')
    expect(await brokenRules(page)).toEqual([])
  },
)
