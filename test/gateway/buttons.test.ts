// @module-tag browser

import { readFileSync } from 'node:fs'
import { hostname } from 'node:os'
import type { ClusterView } from '@conclave/gateway'
import { Config } from 'conclave'
import { afterAll, afterEach, beforeAll, expect, test } from 'vitest'
import { openDashboard, stopPolls, type OpenDashboard } from './open-dashboard.ts'

let dashboard: OpenDashboard
beforeAll(async () => void (dashboard = await openDashboard({ nodes: 2, slots: 1 })))
afterEach(async () => expect(await dashboard.reset()).toEqual([]))
afterAll(() => dashboard?.close())

function click(name: string): Promise<void> {
  return dashboard.page.getByRole('button', { name, exact: true }).click()
}

test('overview - a node can be added, killed from its card, and frozen', async () => {
  const { page, url } = dashboard
  await page.goto(url)
  await page.getByRole('heading', { name: 'leads 1 worker' }).waitFor()
  await click('Add a node')
  const complete = page.getByRole('heading', { name: 'leads 2 workers' })
  await complete.waitFor()
  const card = page.getByRole('dialog')
  await page.locator('.node.leader').click()
  const leader = await card.getByRole('heading').textContent()
  await click('Close')
  await card.waitFor({ state: 'detached' })
  await page.locator('.node.leader').click()
  await click('Kill')
  await page.getByText(`replaces ${leader}`).waitFor()
  await complete.waitFor()
  await click('Freeze a worker')
  await page.getByRole('region', { name: 'Troubles' }).getByText('is frozen').waitFor()
  const { nodes } = (await (await fetch(`${url}api/v1/cluster`)).json()) as ClusterView
  for (const { pid, state } of nodes) if (state === 'frozen') process.kill(pid, 'SIGCONT')
  await complete.waitFor()
})

test('overview - the secret can be rotated, and a host drained', async () => {
  const { page, url, zk } = dashboard
  const secret = async (): Promise<unknown> => (await zk.getData('/conclave/default/secret')).data
  const before = await secret()
  await page.goto(url)
  await click('Rotate the secret')
  await page.getByText('The nodes have a new secret').waitFor()
  expect(await secret()).not.toEqual(before)
  await click(`Drain host ${hostname()}`)
  await click('Drain the host')
  await click(`Let ${hostname()} work again`)
  await page.getByRole('button', { name: 'Drain host' }).waitFor()
})

test('znodes - a discarded edit and a refused deletion change nothing', async () => {
  const { page, url, zk } = dashboard
  await zk.create('/notes', null)
  await page.goto(`${url}#znodes/notes`)
  const field = page.getByRole('textbox', { name: 'Data of /notes' })
  await click('Add data')
  await field.fill('1')
  await click('Discard')
  await click('Delete')
  await click('Keep')
  await click('Add data')
  await field.fill('2')
  await zk.setData('/notes', '3')
  await click('Save')
  await click('Keep theirs')
  await page.getByRole('button', { name: 'Edit' }).waitFor()
  expect(dashboard.complaints.splice(0)).toEqual([expect.stringContaining('409 (Conflict)')])
  expect(await zk.getData('/notes')).toMatchObject({ data: Buffer.from('3'), stat: { version: 1 } })
})

test('znodes - a search result opens its znode, which can be deleted with its children', async () => {
  const { page, url, zk } = dashboard
  await zk.create('/forest', 'green')
  await zk.create('/forest/oak')
  await page.goto(`${url}#znodes`)
  await stopPolls(page)
  await click('Create')
  await click('Cancel')
  await page.getByRole('textbox', { name: 'Path' }).waitFor({ state: 'detached' })
  await page.getByRole('searchbox').fill('green')
  await page.keyboard.press('Enter')
  await click('/forest')
  await page.getByRole('heading', { name: '/forest' }).waitFor()
  await click('Delete')
  await click('Delete with all below it')
  await page.getByRole('heading', { name: '/forest' }).waitFor({ state: 'detached' })
  expect(await zk.exists('/forest')).toBeNull()
})

test(
  'znodes - the page does not read a znode that it has deleted, however late the browser reports the new address',
  { tags: ['ci'] },
  async () => {
    const { page, url, zk } = dashboard
    await zk.create('/leaf', null)
    await page.addInitScript(`addEventListener('hashchange', event => {
    if (globalThis.holdsAddress && event.isTrusted) event.stopImmediatePropagation()
  })`)
    await page.goto(`${url}#znodes`)
    // The script above runs only when the page loads, and a new hash does not load it.
    await page.reload()
    await stopPolls(page)
    await page.getByRole('treeitem', { name: 'leaf' }).click()
    await click('Delete')
    await page.evaluate('globalThis.holdsAddress = true')
    const read = page.waitForRequest(
      request => request.method() === 'GET' && request.url().includes('/znodes?'),
    )
    await click('Delete for good')
    expect(new URL((await read).url()).searchParams.get('path')).toBe('/')
  },
)

test('configuration - an edit replaces a newer value only after the user has seen it', async () => {
  const { page, url, zk } = dashboard
  const config = new Config(zk, 'limits', { author: 'ann' })
  await config.set({ users: 1 })
  await page.goto(`${url}#services`)
  await click('Edit')
  await click('Discard')
  await click('Edit')
  await page.getByRole('textbox', { name: 'Value of limits' }).fill('{"users": 3}')
  await config.set({ users: 2 })
  await page.getByText('ann has stored another value').waitFor()
  expect(await page.getByRole('button', { name: 'Save' }).isDisabled()).toBe(true)
  await click('Replace it by yours')
  await click('Save')
  await page.getByText('users: 2 -> 3').waitFor()
})

test('jobs - the form submits a job with options, creates a schedule, and makes a durable call', async () => {
  const { page, url } = dashboard
  const fill = (name: string, text: string): Promise<void> =>
    page.getByRole('textbox', { name, exact: true }).fill(text)
  const mode = page.getByRole('combobox', { name: 'As a' })
  await page.goto(`${url}#jobs`)
  await fill('Task', 'double')
  await fill('Input', '21')
  await mode.selectOption('job')
  await page.getByText('Options').click()
  await fill('Job id', 'answer')
  await fill('Backoff, ms', '100')
  await fill('Backoff limit, ms', '750')
  await click('Submit')
  await page.waitForURL(`${url}#jobs/answer`)
  await page.getByRole('definition').getByText('750 ms').waitFor()
  const [download] = await Promise.all([
    page.waitForEvent('download'),
    page.getByRole('link', { name: 'Results' }).click(),
  ])
  expect(JSON.parse(readFileSync(await download.path(), 'utf8'))).toMatchObject({ index: 0, value: 42 })

  await mode.selectOption('schedule')
  await fill('Name', 'yearly')
  await fill('Cron', '0 3 1 1 *')
  await click('Schedule')
  await page.getByRole('button', { name: 'Pause yearly' }).waitFor()
  expect(await (await fetch(`${url}api/v1/schedules`)).json()).toMatchObject([
    { task: 'double', input: 21, options: { backoff: { delayMs: 100, maxDelayMs: 750 } } },
  ])

  await mode.selectOption('durable call')
  await Promise.all([page.waitForRequest(/calls\/double\?durable=true/), click('Call')])
  await page.getByRole('status').getByText('42').waitFor()
})

test('lessons - a lesson that another window has taken over can start again', async () => {
  const { browser, page, url } = dashboard
  await page.goto(`${url}#lessons`)
  await page.getByRole('button', { name: 'Kill both leaders', disabled: false }).waitFor()
  await using other = await browser.newPage()
  await other.goto(`${url}#lessons`)
  await click('Start again')
  await other.getByRole('button', { name: 'Start again' }).waitFor()
})

test('page - the header fits into narrow windows, and its buttons work', async () => {
  const { page, url } = dashboard
  await page.goto(url)
  await page.getByRole('heading', { name: 'leads' }).waitFor()
  for (const width of [768, 1024, 1280]) {
    await page.setViewportSize({ width, height: 800 })
    expect(await page.locator('.top').evaluate(top => top.scrollWidth - top.clientWidth)).toBe(0)
  }
  await click('Dark')
  await click('Light')
  await click('Keyboard shortcuts')
  await click('Close')
  await click('Find /')
  await page.getByRole('textbox', { name: 'A task, key, queue, node or job' }).press('Escape')
  await click('Full screen')
  await page.getByRole('navigation', { name: 'Views' }).waitFor({ state: 'hidden' })
})

test.each([
  { button: 'Freeze', result: 'is frozen' },
  { button: 'Isolate', result: 'cannot be reached' },
])('overview - the card of a node can $button it', async ({ button, result }) => {
  const { page, url } = dashboard
  await page.goto(url)
  await page.locator('.node.worker').last().click()
  const nodeId = await page.getByRole('dialog').getByRole('heading').textContent()
  const pid = Number(await page.getByRole('dialog').getByRole('definition').last().textContent())
  await click(button)
  await page.getByRole('region', { name: 'Troubles' }).getByText(`${nodeId} ${result}`).waitFor()
  process.kill(pid, 'SIGKILL')
  await page.getByText(`replaces ${nodeId}`).waitFor()
})
