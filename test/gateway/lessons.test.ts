// @module-tag browser

import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { isStillRunning } from '@conclave/core'
import { eventually, TemporaryFolder, TestProcess } from '@conclave/testing'
import { EmbeddedEngine } from 'conclave'
import { afterAll, afterEach, beforeAll, expect, onTestFinished, test } from 'vitest'
import { openDashboard, program, type OpenDashboard } from './open-dashboard.ts'

let dashboard: OpenDashboard
beforeAll(async () => void (dashboard = await openDashboard({ nodes: 1, slots: 1 })))
afterEach(async () => {
  expect(await dashboard.reset()).toEqual([])
  await eventually(() => lessonFolders().length === 0, { what: 'the end of the lesson' })
})
afterAll(() => dashboard?.close())

const lessonFolders = (parent = dashboard.folder.path): string[] =>
  readdirSync(parent).filter(name => name.startsWith('conclave-lesson-'))
const serversIn = (parent: string) =>
  [1, 2, 3].map(id => {
    const file = join(parent, lessonFolders(parent)[0]!, `server-${id}`, 'conclave-server.json')
    return JSON.parse(readFileSync(file, 'utf8'))
  })
const click = (name: string) => dashboard.page.getByRole('button', { name, exact: true }).click()
const region = (name: string) => dashboard.page.getByRole('region', { name })

async function expectToFitPhone(): Promise<void> {
  const { page } = dashboard
  const size = page.viewportSize()!
  await page.setViewportSize({ width: 390, height: 800 })
  expect(await page.locator('html').evaluate(html => html.scrollWidth - html.clientWidth)).toBe(0)
  await page.setViewportSize(size)
}

test('lessons - a static list calls a dead instance and misses a new one, and the registry does neither', async () => {
  await dashboard.page.goto(`${dashboard.url}#lessons/discovery`)
  const [list, registry] = [region('With a static list'), region('With the registry')]
  await click('Kill an instance')
  await list.locator('.failed', { hasText: 'A' }).first().waitFor()
  await click('Start an instance')
  await registry.locator('.answered', { hasText: 'D' }).first().waitFor()
  await registry.getByText('The registry has removed A. The client has found D.').waitFor()
  await list.getByText('The client still calls A. It never calls D.').waitFor()
  expect(await registry.locator('.verdict').textContent()).toMatch(/^0 of \d+ requests failed/)
  expect(await list.locator('i', { hasText: 'D' }).count()).toBe(0)
  await expectToFitPhone()
})

test(
  'lessons - a write passes an ensemble, the session moves, and without a quorum nothing is written',
  { tags: ['apache-zookeeper'] },
  async () => {
    const { page, url } = dashboard
    const session = region('The session')
    const write = region('The write')
    const kindsOfWrite = async (commits: number): Promise<string[]> => {
      await click('Write')
      await write.getByText(/safe on a majority.*0x[\da-f]+\./).waitFor()
      for (const kind of ['commit', 'ack'])
        await write
          .locator(`li.${kind}`)
          .nth(commits - 1)
          .waitFor()
      return write.locator('li').evaluateAll(items => items.map(item => item.classList[0]))
    }
    await page.goto(`${url}#lessons/ensemble`)
    await click('Start three servers')
    const id = /0x\w+/.exec(await session.getByText('is connected to server').innerText())![0]
    const kinds = await kindsOfWrite(2)
    expect([...new Set(kinds)]).toEqual(['write', 'forward', 'proposal', 'ack', 'commit', 'reply'])
    expect(kinds).toHaveLength(9)
    await expectToFitPhone()

    await click("Kill the session's server")
    await session.getByText(`Session ${id} has moved from server`).waitFor()
    await region('The quorum').getByText('2 of 3 servers run').waitFor()
    expect((await kindsOfWrite(1)).filter(kind => kind === 'proposal')).toHaveLength(1)

    await click("Kill the session's server")
    await region('The quorum').getByText('the quorum is lost').waitFor()
    await write.getByText('not serving').waitFor()
    await session.getByText('has lost server').waitFor()
    await click('Write')
    await write.getByText('No server took the write').waitFor()
    await expectToFitPhone()

    await click('Restart killed servers')
    await session.getByText(new RegExp(`${id} .* It is the same session`)).waitFor()
    await write.locator('.members .worker').nth(1).waitFor()
    expect((await kindsOfWrite(2)).filter(kind => kind === 'proposal')).toHaveLength(2)
  },
)

/** Runs `conclave up` with this environment, and the lesson on ensembles until a line contains `awaited`. */
async function runEnsemble(env: Record<string, string>, awaited: string) {
  const folder = new TemporaryFolder()
  const data = join(folder.path, 'data')
  const up = new TestProcess(process.execPath, [program, 'up', '--nodes', '1', '--data-dir', data], {
    env: { ...env, TMPDIR: folder.path, XDG_DATA_HOME: folder.path },
  })
  onTestFinished(async () => {
    await up.kill()
    await new EmbeddedEngine(data).stop()
    await folder.remove()
  })
  const url = await eventually(() => /The dashboard is at (\S+)/.exec(up.stderr)?.[1])
  const { body } = await fetch(`${url}api/v1/lessons/ensemble`, { method: 'POST' })
  let text = ''
  for await (const part of body!.pipeThrough(new TextDecoderStream()).values({ preventCancel: true })) {
    text += part
    if (text.includes(awaited)) break
  }
  return { up, text, folder: folder.path }
}

test('lessons - without Java, the lesson on ensembles says what to install', async () => {
  const { text } = await runEnsemble(
    { PATH: '/nowhere', JAVA_HOME: '', CONCLAVE_ZOOKEEPER_HOME: '' },
    'error',
  )
  expect(text).toContain('Apache ZooKeeper or Java is missing: on Debian and Ubuntu, run')
})

test.for(['SIGINT', 'SIGKILL'] as const)(
  'lessons - the servers of the ensemble end when the dashboard gets %s',
  { tags: ['apache-zookeeper'] },
  async signal => {
    const { up, folder } = await runEnsemble({}, 'serverId')
    const servers = serversIn(folder)
    expect(servers.map(isStillRunning)).toEqual([true, true, true])
    up.signal(signal)
    await eventually(() => !servers.some(isStillRunning), { what: 'the end of the servers' })
    await up.ended
    // A killed process cannot remove its files.
    if (signal === 'SIGINT') expect(lessonFolders(folder)).toEqual([])
  },
)
