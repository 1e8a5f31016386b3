import { readdirSync } from 'node:fs'
import { createServer } from 'node:http'
import { join } from 'node:path'
import { DurableRegistry, ServiceCatalog } from '@conclave/discovery'
import { TtlLocks } from '@conclave/recipes'
import type { ClusterView } from '@conclave/gateway'
import { eventually, TestProcess, type TemporaryFolder } from '@conclave/testing'
import { connectCluster, EmbeddedEngine, startGateway, ZooKeeper } from 'conclave'
import type { Browser, Page } from 'playwright-core'
import { afterEach, beforeAll, beforeEach, expect, test } from 'vitest'
import { openDashboard, program, stopPolls, type OpenDashboard } from './open-dashboard.ts'
import { brokenRules, README_PICTURES, showsStopwatch } from './page-checks.ts'
import { causeDeadlock, registerInstances, runJob, storeLimits } from './scenes.ts'

/** The picture of the overview has more nodes, and a job. */
const PICTURE = README_PICTURES && join(README_PICTURES, 'overview.png')
const NODES = PICTURE === undefined ? 3 : 7
const SLOTS = PICTURE === undefined ? 1 : 4

let dashboard: OpenDashboard
let folder: TemporaryFolder
let url: string
let zk: ZooKeeper
let browser: Browser
let page: Page
let complaints: string[]

beforeAll(async () => {
  dashboard = await openDashboard({ nodes: NODES, slots: SLOTS })
  ;({ folder, url, zk, browser, page, complaints } = dashboard)
  return () => dashboard.close()
})

// Each test starts at the overview of a healthy, empty cluster.
beforeEach(async () => {
  await page.goto(url)
  await page.getByRole('heading', { name: `leads ${NODES - 1} workers` }).waitFor()
})

afterEach(async () => expect(await dashboard.reset()).toEqual([]))

const options = { tags: ['browser'] }

function engine(): EmbeddedEngine {
  return new EmbeddedEngine(join(folder.path, 'data'))
}

test(
  'overview - it shows the leader, and who takes over when it is killed',
  { tags: ['browser', 'ci'] },
  async () => {
    const headline = page.locator('h1')
    await headline.getByText(`leads ${NODES - 1} workers on 1 host`).waitFor()
    if (PICTURE !== undefined) {
      const body = '50\n'.repeat(10_000)
      await fetch(`${url}api/v1/jobs?task=waits`, { method: 'POST', body })
      await page.getByText(/is 1\d % done/).waitFor()
    }
    const [leader] = (await headline.textContent())!.split(' ')
    // The stopwatch disappears by itself, so the page looks for it in each frame.
    const stopwatch = page.waitForFunction(() => document.querySelector('.stopwatch') !== null)
    await page.getByRole('button', { name: 'Kill the leader' }).click()
    await stopwatch
    await page.getByRole('listitem').getByText(`${leader} has died`).waitFor()
    await page.getByRole('listitem').getByText('takes over').waitFor()
    await page.getByText(`replaces ${leader}`).waitFor()
    await headline.getByText(`leads ${NODES - 1} workers on 1 host`).waitFor()
    expect(await headline.textContent()).not.toContain(leader)
    await page.reload()
    await page.getByText(`replaces ${leader}`).waitFor()
    expect(await showsStopwatch(page)).toBe(false)
    if (PICTURE === undefined) return
    await page.getByText(/is 3\d % done/).waitFor()
    await page.screenshot({ path: PICTURE })
  },
)

test('queues - a dead letter leads from the overview to its input and error', options, async () => {
  const body = JSON.stringify({ task: 'fails', input: 'a letter', attempts: 1 })
  await fetch(`${url}api/v1/queues/mails/tasks`, { method: 'POST', body })
  await page.locator('[data-column="Dead letters"]').getByRole('link', { name: '1' }).waitFor()
  await page.getByRole('link', { name: '1 dead letter in mails' }).click()
  await page.getByText('Input "a letter"').waitFor()
  await page.locator('.queued').getByText('RangeError: no luck with a letter').waitFor()
  await page.getByRole('button', { name: 'Discard all' }).click()
  await page.getByRole('button', { name: 'Discard 1 task for good' }).click()
  await page.getByText('There are none.').waitFor()
  await page.keyboard.press('1')
  await page.getByRole('heading', { name: `leads ${NODES - 1} workers` }).waitFor()
  await page.getByRole('link', { name: '1 dead letter in mails' }).waitFor({ state: 'detached' })
  expect(await (await fetch(`${url}api/v1/queues/mails`)).json()).toMatchObject({ failed: 1, dead: 0 })
})

test('overview - the keyboard reaches each node', options, async () => {
  await page.locator('.node.leader').focus()
  await page.keyboard.press('ArrowRight')
  await page.keyboard.press('Enter')
  await page.getByRole('dialog').getByText('Watches').waitFor()
  await page.keyboard.press('Escape')
  await page.getByRole('dialog').waitFor({ state: 'detached' })
  // The focus is where it was.
  await page.locator('.node:focus').waitFor()
})

test('overview - a node can be drained, and the cluster scaled', options, async () => {
  await page.getByRole('button', { name: 'Scale' }).click()
  await page.getByRole('button', { name: 'Let each agent decide' }).click()
  await page.getByRole('button', { name: 'Remove the target' }).click()
  await page.getByRole('button', { name: 'Let each agent decide' }).waitFor({ state: 'detached' })
  await page.locator('.node.worker').first().click()
  await page.getByRole('dialog').getByRole('button', { name: 'Drain' }).click()
  const workAgain = page.getByRole('button', { name: /^Let node-\w+ work again$/ })
  await workAgain.click()
  await workAgain.waitFor({ state: 'detached' })
  await page.keyboard.press('Escape')
})

test('jobs - a task can be called, and a schedule paused and removed', options, async () => {
  const body = JSON.stringify({ times: '0 3 1 1 *', task: 'double' })
  await fetch(`${url}api/v1/schedules/yearly`, { method: 'PUT', body })
  await page.keyboard.press('2')
  await page.getByRole('textbox', { name: 'Task' }).fill('double')
  await page.getByRole('textbox', { name: 'Input' }).fill('21')
  await page.getByRole('button', { name: 'Call' }).click()
  await page.getByRole('status').getByText('42').waitFor()
  await page.getByRole('button', { name: 'Pause yearly' }).click()
  await page.getByRole('button', { name: 'Resume yearly' }).waitFor()
  await page.getByRole('button', { name: 'Remove yearly' }).click()
  await page.getByRole('heading', { name: 'Schedules' }).waitFor({ state: 'detached' })
})

test('jobs - a job appears with its progress, and can be cancelled', options, async () => {
  const body = JSON.stringify('/does/not/exist')
  await fetch(`${url}api/v1/jobs?task=waitsForFile`, { method: 'POST', body })
  await page.keyboard.press('2')
  await page.getByRole('heading', { name: 'waitsForFile is 0 % done' }).waitFor()
  await page.getByRole('button', { name: 'Cancel' }).click()
  await page.getByRole('heading', { name: 'waitsForFile was cancelled' }).waitFor()
  await page.getByRole('button', { name: 'Remove' }).click()
  await page.getByRole('heading', { name: 'No jobs yet' }).waitFor()
})

test('jobs - a running job shows its threads, and why tasks have failed', options, async () => {
  const lines = [...Array.from({ length: 20 }, (_, i) => i), '"/does/not/exist"'].join('\n')
  await fetch(`${url}api/v1/jobs?task=failsOrWaits&attempts=1`, { method: 'POST', body: lines })
  // The threads appear in the middle of a click, and must not move its target.
  let showThreads
  const isPressed = new Promise(resolve => (showThreads = resolve))
  await page.route('**/recent-tasks', route => isPressed.then(() => route.continue()), { times: 1 })
  await page.keyboard.press('2')
  await page.getByText('20 tasks failed').click()
  await page.getByText('no luck with').first().hover()
  await page.mouse.down()
  showThreads()
  await page.getByRole('heading', { name: 'Tasks in the last 2 seconds' }).waitFor()
  await page.mouse.up()
  await page.getByText('RangeError: no luck with').waitFor()
  await page.getByRole('button', { name: 'Pause' }).click()
  await page.getByRole('heading', { name: 'is paused at 95 %' }).waitFor()
  await page.getByRole('button', { name: 'Resume' }).click()
  await page.getByRole('heading', { name: 'is 95 % done' }).waitFor()
  await page.getByRole('button', { name: 'Cancel' }).click()
  await page.getByRole('heading', { name: 'was cancelled' }).waitFor()
  await page.getByRole('button', { name: 'Retry' }).click()
  await page.getByRole('button', { name: 'Cancel' }).click()
  await page.getByRole('heading', { name: 'was cancelled' }).waitFor()
})

test('jobs - the task log follows the end, and counts the events that were dropped', options, async () => {
  // These tasks tell more than the 500 events that the page keeps.
  const lines = [...Array.from({ length: 300 }, (_, i) => i), '"/does/not/exist"'].join('\n')
  await fetch(`${url}api/v1/jobs?task=tellsOrWaits`, { method: 'POST', body: lines })
  await page.goto(`${url}#jobs`)
  await page.getByText(/^\d+ events dropped$/).waitFor()
  const log = page.getByRole('log')
  const distanceToEnd = (): Promise<number> =>
    log.evaluate(({ scrollHeight, scrollTop, clientHeight }) => scrollHeight - scrollTop - clientHeight)
  expect(await distanceToEnd()).toBeLessThan(2)
  // This event scrolls nothing, so the log must stop before any movement.
  await log.dispatchEvent('wheel', { deltaY: -1 })
  await page.getByRole('button', { name: 'Follow' }).click()
  await log.focus()
  await page.keyboard.press('Home')
  // The browser scrolls there in steps. A click between two of them would stop nothing.
  await eventually(() => log.evaluate(({ scrollTop }) => scrollTop === 0))
  await page.getByRole('button', { name: 'Follow' }).click()
  await eventually(async () => (await distanceToEnd()) < 2)
  await page.getByRole('button', { name: 'Cancel' }).click()
  await page.getByRole('heading', { name: 'was cancelled' }).waitFor()
})

test.each([
  { view: 'jobs', selector: '[role=log]' },
  { view: 'znodes', selector: '.tree' },
])('$view - a scroll event may arrive after the view has changed', options, async ({ view, selector }) => {
  if (view === 'jobs') await runJob(url, 'task=tells', [1])
  await page.goto(`${url}#${view}`)
  const list = await page.waitForSelector(selector)
  await page.keyboard.press('1')
  await page.locator(selector).waitFor({ state: 'detached' })
  await list.evaluate(element => element.dispatchEvent(new Event('scroll')))
  expect(complaints).toEqual([])
})

test('overview - a node can be restarted, and another one isolated', options, async () => {
  await page.locator('.node.worker:not(.next)').click()
  const restarted = await page.getByRole('dialog').getByRole('heading').textContent()
  await page.getByRole('button', { name: 'Restart' }).click()
  // The card closes when its node has left.
  await page.getByRole('dialog').waitFor({ state: 'detached' })
  const { events } = (await (await fetch(`${url}api/v1/cluster`)).json()) as ClusterView
  expect(events).toContainEqual(expect.objectContaining({ kind: 'left', nodeId: restarted }))
  await page.getByRole('button', { name: 'Isolate a worker' }).click()
  await page.getByRole('region', { name: 'Troubles' }).getByText('cannot be reached').waitFor()
})

test('znodes - data can be edited, and a conflict shows both versions', options, async () => {
  const write = (method: string, data: string): Promise<Response> =>
    fetch(`${url}api/v1/znodes?path=/limits`, { method, body: JSON.stringify({ data }) })
  await write('POST', '{"rate":1}')
  await page.keyboard.press('3')
  await page.getByRole('treeitem', { name: 'limits' }).click()
  await page.getByRole('heading', { name: '/limits' }).waitFor()
  await page.getByRole('button', { name: 'Edit' }).click()
  await write('PUT', '{"rate":2}')
  await page.getByRole('textbox', { name: 'Data of /limits' }).fill('{"rate": 3}')
  await page.getByRole('button', { name: 'Save' }).click()
  await page.getByRole('alert').getByText('"rate": 2').waitFor()
  // The browser reports the refused request, too.
  expect(complaints.splice(0)).toEqual([expect.stringContaining('409 (Conflict)')])
  await page.getByRole('button', { name: 'Replace it by yours' }).click()
  await page.getByText('"rate": 3').waitFor()
  await page.getByRole('button', { name: 'Hex' }).click()
  await page.getByText('7b 22 72 61').waitFor()
})

test('znodes - they can be created, found, exported, deleted and imported', options, async () => {
  await page.goto(`${url}#znodes`)
  await stopPolls(page)
  await page.getByRole('button', { name: 'Create' }).click()
  await page.getByRole('textbox', { name: 'Path' }).fill('/colours')
  await page.getByRole('textbox', { name: 'Data' }).fill('green')
  await page.getByRole('button', { name: 'Create the znode' }).click()
  await page.getByRole('heading', { name: '/colours' }).waitFor()
  const search = page.getByRole('searchbox')
  await search.fill('GREEN')
  await search.press('Enter')
  await page.getByRole('button', { name: '/colours' }).waitFor()
  await search.fill('')
  await search.press('Enter')
  const [download] = await Promise.all([
    page.waitForEvent('download'),
    page.getByRole('link', { name: 'Export' }).click(),
  ])
  await page.getByRole('button', { name: 'Delete' }).click()
  await page.getByRole('button', { name: 'Delete for good' }).click()
  await page.getByRole('treeitem', { name: 'colours' }).waitFor({ state: 'detached' })
  await page.getByRole('button', { name: 'Import' }).click()
  await page.getByLabel('File of an export').setInputFiles(await download.path())
  await page.getByRole('textbox', { name: 'As' }).fill('/paints')
  await page.getByRole('button', { name: 'Import' }).last().click()
  await page.getByText('1 znode created, 0 existed.').waitFor()
  await page.getByRole('button', { name: 'Close' }).click()
  await page.getByRole('treeitem', { name: 'paints' }).waitFor()
})

test('znodes - the keyboard moves through the tree, also among 10,000 children', options, async () => {
  await zk.create('/many', null)
  const names = Array.from({ length: 10_000 }, (_, i) => `/many/item-${String(i).padStart(5, '0')}`)
  for (let start = 0; start < names.length; start += 1_000) {
    await zk.multi(names.slice(start, start + 1_000).map(path => ({ op: 'create', path, data: null })))
  }
  await page.goto(`${url}#znodes/many/item-05000`)
  const tree = page.getByRole('tree')
  await page.getByRole('treeitem', { name: 'item-05000', selected: true }).waitFor()
  await tree.focus()
  await page.keyboard.press('ArrowDown')
  // Press End as soon as the selection changes, before the browser paints it.
  await page.evaluate(`{
    const tree = document.querySelector('[role=tree]')
    new MutationObserver((_, observer) => {
      observer.disconnect()
      tree.dispatchEvent(new KeyboardEvent('keydown', { key: 'End' }))
    }).observe(tree, { subtree: true, attributeFilter: ['aria-selected'] })
  }`)
  await page.keyboard.press('Enter')
  await page.getByRole('heading', { name: '/many/item-05001' }).waitFor()
  await page.getByRole('treeitem', { name: 'zookeeper' }).waitFor()
  // Only the visible rows are in the page.
  expect(await page.getByRole('treeitem').count()).toBeLessThan(100)
})

test('znodes - the slider shows an earlier tree, without buttons that write', options, async () => {
  await page.goto(`${url}#znodes`)
  // A change of the hash keeps the tree open and scrolled, as the test before has left it.
  await page.reload()
  await page.getByRole('slider').focus()
  await page.keyboard.press('Home')
  await page.getByRole('heading', { name: 'Znodes at' }).waitFor()
  await page.getByRole('treeitem', { name: 'conclave' }).waitFor()
  expect(await page.getByRole('button', { name: 'Create' }).count()).toBe(0)
  await page.keyboard.press('End')
  await page.getByRole('button', { name: 'Create' }).waitFor()
})

test('servers - the embedded server with its sessions, and what belongs to each', options, async () => {
  await page.keyboard.press('5')
  await page.getByRole('heading', { name: 'The embedded server is up' }).waitFor()
  await page.getByRole('row', { name: 'this dashboard' }).waitFor()
  await page.getByRole('row', { name: 'leader of default' }).getByRole('button').click()
  await page.getByText('/conclave/default/election/').first().waitFor()
})

test(
  'services & locks - health, the queue of a lock, a deadlock and the history of a configuration',
  options,
  async () => {
    await using session = await ZooKeeper.connect(engine())
    await registerInstances(session)
    await storeLimits(session)
    await page.keyboard.press('4')
    await page.getByRole('heading', { name: '3 of 3 instances are up' }).waitFor()
    await page.getByText('maxUsers: 100 -> 200').waitFor()
    await page.getByRole('button', { name: 'Take out web-2' }).click()
    await page.getByRole('button', { name: 'Put back web-2' }).waitFor()
    await causeDeadlock(session)
    await page.getByRole('row', { name: 'web-2' }).getByText('in maintenance').waitFor()
    await page.getByText('ann waits for /locks/palette, which bob holds.').waitFor()
    await page.getByText('2 locks are in use. There is 1 deadlock.').waitFor()
    const carts = new TtlLocks(session, '/carts')
    await carts.acquire('17', { owner: 'checkout', ttlMs: 3_600_000 })
    await page.locator('.lock', { hasText: 'checkout' }).getByText('expires in').waitFor()
    await carts.release('17', { owner: 'checkout' })
    await using catalog = new ServiceCatalog(session, '/services')
    await catalog.start()
    const checks = [{ id: 'alive', probe: { kind: 'reported' } }] as const
    const durable = new DurableRegistry(session, catalog)
    await durable.register({
      serviceName: catalog.withId('web-2')[0]!.serviceName,
      id: 'web-9',
      address: '127.0.0.1',
      checks,
    })
    await page.getByRole('row', { name: 'web-9' }).getByText('failing').waitFor()
    await page.getByRole('button', { name: 'Take out web-9' }).waitFor()
  },
)

test('services & locks - the shards of each replica, and a shard without an owner', options, async () => {
  await using cluster = await connectCluster({ connect: engine(), logger: { log: () => {} } })
  const rooms = cluster.service('rooms')
  await rooms.register(createServer().listen(0, '127.0.0.1'), { noticeMs: 0 })
  void rooms.shards(64, ({ shard }) => shard === 5 && Promise.reject(new Error('corrupt'))).serve()
  await page.keyboard.press('4')
  const section = page.getByRole('region', { name: 'Shards of rooms' })
  await section.getByText('1 without an owner').waitFor()
  await section.getByRole('row', { name: 'ready 63' }).waitFor()
})

test('configuration - it can be edited and rolled back, and must be JSON', options, async () => {
  await storeLimits(zk)
  await page.keyboard.press('4')
  await page.getByRole('button', { name: 'Edit' }).click()
  const field = page.getByRole('textbox', { name: 'Value of app/limits' })
  await field.fill('{"maxUsers": 300')
  await page.getByRole('alert').getByText('This is not JSON').waitFor()
  expect(await page.getByRole('button', { name: 'Save' }).isDisabled()).toBe(true)
  await field.fill('{"maxUsers": 300}')
  await page.getByRole('button', { name: 'Save' }).click()
  await page.getByText('maxUsers: 200 -> 300').waitFor()
  await page.getByRole('button', { name: 'Roll back to this' }).first().click()
  await page.getByText('maxUsers: 300 -> 200').waitFor()
})

test(
  'lessons - the end of a leader wakes everybody or one candidate, and costs tasks, the job or nothing',
  { ...options, tags: [...options.tags] },
  async () => {
    const lessonFolders = (): string[] =>
      readdirSync(folder.path).filter(name => name.startsWith('conclave-lesson-'))
    // Move the slider as soon as it exists, before the browser paints it.
    await page.evaluate(`new MutationObserver((_, observer) => {
      const slider = document.querySelector('#candidates')
      if (slider === null) return
      observer.disconnect()
      slider.value = '3'
      for (const type of ['input', 'change']) slider.dispatchEvent(new Event(type))
    }).observe(document.body, { subtree: true, childList: true })`)
    await page.keyboard.press('6')
    await page.getByRole('button', { name: 'Kill both leaders' }).click()
    await page.getByText('19 candidates read the whole list again').waitFor()
    await page.getByText('Only the next candidate read the list again').waitFor()
    await page.getByRole('link', { name: 'Distribution' }).click()
    await page.getByRole('button', { name: 'Run the job' }).click()
    await page.getByRole('button', { name: 'Kill each leader and a worker' }).click()
    await page.getByRole('region', { name: 'By hand' }).getByText('lost, because a worker has died').waitFor()
    await page.getByRole('region', { name: 'By a fixed leader' }).getByText('The job has stopped').waitFor()
    await page
      .getByRole('region', { name: 'By an elected leader' })
      .getByText('All 72 tasks are done')
      .waitFor()
    const leadersOf = (name: string) => page.getByRole('region', { name }).locator('.members .leader').count()
    expect([await leadersOf('By a fixed leader'), await leadersOf('By an elected leader')]).toEqual([0, 1])
    await page.keyboard.press('1')
    // The server of the lesson ends, and its data disappears.
    await eventually(() => lessonFolders().length === 0)
  },
)

test(
  'page - keys list the shortcuts, find a node, change the theme and fill the screen',
  options,
  async () => {
    await page.goto(`${url}#jobs`)
    await page.keyboard.press('?')
    await page.getByRole('dialog', { name: 'Keyboard shortcuts' }).waitFor()
    await page.keyboard.press('Escape')
    await page.getByRole('dialog').waitFor({ state: 'detached' })
    await page.keyboard.press('/')
    await page.getByRole('textbox', { name: 'A task, key, queue, node or job' }).fill('NODE-')
    await page.keyboard.press('Enter')
    await page.getByRole('dialog', { name: 'node-' }).getByText('Uptime').waitFor()
    await page.keyboard.press('Escape')
    await page.getByRole('dialog').waitFor({ state: 'detached' })
    await page.keyboard.press('d')
    await page.getByRole('button', { name: 'Light' }).waitFor()
    await page.keyboard.press('d')
    const views = page.getByRole('navigation', { name: 'Views' })
    await page.keyboard.press('f')
    await views.waitFor({ state: 'hidden' })
    await page.getByRole('heading', { name: 'leads' }).waitFor()
    await page.keyboard.press('f')
    await views.waitFor()
  },
)

test('page - it keeps the last state without a gateway, and connects again', options, async () => {
  await using connection = await connectCluster({ connect: engine() })
  const gateway = await startGateway(connection)
  const { port } = gateway.endpoint
  await using other = await browser.newPage()
  await other.goto(gateway.url)
  await other.getByRole('status').getByText('Live').waitFor()
  await gateway.close()
  await other.getByRole('status').getByText('Disconnected, retrying').waitFor()
  await other.getByRole('heading', { name: 'led 2 workers' }).waitFor()
  await using _ = await startGateway(connection, { port })
  await other.getByRole('status').getByText('Live').waitFor()
})

test('page - without a token, it says how to get in', options, async () => {
  await using connection = await connectCluster({ connect: engine() })
  await using gateway = await startGateway(connection, { tokens: { read: 'Hn5cR8tYw2LqZ7vKx4MbP9dS' } })
  await using other = await browser.newPage()
  await other.goto(gateway.url)
  await other.getByText('this gateway needs a token').waitFor()
})

test('read-only - the page has no buttons that change something', options, async () => {
  const connect = `embedded:${join(folder.path, 'data')}`
  const readOnly = new TestProcess(process.execPath, [
    program,
    'dashboard',
    '--connect',
    connect,
    '--read-only',
  ])
  try {
    const address = /The dashboard is at (\S+)/
    await eventually(() => address.test(readOnly.stderr), { timeoutMs: 60_000 })
    await page.goto(`${address.exec(readOnly.stderr)![1]!}#znodes`)
    await page.getByRole('link', { name: 'Export' }).waitFor()
    await page.getByRole('button', { name: 'Hex' }).or(page.getByText('No data')).first().waitFor()
    const names = await page.getByRole('main').getByRole('button').allTextContents()
    expect(names.filter(name => /Create|Import|Edit|Add|Delete/.test(name))).toEqual([])
    await page.goto(url)
  } finally {
    await readOnly.terminate()
  }
  // The requests went to another gateway on purpose.
  const isExpected = (complaint: string): boolean => complaint.startsWith('http://127.0.0.1:')
  expect(complaints.splice(0).filter(complaint => !isExpected(complaint))).toEqual([])
})

/** A heading of each view that appears with its data. */
const HEADINGS: Readonly<Record<string, string | RegExp>> = {
  Overview: 'leads',
  Jobs: 'Task log',
  Queues: 'Settings',
  Znodes: /^[\d,]+ znodes/,
  'Services & locks': 'Deadlock',
  Servers: 'The embedded server is up',
  Lessons: 'The herd effect',
}

/** Gives every view something to show, then opens each view and calls `inspect`. */
async function visitViews(inspect?: (view: string) => Promise<void>): Promise<void> {
  await using session = await ZooKeeper.connect(engine())
  await registerInstances(session)
  await storeLimits(session)
  await causeDeadlock(session)
  await fetch(`${url}api/v1/queues/mails/resume`, { method: 'POST' })
  await runJob(url, 'task=failsOrWaits&attempts=1', [1])
  await runJob(url, 'task=tells', [...Array(20).keys()])
  await page.reload()
  for (const link of await page.getByRole('navigation', { name: 'Views' }).getByRole('link').all()) {
    const view = (await link.textContent())!
    await link.click()
    await page.getByRole('heading', { name: HEADINGS[view]! }).waitFor()
    await inspect?.(view)
  }
}

test.each(['light', 'dark'] as const)(
  'accessibility - every view keeps the rules, in the %s theme',
  options,
  async colorScheme => {
    await page.emulateMedia({ colorScheme, reducedMotion: 'reduce' })
    const broken: Record<string, string[]> = {}
    await visitViews(async view => void (broken[view] = await brokenRules(page)))
    for (const key of ['/', '?']) {
      await page.keyboard.press(key)
      await page.getByRole('dialog').waitFor()
      broken[key] = await brokenRules(page)
      await page.keyboard.press('Escape')
      await page.getByRole('dialog').waitFor({ state: 'detached' })
    }
    expect(broken).toEqual(Object.fromEntries([...Object.keys(HEADINGS), '/', '?'].map(name => [name, []])))
  },
)

test('page - it complains about nothing, and asks no other host', options, async () => {
  await visitViews()
  expect(complaints).toEqual([])
})
