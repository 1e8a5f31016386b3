/** @module-tag browser */

import { expect, onTestFinished, test } from 'vitest'
import { absenceScene } from '../hub/support/absence.ts'
import { launchBrowser, PATIENCE_MS } from './open-dashboard.ts'
import { brokenRules, PHONE, takePicture, tooWide } from './page-checks.ts'

test('dashboard - shows an absent worker everywhere, and declares it dead after a warning', async () => {
  await using absent = await absenceScene()
  const { nodeId, first, second, dashboardUrl } = absent
  const browser = await launchBrowser()
  onTestFinished(() => browser.close())
  const page = await browser.newPage({ viewport: { width: 1280, height: 800 } })
  page.setDefaultTimeout(PATIENCE_MS)
  const open = (address: string) => page.evaluate(`location.hash = ${JSON.stringify(address)}`)
  const button = page.getByRole('button', { name: 'Declare dead' })
  const sentence = new RegExp(`${nodeId} has been absent since .+, and its work moves by `)

  await page.goto(dashboardUrl)
  await open(`overview/${nodeId}`)
  const card = page.getByRole('dialog', { name: nodeId, exact: true })
  await card.waitFor()
  expect(await button.count()).toBe(0)
  await absent.cutOff()
  await card.getByText(sentence).waitFor()
  await card.getByRole('button', { name: 'Declare dead' }).waitFor()
  await takePicture(page, 'absent-overview')

  await open(`tasks/${first.id}`)
  await page.getByRole('heading', { name: 'is on an absent worker' }).waitFor()
  await page.getByText(sentence).waitFor()
  await takePicture(page, 'absent-task')
  await open('queues/q')
  await page.locator('.troubles').getByText(sentence).first().waitFor()
  await page.locator('.queued').getByText(sentence).first().waitFor()
  await page.locator('.backlog').getByText(sentence).waitFor()
  await page.getByText('2 min 50 s').waitFor()
  await takePicture(page, 'absent-queue')

  await open('overview')
  await page.getByRole('link', { name: `${nodeId} is absent` }).waitFor()
  const hubs = page.getByRole('region', { name: 'Hubs' })
  await hubs.getByText('the cluster stops while this machine is down').waitFor()
  await hubs.getByText('serves').waitFor()
  expect(await brokenRules(page)).toEqual([])
  await page.setViewportSize(PHONE)
  await button.click()
  const dialog = page.getByRole('dialog', { name: `Declare ${nodeId} dead` })
  await dialog.getByText('its exclusive tasks run twice at once').waitFor()
  await takePicture(page, 'absent-warning')
  expect(await tooWide(page)).toEqual([])
  expect((await first.info()).absence).toBeDefined()

  await absent.replace()
  await dialog.getByRole('button', { name: 'Its process has ended' }).click()
  expect(await second.result()).toBe('moved')
  await button.waitFor({ state: 'detached' })
})
