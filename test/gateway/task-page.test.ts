// @module-tag browser

import { EventEmitter, once } from 'node:events'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { RetryLaterError, type TaskContext } from 'conclave'
import { afterEach, beforeAll, expect, test } from 'vitest'
import { PHONE, README_PICTURES } from './page-checks.ts'
import { LAPTOP, NAME, QueuePages } from './queue-pages.ts'

let pages: QueuePages

beforeAll(async () => {
  pages = await QueuePages.start()
  return () => pages.close()
})

afterEach(async () => expect(await pages.dashboard.reset()).toEqual([]))

const CARD_ERRORS = ['500 after charging', 'read ECONNRESET', '409 duplicate']

interface Order {
  readonly card: string
}

/** A shop whose payment fails in another way at each attempt, unless the card is the spare one. */
function shop(reserved: string[]) {
  return {
    receipt: () => ({ sent: true }),
    async checkout({ card }: Order, { attempt, log, progress, step, spawn, waitFor }: TaskContext) {
      await step('reserve', () => ({ reservation: reserved.push(card) }))
      await step('charge', () => {
        log(`POST /charges with ${card}`)
        if (card === 'spare') return { charge: 'ch_81' }
        progress({ request: attempt })
        throw new Error(CARD_ERRORS[attempt - 1])
      })
      await spawn('mail', 'receipt', card)
      return waitFor('shipped')
    },
  }
}

test('task - its page and its queue say why it waits, and buttons end each wait', async () => {
  const { page, cluster } = pages
  const queue = cluster.queue('throttled')
  let calls = 0
  await using _ = await queue.work(
    () => {
      if (++calls === 1) throw new RetryLaterError({ delayMs: 1_800_000_000, scope: 'key' })
    },
    { lead: false },
  )
  await queue.configure({ rateLimit: { max: 1, durationMs: 3_600_000 } })
  await queue.add('sync', 1, { orderKey: `${NAME} 2` })
  await queue.drained()
  await queue.pause()
  const task = await queue.add('sync', 2, { orderKey: `${NAME} 2` })
  await pages.open(`#tasks/${task.id}`)
  await page.getByText(`a RetryLaterError has stopped the key (${NAME} 2), until`).waitFor()
  await pages.expectGoodLooks('waiting-task')
  await pages.click('Resume the queue')
  await pages.open('#queues/throttled')
  await pages.heading('throttled')
  await pages.click('Lift the limit')
  await pages.click('Lift it for the whole queue')
  await pages.click('End the wait')
  await task.result()
  expect(calls).toBe(3)
})

test('task - the search finds order 17, its page tells what happened, and a corrected input fixes it', async () => {
  const { page, cluster } = pages
  const queue = cluster.queue('orders')
  await using _ = await queue.work(shop([]), { lead: false })
  const input = { customer: 'ada@example.com', amount: 4200, card: 'visa' }
  const task = await queue.add('checkout', input, { id: 'order-17', key: 'ada', backoff: { delayMs: 100 } })
  await expect(task.result()).rejects.toThrow('409 duplicate')
  await pages.open('#queues')
  await pages.heading('Settings')
  await page.keyboard.press('/')
  await page.getByRole('dialog').getByRole('textbox').fill('order-17')
  await page.keyboard.press('Enter')
  await pages.heading('checkout order-17 is a dead letter')
  const timeline = pages.region('Timeline')
  await timeline.getByText('Attempts and workers').click()
  const attempts = timeline.locator('.attempts').getByRole('listitem')
  expect(await attempts.locator('.bad').allTextContents()).toEqual(CARD_ERRORS.map(text => `Error: ${text}`))
  await attempts.nth(1).getByText('Last progress {"request":2}').waitFor()
  await pages.region('Logs').getByText('attempt 3').first().waitFor()
  expect(await pages.region('Logs').getByText('POST /charges with visa').count()).toBe(3)
  await page.getByText('First failure, in step “charge”: Error: 500 after charging').waitFor()
  await pages.expectGoodLooks('dead-task')

  await pages.click('Edit and retry')
  await page.getByRole('textbox', { name: 'Input' }).fill('{"card":')
  await page.getByText('The input must be JSON').waitFor()
  expect(await page.getByRole('button', { name: 'Retry the task' }).isDisabled()).toBe(true)
  await page.getByRole('textbox', { name: 'Input' }).fill(JSON.stringify({ ...input, card: 'spare' }))
  await pages.expectGoodLooks('retry-dialog')
  await pages.click('Retry the task')
  await timeline.getByText('shipped', { exact: true }).waitFor()
  await timeline.getByText(/^Retried by/).waitFor()
  await pages.region('Input').getByText('"card": "spare"').waitFor()
  await pages.click('Send')
  await pages.heading('checkout order-17 has succeeded')
})

async function failures(): Promise<string[]> {
  return pages.region('Failures').locator('summary').allInnerTexts()
}

test('task - a flow appears as its steps, below the first failure of a step with its own attempts', async () => {
  const { page, cluster } = pages
  const queue = cluster.queue('shop')
  const answers = [...CARD_ERRORS]
  const checkout = async ({ card }: Order, { log, step, sleep }: TaskContext): Promise<void> => {
    await step('reserve', () => ({ reservation: 81 }))
    await sleep('grace period', 200)
    const charge = (): never => {
      log(`POST /charges with ${card}`)
      throw new Error(answers.shift())
    }
    await step('charge', charge, { attempts: 3, backoff: { delayMs: 3_600_000 } })
  }
  await using _ = await queue.work({ checkout }, { lead: false })
  await queue.add('checkout', { customer: 'ada@example.com', amount: 4200, card: 'visa' }, { id: 'order-17' })
  await pages.open('#tasks/shop/order-17')
  for (const error of CARD_ERRORS.slice(0, 2)) {
    await page.getByText(`Last failure, in step “charge”: Error: ${error}`).waitFor()
    await page.getByText('It waits for the next attempt of a step').waitFor()
    await pages.click('Run now')
  }
  await pages.heading('checkout order-17 is a dead letter')
  await pages.expectGoodLooks('flow')
  expect(await failures()).toEqual([
    'First failure, in step “charge”: Error: 500 after charging',
    'Last failure, in step “charge”: Error: 409 duplicate',
  ])
  const timeline = pages.region('Timeline')
  const titles = (): Promise<string[]> => timeline.locator('.what b:visible').allInnerTexts()
  const steps = ['Added', 'reserve', 'grace period', 'charge', 'Changed', 'Changed']
  expect(await titles()).toEqual(steps)
  if (README_PICTURES !== undefined) await page.screenshot({ path: join(README_PICTURES, 'task.png') })
  await timeline.getByText('Attempts and workers').click()
  expect(await titles()).toEqual([...steps, 'Parked', 'Parked', 'Failed'])
  expect(await page.getByText('Attempt 1').count()).toBe(1)
})

test('task - a flow shows the first failure of the child that has stopped it', async () => {
  const queue = pages.cluster.queue('parents')
  const handlers = {
    checkout: (_: null, { spawn }: TaskContext) => spawn('payment', 'charge', null),
    charge(_: null, { attempt }: TaskContext): never {
      throw new Error(CARD_ERRORS[attempt - 1])
    },
  }
  await using _ = await queue.work(handlers, { lead: false })
  const task = await queue.add('checkout', null)
  await expect(task.result()).rejects.toThrow('409 duplicate')
  await pages.open(`#tasks/${task.id}`)
  await pages.page.getByText('First failure, in child “payment”: Error: 500 after charging').waitFor()
  expect((await failures()).slice(1)).toEqual([
    expect.stringMatching(/^Last failure, in child “payment”: .*409/),
  ])
})

test.each([
  ['has succeeded', 0, 'Remove for good'],
  ['is delayed', 3_600_000, 'Cancel and remove for good'],
])('task - a button removes a task that %s, and frees its id', async (state, delayMs, confirmation) => {
  const queue = pages.cluster.queue(`removed ${delayMs}`)
  const task = await queue.add('echo', 1, { id: 'once', delayMs })
  await pages.open(`#tasks/${task.id}`)
  await pages.heading(`echo once ${state}`)
  await pages.click('Remove')
  await pages.click(confirmation)
  await pages.heading(queue.name)
  expect((await queue.add('echo', 2, { id: 'once' })).id).not.toBe(task.id)
  // A poll of the page can meet the removal.
  const complaints = await pages.dashboard.reset()
  expect(complaints.filter(text => !(text.includes('404') && text.includes(task.id)))).toEqual([])
})

test('task - a schedule runs by hand, and its task shows its options, its start and its progress', async () => {
  const { page, cluster } = pages
  const queue = cluster.queue('yearly')
  const report = (_: unknown, { progress, signal }: TaskContext) => (progress(0.25), once(signal, 'abort'))
  const worker = await queue.work({ report }, { lead: false })
  const options = { queue: 'yearly', attempts: 7, backoff: { delayMs: 5_000, jitter: false } }
  await cluster.schedule('report', '0 3 1 1 *', 'report', null, options)
  await pages.open('#jobs')
  await pages.heading('Schedules')
  await pages.expectGoodLooks('schedules')
  await pages.click('Run now: report')
  await pages.region('Progress').getByText('0.25').waitFor()
  expect(await pages.region('Details').innerText()).toMatch(
    /Started.*Attempts allowed\s+7\s+Backoff\s+5.*, exact/s,
  )
  await pages.open('#queues/yearly?state=running')
  await page.getByText('Progress 0.25').waitFor()
  await cluster.schedules.remove('report')
  await worker.close({ timeoutMs: 0 })
  await queue.empty()
})

test('task - an own id has an address, and a retry can begin at a chosen step', async () => {
  const { page, cluster } = pages
  const queue = cluster.queue('rewound')
  const reserved: string[] = []
  await using _ = await queue.work(shop(reserved), { lead: false })
  const id = `a/${NAME}`
  const task = await queue.add('checkout', { card: NAME }, { id, attempts: 1 })
  await expect(task.result()).rejects.toThrow('500')
  await pages.open(`#tasks/rewound/${encodeURIComponent(id)}`)
  await pages.heading(`checkout ${id} is a dead letter`)
  await pages.region('Logs').getByText(`POST /charges with ${NAME}`).waitFor()
  await pages.click('Edit and retry')
  await page.getByRole('combobox', { name: 'Begin with' }).selectOption('reserve')
  await pages.click('Retry the task')
  await pages.region('Timeline').getByText('Value {"reservation":2}').waitFor()
  expect(reserved).toEqual([NAME, NAME])
})

test('task - a delayed task is changed and run now, and its logs are live', async () => {
  const { page, cluster } = pages
  const queue = cluster.queue('reports')
  const signals = new EventEmitter()
  const render = async (input: unknown, { log, signal }: TaskContext): Promise<unknown> => {
    log('first page')
    await once(signals, 'next', { signal })
    log('<img src=x> second page')
    await once(signals, 'next', { signal })
    return input
  }
  await using _ = await queue.work({ render }, { lead: false })
  const task = await queue.add('render', { at: new Date(0) }, { delayMs: 3_600_000, encoding: 'rich' })
  await pages.open(`#tasks/${task.id}`)
  await pages.click('Change')
  await page.getByLabel('Start at').fill('2999-01-31T09:00')
  await page.getByLabel('Priority').fill('7')
  await pages.click('Save')
  await page.getByText('It is due at 31/01/2999, 09:00:00.').waitFor()
  // The input was not edited, so it keeps its date.
  const dueAtMs = new Date(2999, 0, 31, 9).getTime()
  expect(await task.info()).toMatchObject({ priority: 7, dueAtMs, input: { at: new Date(0) } })
  await pages.click('Change')
  await page.getByRole('textbox', { name: 'Input' }).fill('{"pages": 2}')
  await pages.click('Save')
  await pages.region('Input').getByText('"pages": 2').waitFor()
  await pages.click('Run now')
  await pages.heading('render is running')
  await pages.region('Logs').getByText('first page').waitFor()
  signals.emit('next')
  await pages.region('Logs').getByText('<img src=x> second page').waitFor()
  await pages.region('Timeline').getByText('Attempt 1 running').waitFor()
  await pages.expectGoodLooks('running-task')
  signals.emit('next')
  await pages.region('Result').getByText('"pages": 2').waitFor()
})

test('task - a step shows its failed attempts', async () => {
  const queue = pages.cluster.queue('steps')
  let runs = 0
  const flaky = (): number => {
    if (++runs < 3) throw new Error(`run ${runs} failed`)
    return runs
  }
  const sync = (_input: null, { step }: TaskContext) => step('fetch', flaky, { attempts: 3 })
  await using _ = await queue.work({ sync }, { lead: false })
  const task = await queue.add('sync', null)
  await pages.open(`#tasks/${task.id}`)
  await pages.heading('sync has succeeded')
  const step = pages.region('Timeline').getByRole('listitem').filter({ hasText: 'fetch step' })
  expect(await step.locator('.datum').allInnerTexts()).toEqual([
    'Attempt 1 Error: run 1 failed',
    'Attempt 2 Error: run 2 failed',
    'Value 3',
  ])
})

test('search - a key finds its tasks in all queues, and an unknown text finds nothing', async () => {
  const { page, cluster } = pages
  const later = { delayMs: 3_600_000 }
  await cluster.queue('one').add('echo', 1, { ...later, key: NAME })
  await cluster.queue('two').add('echo', 2, { ...later, orderKey: NAME })
  await cluster.queue('three').add('echo', 3, { ...later, id: NAME })
  const search = async (text: string): Promise<void> => {
    await page.getByRole('textbox', { name: 'An id or a key' }).fill(text)
    await pages.click('Search')
  }
  await pages.open('#queues')
  await search(NAME)
  await pages.heading(`Tasks with the id or key ${NAME}`)
  await page.reload()
  await pages.region('By id').getByText('Input 3').waitFor()
  const inputs = await pages.region('By key, the newest first').locator('.datum').allInnerTexts()
  expect(inputs.toSorted()).toEqual(['Input 1', 'Input 2'])
  await pages.expectGoodLooks('search')
  await search('nobody')
  await pages.heading('No task has the id or key nobody')
})

test('task - the timeline has values, errors and children, and the form sends an event', async () => {
  const { page, cluster } = pages
  const task = await cluster.queue('albums').add('publish', { photos: [NAME, 'broken.png'], embargoMs: 300 })
  await pages.open(`#tasks/${task.id}`)
  const steps = pages.region('Timeline')
  await steps.getByText('TypeError: broken.png is no image').waitFor()
  await steps.getByText('"album":7').waitFor()
  await steps.getByText('At most until').waitFor()
  await pages.expectGoodLooks('parked-task')
  await pages.click(`resize ${NAME}`, 'link')
  await pages.heading('resize has succeeded')
  await pages
    .region('Result')
    .getByText(JSON.stringify(`small ${NAME}`))
    .waitFor()
  await pages.click(task.id, 'link')
  await page.getByRole('textbox', { name: 'Value' }).fill('"ann"')
  await pages.click('Send')
  await pages.heading('publish has succeeded')
  expect(await task.result()).toBe('approved by ann')
})

test('task - a map leads to its job and back, and a large result is listed with its size', async () => {
  const { page, cluster } = pages
  const task = await cluster.queue('galleries').add('gallery', ['a.png', 'broken.png', 'b.png'])
  await page.setViewportSize({ ...PHONE, height: 400 })
  await pages.open(`#tasks/${task.id}`)
  await page.getByText('3 tasks, 1 failed').waitFor()
  await pages.click('thumbnails', 'link')
  await page.getByText('until its task has an outcome').waitFor()
  await page.waitForFunction(`document.querySelector('h1').getBoundingClientRect().bottom < innerHeight`)
  await pages.click(task.id, 'link')
  await pages.click('Send')
  await pages.heading('gallery has succeeded')
  await page.setViewportSize(LAPTOP)
  await pages.click('galleries', 'link')
  await pages.click('Succeeded')
  await page.getByText('Result 300 KiB, too large to show.').waitFor()
  await pages.expectGoodLooks('outcomes')
  const [download] = await Promise.all([page.waitForEvent('download'), pages.click('Download', 'link')])
  expect(JSON.parse(readFileSync(await download.path(), 'utf8')).value).toHaveLength(300 * 1024)
})
