// @module-tag browser

import { randomBytes } from 'node:crypto'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { eventually } from '@conclave/testing'
import { startGateway } from 'conclave'
import { afterEach, beforeAll, expect, test } from 'vitest'
import { PATIENCE_MS } from './open-dashboard.ts'
import { takePicture } from './page-checks.ts'
import { LAPTOP, LONG, NAME, QueuePages } from './queue-pages.ts'

const HOUR_MS = 3_600_000

let pages: QueuePages

beforeAll(async () => {
  pages = await QueuePages.start()
  return () => pages.close()
})

afterEach(async () => expect(await pages.dashboard.reset()).toEqual([]))

test('queues - dead letters come in pages, and run again', async () => {
  const { page, cluster } = pages
  const input = join(pages.dashboard.folder.path, LONG)
  const queue = cluster.queue(NAME, { defaults: { attempts: 1 } })
  await queue.configure({ concurrency: 4, keyRateLimit: { max: 10, durationMs: 60_000 } })
  const letters = await queue.addMany(Array.from({ length: 12 }, () => ({ task: 'needsFile', input })))
  await queue.drained()
  await pages.open('#queues')
  await page.locator('.list').getByText(NAME, { exact: true }).click()
  await pages.heading(NAME)
  await page.getByText('10 in 1 min').waitFor()
  await pages.click('Next page')
  await page.getByRole('button', { name: 'Next page' }).waitFor({ state: 'hidden' })
  await pages.region('Dead letters').getByText('Error: no file').first().click()
  await page.getByText('Code: MISSING').waitFor()
  await pages.expectGoodLooks('dead-letters')
  writeFileSync(input, '')
  await pages.click(`Retry ${letters[0]!.id}`)
  await page.getByRole('button', { name: 'Dead 11' }).waitFor()
  await pages.click('Pause')
  await pages.heading(`${NAME} is paused`)
  await pages.click('Retry all')
  await pages.click('Retry 11 tasks')
  await page.getByRole('button', { name: 'Waiting 11' }).waitFor()
  await pages.click('Resume')
  expect(await Promise.all(letters.map(task => task.result()))).toEqual(letters.map(() => 'found'))
})

test('queues - the overview names a full queue and stalled tasks, and a task can be cancelled', async () => {
  const { page, cluster } = pages
  const queue = cluster.queue(LONG)
  const task = await queue.add(LONG, { [NAME]: NAME }, { orderKey: LONG })
  await queue.configure({ maxBytes: 100 })
  await pages.open('')
  await page.getByRole('link', { name: `${LONG} is full, or almost full` }).waitFor()
  await page
    .locator('.numbers > div', { hasText: 'Queued tasks' })
    .getByRole('definition')
    .getByText('1', { exact: true })
    .waitFor()
  await pages.click(`No node can run some tasks of ${LONG}`, 'link')
  await page.getByText(`${LONG} is stalled:`).waitFor()
  await page.getByText(JSON.stringify({ [NAME]: NAME }).slice(0, 50)).waitFor()
  await pages.expectGoodLooks('stalled')
  await page.getByRole('textbox', { name: 'An id or a key' }).fill(` ${task.id} `)
  await pages.click('Search')
  await pages.heading(`${LONG} waits for its turn`)
  await pages.expectGoodLooks('waiting-task')
  await pages.click('Cancel')
  await pages.click('Cancel for good')
  await pages.heading(`${LONG} was cancelled`)
  await expect(task.result()).rejects.toMatchObject({ code: 'TASK_CANCELLED' })
})

test('queue - failures are grouped and charted, and the actions of a group say what they touch', async () => {
  const { page, cluster } = pages
  const queue = cluster.queue('payments', { defaults: { attempts: 1 } })
  const refuse = (message: string): never => {
    throw new Error(message)
  }
  await using _ = await queue.work({ charge: refuse, refund: refuse }, { lead: false })
  await queue.addMany([
    ...[1, 2, 3].map(order => ({ task: 'charge', input: `order ${order} was refused` })),
    { task: 'charge', input: '<b>timeout</b>' },
    { task: 'refund', input: 'order 4 was refused' },
  ])
  await queue.drained()
  await pages.open('#queues/payments')
  const groups = pages.region('Dead letters, by error').getByRole('listitem')
  const refused = groups.filter({ hasText: 'charge Error: order # was refused' })
  await refused.getByText(/^First at \d\d:.*, last at \d\d:/).waitFor()
  expect(await groups.locator('.chip').allTextContents()).toEqual(['3', '1', '1'])
  await pages.region('Failures').getByText('Failed for good 5').waitFor()
  await pages.region('Tasks per second').locator('rect, path').first().waitFor({ state: 'attached' })
  await pages
    .region('Waiting time')
    .getByText(/Mean until the start \d/)
    .waitFor()
  await pages.expectGoodLooks('failure-groups')

  await refused.getByRole('link').first().click()
  await page.getByText('Only errors like').waitFor()
  await page.reload()
  await pages.region('Dead letters').getByText('Input "order 1 was refused"').waitFor()
  expect(await pages.region('Dead letters').getByRole('listitem').count()).toBe(3)

  await pages.click('Discard', 'button', groups.filter({ hasText: '<b>timeout</b>' }))
  await page.getByText('This will touch 1 task.').waitFor()
  expect((await queue.stats()).dead).toBe(5)
  await pages.click('Discard 1 task for good')
  await page.getByText('Discarded 1 task.').waitFor()

  await queue.pause()
  await pages.click('Retry', 'button', refused)
  await page.getByRole('combobox', { name: 'Start them' }).selectOption('over 24 h: one every 8 h')
  await pages.expectGoodLooks('bulk-dialog')
  await pages.click('Retry 3 tasks')
  await page.getByText('Retried 3 tasks.').waitFor()
  expect(await queue.stats()).toMatchObject({ waiting: 1, delayed: 2, dead: 1 })
})

test('queue - tasks in their backoff form a group that can run now', async () => {
  const { cluster, dashboard } = pages
  const input = join(dashboard.folder.path, 'late')
  const queue = cluster.queue('backoff', { defaults: { backoff: { delayMs: HOUR_MS } } })
  const tasks = await queue.addMany([1, 2].map(() => ({ task: 'needsFile', input })))
  await queue.add('needsFile', input, { delayMs: HOUR_MS })
  await eventually(async () => (await queue.stats()).delayed === 3)
  writeFileSync(input, '')
  await pages.open('#queues/backoff')
  await pages.click('Run now', 'button', pages.region('Waiting for another attempt, by error'))
  await pages.click('Run 2 tasks')
  expect(await Promise.all(tasks.map(task => task.result()))).toEqual(['found', 'found'])
})

test('queue - a key with a large backlog leads to its tasks, and the queue can be emptied and removed', async () => {
  const { page, cluster } = pages
  const queue = cluster.queue('tenants')
  await queue.pause()
  await queue.addMany([LONG, NAME, NAME, NAME, 'b', 'b'].map((key, input) => ({ task: 'echo', input, key })))
  await pages.open('#queues/tenants')
  const keys = pages.region('Keys with the largest backlog')
  await keys.waitFor()
  expect(await keys.getByRole('link').allTextContents()).toEqual([NAME, 'b', LONG])
  const namesake = await queue.add('echo', 'namesake', { id: NAME })
  await pages.click(NAME, 'link', keys)
  await pages.click('Cancel all matches')
  await pages.click('Cancel 3 tasks for good')
  await page.getByText('No task matches.').waitFor()
  await pages.click('Match own ids too')
  await page.getByText('Input "namesake"').waitFor()
  await pages.click('Skip own ids')
  await page.getByText('No task matches.').waitFor()
  expect(await namesake.cancel()).toBe(true)

  await page.getByRole('textbox', { name: 'Key', exact: true }).fill('b')
  await page.getByLabel('Since').fill('2020-01-31T09:00')
  await pages.click('Filter')
  await page.getByText('Input 5').waitFor()
  await page.getByRole('combobox', { name: 'Order' }).selectOption('Newest first')
  await page.waitForURL(/order=newest/)
  await page.reload()
  await page.getByText('Input 5').waitFor()
  expect(await page.locator('.queued .datum').allInnerTexts()).toEqual(['Input 5', 'Input 4'])
  expect(await page.getByLabel('Since').inputValue()).toBe('2020-01-31T09:00')
  await pages.expectGoodLooks('backlog')

  await pages.click('Empty')
  await pages.click('Drop 3 tasks for good')
  await page.getByRole('button', { name: 'Waiting 0' }).waitFor()
  await pages.click('Remove')
  await pages.click('Remove it with 0 tasks')
  await pages.heading('No such queue')
})

test('workers - the overview and the queue show each worker with its queues', async () => {
  const { page, cluster } = pages
  const handlers = { send: () => 'sent', [LONG]: () => 'long' }
  await using _ = await cluster.queue('mails').work(handlers, { concurrency: 20, lead: false })
  await using videos = await cluster.queue(`videos ${NAME}`).work(() => 'done', { concurrency: 2 })
  await videos.pause()
  await (await cluster.queue('mails').add('send', null)).result()
  await pages.open('')
  const workers = pages.region('Workers')
  await workers.getByRole('row', { name: `videos ${NAME} 2 slots paused` }).waitFor()
  await workers.getByRole('row', { name: 'mails 20 slots working' }).waitFor()
  await pages.expectGoodLooks('workers')
  await workers.getByRole('link').first().click()
  await page.getByRole('dialog').getByText('2 slots, paused').waitFor()
  await pages.expectGoodLooks('worker-card')
  await page.keyboard.press('Escape')
  await pages.click('mails', 'link', workers)
  await pages.heading('mails')
  await workers.getByRole('row', { name: /send.* 20 working/ }).waitFor()
  expect(await workers.getByRole('link').count()).toBe(1)
})

test('tokens - the pages work with each scope, and say what they hide', async () => {
  const { cluster, dashboard } = pages
  const task = await cluster.queue('private').add('needsFile', 'a secret', { key: 'a secret', attempts: 2 })
  await expect(task.result()).rejects.toThrow('no file')
  const [figures, read, add] = [0, 1, 2].map(() => randomBytes(24).toString('hex'))
  const tokensFile = join(dashboard.folder.path, 'tokens.json')
  const tokens = [
    { name: 'wall', scope: 'figures', token: figures },
    { name: 'ada', scope: 'read', token: read },
    { name: 'shop', scope: 'add', queues: ['private'], token: add },
  ]
  writeFileSync(tokensFile, JSON.stringify({ tokens }), { mode: 0o600 })
  await using gateway = await startGateway(cluster, { tokensFile })
  await using page = await dashboard.browser.newPage({ viewport: LAPTOP })
  page.setDefaultTimeout(PATIENCE_MS)
  const refused: string[] = []
  page.on('response', response => response.status() >= 400 && refused.push(response.url()))
  page.on('pageerror', error => refused.push(error.message))

  await page.goto(`${gateway.url}/?token=${figures}#queues/private`)
  await page.getByText('Figures only', { exact: true }).waitFor()
  await page.getByText('Inputs, results, errors and keys are hidden').waitFor()
  await page.getByRole('region', { name: 'Waiting time' }).waitFor()
  await takePicture(page, 'figures-queue')
  await page.getByRole('link', { name: `needsFile ${task.id}` }).click()
  await page.getByText('Inputs, results, errors and logs are hidden').waitFor()
  await page.getByText('Attempt 2 failed').waitFor()
  await takePicture(page, 'figures-task')
  expect(await page.locator('main').textContent()).not.toContain('a secret')
  for (const [view, hidden] of [
    ['Znodes', 'Znodes'],
    ['Services & locks', 'Services & locks'],
    ['Servers', 'Sessions'],
  ] as const) {
    await page.getByRole('link', { name: view, exact: true }).click()
    await page.getByText(`${hidden} are hidden`).waitFor()
  }

  await page.goto(`${gateway.url}/?token=${read}#tasks/${task.id}`)
  await page.getByText('Read only', { exact: true }).waitFor()
  await page.getByRole('region', { name: 'Input' }).getByText('a secret').waitFor()
  expect(await page.getByRole('main').getByRole('button').count()).toBe(0)
  expect(refused).toEqual([])

  await page.goto(`${gateway.url}/?token=${add}`)
  await page.getByText('Your token can only add tasks.').waitFor()
})
