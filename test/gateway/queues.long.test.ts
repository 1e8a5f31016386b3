// @module-tag browser

import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { connectCluster, EmbeddedEngine, type Cluster } from 'conclave'
import { afterEach, beforeAll, expect, test } from 'vitest'
import { openDashboard, type OpenDashboard } from './open-dashboard.ts'
import { brokenRules, PHONE, takePicture, tooWide } from './page-checks.ts'

const NAME = `März <b>&amp; "it's" 100% %2F #1?a=b+c \\ 日本語`
const LONG = 'long'.repeat(40)
const tasks = fileURLToPath(new URL('./support/queue-tasks.js', import.meta.url))

let dashboard: OpenDashboard
let cluster: Cluster

beforeAll(async () => {
  dashboard = await openDashboard({ nodes: 1, slots: 2, tasks })
  cluster = await connectCluster({ connect: new EmbeddedEngine(join(dashboard.folder.path, 'data')) })
  return () => cluster.close().then(() => dashboard.close())
})

afterEach(async () => expect(await dashboard.reset()).toEqual([]))

function click(name: string, role: 'button' | 'link' = 'button'): Promise<void> {
  return dashboard.page.getByRole(role, { name, exact: true }).click()
}

function heading(name: string): Promise<void> {
  return dashboard.page.getByRole('heading', { name, exact: true }).waitFor()
}

/** The page is accessible, and fits a laptop in the light theme and a phone in the dark theme. */
async function expectGoodLooks(name: string): Promise<void> {
  const { page } = dashboard
  const laptop = page.viewportSize()!
  await page.emulateMedia({ reducedMotion: 'reduce' })
  for (const viewport of [PHONE, laptop]) {
    await page.setViewportSize(viewport)
    await page.keyboard.press('d')
    await page.locator(`html[data-theme=${viewport === PHONE ? 'dark' : 'light'}]`).waitFor()
    await takePicture(page, `${name}-${viewport.width}`)
    expect([await tooWide(page), await brokenRules(page)]).toEqual([[], []])
  }
}

test('queues - dead letters come in pages, and run again', async () => {
  const { page, url, folder } = dashboard
  const input = join(folder.path, LONG)
  const queue = cluster.queue(NAME, { defaults: { attempts: 1 } })
  await queue.configure({ concurrency: 4, keyRateLimit: { max: 10, durationMs: 60_000 } })
  const letters = await queue.addMany(Array.from({ length: 12 }, () => ({ task: 'needsFile', input })))
  await queue.drained()
  await page.goto(`${url}#queues`)
  await page.locator('.list').getByText(NAME, { exact: true }).click()
  await heading(NAME)
  await page.getByText('10 in 1 min').waitFor()
  await click('Later')
  await page.getByRole('button', { name: 'Later' }).waitFor({ state: 'hidden' })
  await page.getByText('Error: no file').first().click()
  await page.getByText('Code: MISSING').waitFor()
  await expectGoodLooks('dead-letters')
  writeFileSync(input, '')
  await click(`Retry ${letters[11]!.id}`)
  await page.getByRole('button', { name: 'Dead 11' }).waitFor()
  await click('Pause')
  await heading(`${NAME} is paused`)
  await click('Retry all')
  await page.getByRole('button', { name: 'Waiting 11' }).waitFor()
  await click('Resume')
  expect(await Promise.all(letters.map(task => task.result()))).toEqual(letters.map(() => 'found'))
})

test('queues - the overview names a full queue and stalled tasks, and a task can be cancelled', async () => {
  const { page, url } = dashboard
  const queue = cluster.queue(LONG)
  const task = await queue.add(LONG, { [NAME]: NAME }, { orderKey: LONG })
  await queue.configure({ maxBytes: 100 })
  await page.goto(url)
  await page.getByRole('link', { name: `${LONG} is full, or almost full` }).waitFor()
  await page
    .locator('.numbers > div', { hasText: 'Queued tasks' })
    .getByRole('definition')
    .getByText('1', { exact: true })
    .waitFor()
  await click(`No node can run some tasks of ${LONG}`, 'link')
  await page.getByText(`${LONG} is stalled:`).waitFor()
  await page.getByText(JSON.stringify({ [NAME]: NAME }).slice(0, 50)).waitFor()
  await expectGoodLooks('stalled')
  await page.getByRole('textbox', { name: 'The id of a task' }).fill(` ${task.id} `)
  await click('Open')
  await heading(`${LONG} waits for its turn`)
  await expectGoodLooks('waiting-task')
  await click('Cancel')
  await click('Cancel for good')
  await heading(`${LONG} was cancelled`)
  await expect(task.result()).rejects.toMatchObject({ code: 'TASK_CANCELLED' })
})

test('task - the timeline has values, errors and children, and the form sends an event', async () => {
  const { page, url } = dashboard
  const task = await cluster.queue('albums').add('publish', { photos: [NAME, 'broken.png'], embargoMs: 300 })
  await page.goto(`${url}#tasks/${task.id}`)
  const steps = page.getByRole('region', { name: 'Steps' })
  await steps.getByText('TypeError: broken.png is no image').waitFor()
  await steps.getByText('"album":7').waitFor()
  await steps.getByText('At most until').waitFor()
  await expectGoodLooks('parked-task')
  await click(`resize ${NAME}`, 'link')
  await heading('resize has succeeded')
  await page.getByText(`Result ${JSON.stringify(`small ${NAME}`)}`).waitFor()
  await click(task.id, 'link')
  await page.getByRole('textbox', { name: 'Value' }).fill('"ann"')
  await click('Send')
  await heading('publish has succeeded')
  await takePicture(page, 'finished-task')
  expect(await task.result()).toBe('approved by ann')
})

test('task - a map leads to its job and back, and a large result is listed with its size', async () => {
  const { page, url } = dashboard
  const task = await cluster.queue('galleries').add('gallery', ['a.png', 'broken.png', 'b.png'])
  await page.setViewportSize({ ...PHONE, height: 400 })
  await page.goto(`${url}#tasks/${task.id}`)
  await page.getByText('3 tasks, 1 failed').waitFor()
  await click('thumbnails', 'link')
  await page.getByText('until its task has an outcome').waitFor()
  await page.waitForFunction(`document.querySelector('h1').getBoundingClientRect().bottom < innerHeight`)
  await click(task.id, 'link')
  await click('Send')
  await heading('gallery has succeeded')
  await page.setViewportSize({ width: 1280, height: 800 })
  await click('galleries', 'link')
  await click('Succeeded')
  await page.getByText('Result 300 KiB, too large to show.').waitFor()
  await expectGoodLooks('outcomes')
  const [download] = await Promise.all([page.waitForEvent('download'), click('Download', 'link')])
  expect(JSON.parse(readFileSync(await download.path(), 'utf8')).value).toHaveLength(300 * 1024)
})
