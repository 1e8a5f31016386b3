import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { eventually, TemporaryFolder, TestProcess } from '@conclave/testing'
import { EmbeddedEngine, ZooKeeper } from 'conclave'
import { chromium, type Browser, type Page } from 'playwright-core'
import { resetCluster } from './reset-cluster.ts'

export const program = fileURLToPath(new URL('../../packages/conclave/bin/conclave.js', import.meta.url))
const executablePath = fileURLToPath(new URL('../../.cache/chromium/bin/chromium', import.meta.url))
const TASKS = fileURLToPath(new URL('../cluster/support/tasks.js', import.meta.url))

/** How long the browser may take for one step on a busy machine. */
export const PATIENCE_MS = 60_000
const VIEWPORT = { width: 1280, height: 800 }

export interface OpenDashboard {
  readonly folder: TemporaryFolder
  readonly url: string
  readonly zk: ZooKeeper
  readonly browser: Browser
  readonly page: Page
  /** The errors of the page, and its requests to other hosts. */
  readonly complaints: string[]
  /** Empties the page and the cluster for the next test. Takes the complaints out of their list, and returns them. */
  reset(): Promise<string[]>
  close(): Promise<void>
}

export function launchBrowser(): Promise<Browser> {
  return chromium.launch({
    executablePath,
    timeout: PATIENCE_MS,
    args: ['--no-sandbox', '--disable-gpu', '--disable-background-networking'],
  })
}

/**
 * Marks the page as hidden until its next load, so that it stops polling. A poll during a deletion gets a 404, which the
 * browser reports as an error.
 */
export async function stopPolls(page: Page): Promise<void> {
  await page.evaluate(`void Object.defineProperty(document, 'hidden', { value: true })`)
}

/** Runs `conclave up`, and opens its dashboard in Chromium. */
export async function openDashboard({
  nodes,
  slots,
  tasks = TASKS,
}: {
  readonly nodes: number
  readonly slots: number
  /** The path of the module. */
  readonly tasks?: string
}): Promise<OpenDashboard> {
  const folder = new TemporaryFolder()
  const args = [
    'up',
    '--nodes',
    String(nodes),
    '--slots',
    String(slots),
    '--tasks',
    tasks,
    '--data-dir',
    join(folder.path, 'data'),
  ]
  const cluster = new TestProcess(process.execPath, [program, ...args], { env: { TMPDIR: folder.path } })
  const address = /The dashboard is at (\S+)/
  await eventually(() => address.test(cluster.stderr))
  const url = address.exec(cluster.stderr)![1]!
  const zk = await ZooKeeper.connect(new EmbeddedEngine(join(folder.path, 'data')))
  const browser = await launchBrowser()
  const page = await browser.newPage({ viewport: VIEWPORT })
  page.setDefaultTimeout(PATIENCE_MS)
  const complaints: string[] = []
  page.on('console', message => {
    if (message.type() === 'error') complaints.push(`${message.text()} ${message.location().url}`)
  })
  page.on('pageerror', error => complaints.push(error.message))
  page.on('request', request => !request.url().startsWith(url) && complaints.push(request.url()))
  await resetCluster(url, zk, nodes)
  await page.goto(url)
  const reset = async (): Promise<string[]> => {
    // An open page would ask for jobs and znodes that are gone, and the browser would report that.
    await page.goto('about:blank')
    await page.setViewportSize(VIEWPORT)
    await page.emulateMedia({ colorScheme: 'light', reducedMotion: 'no-preference' })
    await resetCluster(url, zk, nodes)
    return complaints.splice(0)
  }
  const close = async (): Promise<void> => {
    await browser.close()
    await zk.close()
    await cluster.terminate()
    await new EmbeddedEngine(join(folder.path, 'data')).stop()
    await folder.remove()
  }
  return { folder, url, zk, browser, page, complaints, reset, close }
}
