import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { connectCluster, EmbeddedEngine, type Cluster } from 'conclave'
import type { Locator, Page } from 'playwright-core'
import { expect } from 'vitest'
import { openDashboard, PATIENCE_MS, type OpenDashboard } from './open-dashboard.ts'
import { brokenRules, PHONE, takePicture, tooWide } from './page-checks.ts'

/** A text that breaks whatever forgets to escape it. */
export const NAME = `März <b>&amp; "it's" 100% %2F #1?a=b+c \\ 日本語`
export const LONG = 'long'.repeat(40)
export const LAPTOP = { width: 1400, height: 900 }

const tasks = fileURLToPath(new URL('./support/queue-tasks.js', import.meta.url))

/** A cluster of one node, a connection to it, and its dashboard in a browser. */
export class QueuePages {
  readonly dashboard: OpenDashboard
  readonly cluster: Cluster
  readonly page: Page

  private constructor(dashboard: OpenDashboard, cluster: Cluster) {
    this.dashboard = dashboard
    this.cluster = cluster
    this.page = dashboard.page
  }

  static async start(): Promise<QueuePages> {
    const dashboard = await openDashboard({ nodes: 1, slots: 2, tasks })
    const connect = new EmbeddedEngine(join(dashboard.folder.path, 'data'))
    return new QueuePages(dashboard, await connectCluster({ connect }))
  }

  async open(fragment: string): Promise<void> {
    await this.page.goto(this.dashboard.url + fragment)
  }

  click(name: string, role: 'button' | 'link' = 'button', within: Page | Locator = this.page): Promise<void> {
    return within.getByRole(role, { name, exact: true }).click()
  }

  heading(name: string): Promise<void> {
    return this.page.getByRole('heading', { name, exact: true }).waitFor()
  }

  region(name: string): Locator {
    return this.page.getByRole('region', { name, exact: true })
  }

  expectGoodLooks(name: string): Promise<void> {
    return expectGoodLooks(this.page, name)
  }

  async close(): Promise<void> {
    await this.cluster.close()
    await this.dashboard.close()
  }
}

/** The page is accessible, and fits a laptop in the light theme and a phone in the dark theme. */
export async function expectGoodLooks(page: Page, name: string): Promise<void> {
  await page.emulateMedia({ reducedMotion: 'reduce' })
  for (const viewport of [PHONE, LAPTOP]) {
    await page.setViewportSize(viewport)
    await page.evaluate(`document.documentElement.dataset.theme = '${viewport === PHONE ? 'dark' : 'light'}'`)
    // The picture of the nodes and its moving dots follow a new width only in a later frame.
    await expect.poll(() => tooWide(page), { timeout: PATIENCE_MS }).toEqual([])
    await takePicture(page, `${name}-${viewport.width}`)
    expect(await brokenRules(page)).toEqual([])
  }
}
