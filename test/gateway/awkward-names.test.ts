// @module-tag browser

import { ServiceRegistry } from '@conclave/discovery'
import { Config, Lock } from '@conclave/recipes'
import { eventually } from '@conclave/testing'
import { afterAll, afterEach, beforeAll, expect, test } from 'vitest'
import { AWKWARD_ZNODE_NAMES } from '../support/awkward-names.ts'
import { openDashboard, stopPolls, type OpenDashboard } from './open-dashboard.ts'

/** One name with the signs of all others. Browsers are slow, so most views get only this name. */
const NAME = `März <b>&amp; "it's" 100% %2F #1?a=b+c \\ 日本語`
const BIG = '1234567890123456789'

let dashboard: OpenDashboard
beforeAll(async () => void (dashboard = await openDashboard({ nodes: 1, slots: 1 })))
afterEach(async () => expect(await dashboard.reset()).toEqual([]))
afterAll(() => dashboard?.close())

function click(name: string): Promise<void> {
  return dashboard.page.getByRole('button', { name, exact: true }).click()
}

function fill(name: string, text: string): Promise<void> {
  return dashboard.page.getByRole('textbox', { name, exact: true }).fill(text)
}

function api(path: string, options?: RequestInit): Promise<Response> {
  return fetch(`${dashboard.url}api/v1${path}`, options)
}

async function expectRefusedNumber(): Promise<void> {
  await dashboard.page.getByText('that JavaScript would change').waitFor()
  expect(dashboard.complaints.splice(0)).toEqual([expect.stringContaining('400')])
}

test('jobs - a click opens the job that was clicked, and no other takes its place', async () => {
  const { page, url } = dashboard
  const ids = [NAME, 'März report', '__proto__', 'line\u2028separator', ' padded ']
  for (const [i, id] of [...ids, 'newest'].entries()) {
    await api(`/jobs?task=task${i}&needs=none&jobId=${encodeURIComponent(id)}`, { method: 'POST', body: '1' })
  }
  await page.goto(`${url}#jobs`)
  const results = page.getByRole('link', { name: 'Results' })
  for (const [i, id] of ids.entries()) {
    await page.locator('.list').getByText(`task${i}`, { exact: true }).click()
    await page.getByRole('heading', { name: `task${i}` }).waitFor()
    expect(await results.getAttribute('href')).toBe(`/api/v1/jobs/${encodeURIComponent(id)}/outcomes`)
  }
  await page.goto(`${url}#jobs/gone`)
  await page.getByRole('heading', { name: 'No such job' }).waitFor()
  expect(await results.count()).toBe(0)
})

test('jobs - the form keeps names, and never rounds a number', async () => {
  const { page, url } = dashboard
  const mode = page.getByRole('combobox', { name: 'As a' })
  await page.goto(`${url}#jobs`)
  await fill('Task', 'double')
  await fill('Input', BIG)
  await click('Call')
  await expectRefusedNumber()
  await mode.selectOption('schedule')
  await fill('Name', NAME)
  await fill('Cron', '0 3 1 1 *')
  await Promise.all([page.waitForResponse(response => response.status() === 400), click('Schedule')])
  await expectRefusedNumber()
  await fill('Input', `"${BIG}"`)
  await click('Schedule')
  await click(`Pause ${NAME}`)
  await page.getByRole('button', { name: `Resume ${NAME}` }).waitFor()
  expect(await (await api('/schedules')).json()).toMatchObject([{ name: NAME, input: BIG }])
  await mode.selectOption('job')
  await fill('Job id', `${NAME} 2`)
  await fill('Inputs, one per line', '1\n  \n2\n')
  await click('Submit')
  await page.locator(`a[href="/api/v1/jobs/${encodeURIComponent(`${NAME} 2`)}/outcomes"]`).waitFor()
})

test('znodes - each awkward name can be opened', async () => {
  const { page, url, zk } = dashboard
  await page.setViewportSize({ width: 1280, height: 2400 })
  await zk.create('/a')
  const names = AWKWARD_ZNODE_NAMES.toSorted()
  for (const [i, name] of names.entries()) await zk.create(`/a/${name}`, `data ${i}.`)
  await page.goto(`${url}#znodes/a/${encodeURIComponent(names[0]!)}`)
  const rows = page.locator('[role=treeitem][aria-level="3"]')
  for (const [i, name] of names.entries()) {
    expect(await rows.nth(i).textContent()).toBe(name)
    await rows.nth(i).dispatchEvent('click')
    await page.getByText(`data ${i}.`).waitFor()
  }
})

test('znodes - create, edit, search, import and delete', async () => {
  const { page, url, zk } = dashboard
  const path = `/${NAME}`
  await page.goto(`${url}#znodes`)
  await stopPolls(page)
  await click('Create')
  await fill('Path', path)
  await fill('Data', '{}')
  await click('Create the znode')
  await click('Edit')
  await fill(`Data of ${path}`, `{"id": ${BIG}}`)
  await click('Save')
  await page.getByRole('button', { name: 'Edit' }).waitFor()
  expect(String((await zk.getData(path)).data)).toBe(`{"id":${BIG}}`)

  const exported = await api(`/znodes/export?path=${encodeURIComponent(path)}`)
  const buffer = Buffer.from(`\ufeff${await exported.text()}`.replace('\n', '\r\n\r\n'))
  await click('Import')
  await page
    .getByLabel('File of an export')
    .setInputFiles({ name: 'a.ndjson', mimeType: 'text/plain', buffer })
  const submit = page.locator('form').getByRole('button', { name: 'Import' })
  await submit.click()
  await page.getByText('the import has changed nothing').waitFor()
  expect(dashboard.complaints.splice(0)).toEqual([expect.stringContaining('409')])
  await fill('As', `${path} copy`)
  await submit.click()
  await page.getByText('1 znode created').waitFor()
  await click('Close')

  await page.getByRole('searchbox').fill(`${NAME} copy`)
  await page.keyboard.press('Enter')
  await click(`${path} copy`)
  await page.getByRole('heading', { name: `${path} copy` }).waitFor()
  await click('Delete')
  await page.locator('.btn.kill').click()
  await eventually(async () => (await zk.exists(`${path} copy`)) === null)
  expect(await zk.exists(path)).not.toBeNull()
})

test('services, locks and configuration - names stay text, and numbers keep their digits', async () => {
  const { page, url, zk } = dashboard
  const registry = new ServiceRegistry(zk, '/services')
  await using _registration = await registry.register({
    serviceName: NAME,
    id: NAME,
    address: 'a',
    tags: [NAME],
  })
  await using _lease = await new Lock(zk, `/locks/${NAME}`, { owner: `${NAME} owner` }).acquire()
  const config = new Config(zk, NAME)
  await config.set({ id: 1 })
  await page.goto(`${url}#services`)
  await page.getByText(`${NAME} owner`).waitFor()
  await page.locator('td.writes button').click()
  await eventually(async () => (await registry.list(NAME))[0]?.status === 'outOfService')

  await click('Edit')
  await fill(`Value of ${NAME}`, `{"id": ${BIG}}`)
  await click('Save')
  await expectRefusedNumber()
  await fill(`Value of ${NAME}`, '{"id": 2}')
  await click('Save')
  await page.getByText('id: 1 -> 2').waitFor()
  await zk.setData(config.path, `{"id":${BIG}}`)
  await page.getByText('is shown rounded').waitFor()
  expect(await page.getByRole('button', { name: 'Edit' }).count()).toBe(0)
})
