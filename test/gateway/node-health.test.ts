// @module-tag browser

import { join } from 'node:path'
import { joinCluster } from 'conclave'
import { expect, onTestFinished, test } from 'vitest'
import { openDashboard } from './open-dashboard.ts'

test('overview - the page says why a node with a failing check is idle, until it recovers', async () => {
  const { page, folder, complaints, close } = await openDashboard({ nodes: 1, slots: 1 })
  onTestFinished(close)
  let isFull = true
  const check = () => {
    if (isFull) throw new Error('the disk is <full>')
  }
  await using node = await joinCluster({
    connect: `embedded:${join(folder.path, 'data')}`,
    health: { check, intervalMs: 50, timeoutMs: 60_000 },
  })
  const warning = page.locator('main', { hasText: new RegExp(`${node.id} .*no tasks.*the disk is <full>`) })
  await warning.waitFor()
  await page.locator('.node.sick').click()
  await page.getByRole('dialog').getByText('a health check fails: the disk is <full>').waitFor()
  isFull = false
  await warning.waitFor({ state: 'detached' })
  expect(complaints).toEqual([])
})
