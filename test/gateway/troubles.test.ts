import { join } from 'node:path'
import type { ClusterView } from '@conclave/gateway'
import { ApacheEnsemble, eventually } from '@conclave/testing'
import { connectCluster, EmbeddedEngine, joinCluster, startGateway, ZooKeeper } from 'conclave'
import { expect, onTestFinished, test } from 'vitest'
import { launchBrowser, openDashboard } from './open-dashboard.ts'
import { PHONE, takePicture, tooWide } from './page-checks.ts'
import { causeDeadlock, registerInstances, runJob, storeLimits } from './scenes.ts'

test(
  'overview - it names a lost quorum on every view, until the quorum is back',
  { tags: ['browser', 'apache-zookeeper'] },
  async () => {
    await using ensemble = await ApacheEnsemble.start()
    const connect = ensemble.connectString
    await using _ = await joinCluster({ connect })
    await using cluster = await connectCluster({ connect })
    await using gateway = await startGateway(cluster)
    await using browser = await launchBrowser()
    const page = await browser.newPage()
    page.setDefaultTimeout(60_000)
    await page.goto(gateway.urlWithToken)
    await page.getByText('All nodes are healthy').waitFor()
    const troubles = page.getByRole('region', { name: 'Troubles' })
    const [first, second] = ensemble.servers
    await first!.kill()
    await troubles.getByText(`${first!.connectString} is down`).waitFor()
    await second!.kill()
    await troubles.getByText(`${second!.connectString} cannot be reached`).waitFor()
    await troubles.getByText('The ensemble has lost its quorum').waitFor()
    await takePicture(page, 'quorum')
    expect(await page.getByRole('banner').getByRole('status').textContent()).toBe('No quorum')
    expect(await page.getByText('healthy').count()).toBe(0)
    const metrics = await (await fetch(`${gateway.url}/api/v1/metrics`)).text()
    expect(metrics).toContain('conclave_troubles{kind="quorumLost"} 3\n')
    await page.keyboard.press('2')
    await page.getByRole('heading', { name: 'No jobs yet' }).waitFor()
    await troubles.getByText('The ensemble has lost its quorum').waitFor()
    await second!.restart()
    await page.getByRole('banner').getByText('Live').waitFor()
    await eventually(
      async () => {
        const view = (await (await fetch(`${gateway.url}/api/v1/cluster`)).json()) as ClusterView
        return expect(view.troubles!.map(({ kind }) => kind)).toEqual(['serverDown'])
      },
      { timeoutMs: 60_000 },
    )
  },
)

/** The address of each view, and a text that appears with its data. */
const VIEWS = {
  overview: 'There is a deadlock',
  jobs: 'Task log',
  'znodes/conclave/default/election': 'workers',
  services: 'maxUsers: 100 -> 200',
  servers: 'this dashboard',
  lessons: 'The herd effect',
  'lessons/distribution': 'Run the job',
}

test(
  'page - the overview lists deadlocks and failed tasks, and each view fits a phone',
  { tags: ['browser'] },
  async () => {
    const dashboard = await openDashboard({ nodes: 4, slots: 2 })
    onTestFinished(() => dashboard.close())
    const { page, url, folder } = dashboard
    await using session = await ZooKeeper.connect(new EmbeddedEngine(join(folder.path, 'data')))
    await registerInstances(session)
    await storeLimits(session)
    await causeDeadlock(session)
    await fetch(`${url}api/v1/schedules/yearly`, {
      method: 'PUT',
      body: JSON.stringify({ times: '0 3 1 1 *', task: 'double' }),
    })
    await runJob(url, 'task=failsOrWaits&attempts=1', [1, 2])
    await runJob(url, 'task=tells', [...Array(20).keys()])
    await page.getByText('of 6', { exact: true }).waitFor()
    await page.getByRole('link', { name: '2 tasks failed in 1 job' }).click()
    await page.getByRole('heading', { name: 'failsOrWaits has failed' }).waitFor()
    const found: Record<string, string[]> = {}
    for (const viewport of [page.viewportSize()!, PHONE]) {
      await page.setViewportSize(viewport)
      for (const [address, text] of Object.entries(VIEWS)) {
        await page.goto(`${url}#${address}`)
        await page.getByText(text).first().waitFor()
        const name = `${address.replaceAll('/', '-')}-${viewport.width}`
        await takePicture(page, name)
        const elements = await tooWide(page)
        if (elements.length > 0) found[name] = elements
      }
    }
    await page.goto(url)
    await page.keyboard.press('?')
    await page.getByRole('dialog').waitFor()
    expect([found, await tooWide(page)]).toEqual([{}, []])
  },
)
