// @module-tag browser

import { createServer } from 'node:http'
import { hostname } from 'node:os'
import { fileURLToPath } from 'node:url'
import { eventually } from '@conclave/testing'
import { startAgent } from 'conclave'
import type { Page } from 'playwright-core'
import { expect, onTestFinished, test } from 'vitest'
import { useScenes, web } from '../cluster/agent/scene.ts'
import { hubScene } from '../hub/support/scene.ts'
import { launchBrowser, PATIENCE_MS } from './open-dashboard.ts'
import { PHONE, showsStopwatch } from './page-checks.ts'
import { expectGoodLooks, LAPTOP } from './queue-pages.ts'

const SHOP = fileURLToPath(new URL('./support/shop-replica.mjs', import.meta.url))
const ROOMS = fileURLToPath(new URL('./support/rooms-replica.mjs', import.meta.url))
const HOST = hostname()

const open = useScenes()

async function openPage(url: string): Promise<Page> {
  const browser = await launchBrowser()
  onTestFinished(() => browser.close())
  const page = await browser.newPage({ viewport: LAPTOP })
  page.setDefaultTimeout(PATIENCE_MS)
  await page.goto(url)
  return page
}

const rowsOf = (page: Page, program: string) =>
  page.getByRole('region', { name: `Program ${program}` }).locator('tbody tr')

/** The picture of the nodes, the large figures, and the table of the workers. */
const machineryOf = (page: Page) => page.locator('.picture, .numbers, .workers')

test('healthy service - lists each replica once, and folds the queue workers until the user opens them', async () => {
  const scene = await open()
  const up = scene.conclave(['up', ...'--name shop -n 3 -- node'.split(' '), SHOP])
  const url = await eventually(() => /The dashboard is at (\S+)/.exec(up.stderr)?.[1])
  const page = await openPage(url)
  const summary = page.locator('summary')
  const first = await scene.untilUp(3)
  await summary.getByText('leads the queues, with 3 workers').waitFor()
  const { leader } = await scene.cluster.status()
  process.kill(leader!.pid, 'SIGKILL')
  const copies = await scene.untilUp(3, [leader!])
  await summary.getByText('leads the queues, with 3 workers').waitFor()

  await page.reload()
  for (const { place, port, pid } of copies) {
    const name = `shop.${place} on ${HOST}`
    const restarts = first.some(each => each.pid === pid) ? 0 : 1
    const row = `^${name} up (leads shop )?audit 1 slot working ${port} ${restarts} Drain ${name} Kill ${name}$`
    await page.getByRole('row', { name: new RegExp(row) }).waitFor()
    expect(await page.getByRole('row', { name: new RegExp(`^shop.${place}`) }).count()).toBe(1)
  }
  await rowsOf(page, 'shop').getByText('leads shop').waitFor()
  expect(await showsStopwatch(page)).toBe(false)
  expect(await machineryOf(page).count()).toBe(0)
  expect(await page.locator('.btns button').allTextContents()).toEqual(['Kill the leader of shop'])
  await expectGoodLooks(page, 'healthy-service')

  await summary.focus()
  await page.keyboard.press('Enter')
  await page.locator('.picture').waitFor()
  expect(await showsStopwatch(page)).toBe(false)
  expect(await page.locator('.workers').count()).toBe(0)
  await expectGoodLooks(page, 'healthy-service-unfolded')
  await page.getByRole('button', { name: 'Kill the queue leader' }).waitFor()
  await page.keyboard.press('Space')
  await page.locator('.picture').waitFor({ state: 'detached' })

  const name = `shop.${copies[0]!.place} on ${HOST}`
  const card = page.getByRole('dialog', { name })
  await rowsOf(page, 'shop').getByRole('link', { name }).press('Enter')
  await card.waitFor()
  await page.reload()
  await card.waitFor()
  await page.keyboard.press('Escape')
  await page.locator('.node:focus').waitFor()
})

test('healthy service - on a hub, each program has one list, and nodes open the fold', async () => {
  await using scene = await hubScene({ dashboard: { port: 0 } })
  const start = (name: string, nodes: number, ...args: string[]) =>
    startAgent({ connect: scene.url, name, nodes, command: [process.execPath, ...args] })
  await using _shop = await start('shop', 3, SHOP)
  await using _rooms = await start('rooms', 2, ROOMS)
  await using _plain = await start('plain', 1, '-e', web(''))
  const page = await openPage(scene.hub.dashboard!.url)
  await page.getByText('Replicas ready: 6 of 6.').waitFor()
  await page.locator('summary').getByText('hub leads the queues, with 3 workers').waitFor()
  for (const [program, count] of Object.entries({ shop: 3, rooms: 2, plain: 1 }))
    expect(await rowsOf(page, program).count()).toBe(count)
  await eventually(async () =>
    expect(await rowsOf(page, 'rooms').locator('[data-column=Shards]').allTextContents()).toEqual(['4', '4']),
  )
  expect(await machineryOf(page).count()).toBe(0)
  await expectGoodLooks(page, 'healthy-services')

  await scene.join()
  await page.locator('.picture').waitFor()
})

test('healthy service - without an agent, the closed fold hides no problem of a worker', async () => {
  await using scene = await hubScene({ dashboard: { port: 0 } })
  const cluster = await scene.connect()
  const service = cluster.service('shop')
  await service.register(createServer().listen(0, '127.0.0.1'), { noticeMs: 0 })
  void service.lead()
  const worker = await cluster.queue('audit').work({ searched: () => {} })
  const page = await openPage(scene.hub.dashboard!.url)
  await page.getByRole('heading', { name: 'shop has a leader' }).waitFor()
  const summary = page.locator('summary')
  await summary.getByText('with 1 worker').waitFor()
  await worker.pause()
  await summary.getByText('1 paused').waitFor()
  expect(await machineryOf(page).count()).toBe(0)
  await expectGoodLooks(page, 'service-without-agent')
  await summary.click()
  await page.getByRole('region', { name: 'Workers', exact: true }).getByText('paused').waitFor()
})

test('healthy service - a long list is shortened, but keeps each replica that is not up', async () => {
  await using scene = await hubScene({ dashboard: { port: 0 } })
  await using _idle = await startAgent({
    connect: scene.url,
    name: 'idle',
    nodes: 12,
    command: ['sleep', '600'],
  })
  const page = await openPage(scene.hub.dashboard!.url)
  const rows = rowsOf(page, 'idle')
  await page.getByText('Replicas ready: 12 of 12.').waitFor()
  expect(await rows.count()).toBe(10)
  await page.getByRole('button', { name: 'Show all 12 replicas' }).click()
  await page.getByRole('button', { name: `Drain idle.11 on ${HOST}` }).click()
  await page.getByRole('button', { name: 'Drain the replica' }).click()
  await page.getByRole('button', { name: 'Show fewer replicas' }).click()
  await rows.filter({ hasText: 'idle.10' }).waitFor({ state: 'detached' })
  await rows.filter({ hasText: 'idle.11' }).getByText('drained').waitFor()
})

test('healthy service - the longest name of a program fits the page, also after a failover', async () => {
  const scene = await open()
  const name = 'billing_'.repeat(8).slice(0, 63)
  const up = scene.conclave(['up', ...`--name ${name} -n 2 -- node`.split(' '), SHOP])
  const page = await openPage(await eventually(() => /The dashboard is at (\S+)/.exec(up.stderr)?.[1]))
  await page.locator('summary').getByText('with 2 workers').waitFor()
  const { leader } = await scene.cluster.status()
  process.kill(leader!.pid, 'SIGKILL')
  await page.locator('.steps').getByText(name).first().waitFor()
  await expectGoodLooks(page, 'service-with-long-name')

  await page.setViewportSize(PHONE)
  const host = page.getByRole('region', { name: 'Agents' }).getByRole('cell', { name })
  expect((await host.boundingBox())!.width).toBeGreaterThan(PHONE.width / 3)
})
