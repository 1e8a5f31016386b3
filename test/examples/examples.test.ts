import { appendFileSync, mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { EmbeddedServerProcess, eventually, TemporaryFolder, TestProcess } from '@conclave/testing'
import { joinCluster, type ClusterNode } from 'conclave'
import { afterAll, beforeAll, expect, test } from 'vitest'

const fileOf = (name: string): string =>
  fileURLToPath(new URL(`../../examples/dist/${name}`, import.meta.url))
const folder = new TemporaryFolder()
const path = (name: string): string => join(folder.path, name)

let server: EmbeddedServerProcess
let node: ClusterNode

beforeAll(async () => {
  server = await EmbeddedServerProcess.start()
  const tasks = ['crawler', 'logs', 'nightly', 'service'].map(
    name => new URL(`file://${fileOf(name)}/tasks.js`),
  )
  node = await joinCluster({ connect: server.connectString, tasks, slots: 1 })
})

afterAll(async () => {
  await node.close()
  await server.close()
  await folder.remove()
})

function start(example: string, ...args: string[]): TestProcess {
  const env = { CONCLAVE_CONNECT: server.connectString }
  return new TestProcess(process.execPath, [fileOf(`${example}/main.js`), ...args], { env })
}

test('examples - crawler: every page is read once, and a missing one fails', async () => {
  const site: Record<string, string> = { '/': '<a href="/a">a</a><a href="/none">', '/a': '<a href="/">' }
  const web = createServer(({ url }, response) => {
    const page = site[url!]
    response.writeHead(page === undefined ? 404 : 200).end(page)
  })
  await new Promise<void>(resolve => web.listen(0, '127.0.0.1', resolve))
  const root = `http://127.0.0.1:${(web.address() as AddressInfo).port}/`
  const example = start('crawler', root)
  expect(await example.ended).toEqual({ code: 0, signal: null })
  expect(example.stdout).toBe(`succeeded ${root}\nsucceeded ${root}a\nfailed ${root}none\n`)
  web.close()
})

test('examples - logs: two jobs count the requests for each path', async () => {
  writeFileSync(path('a.log'), '1.2.3.4 "GET /a HTTP/1.1" 200\n1.2.3.4 "GET /b HTTP/1.1" 200\n')
  writeFileSync(path('b.log'), '1.2.3.4 "GET /b HTTP/1.1" 200\n')
  const example = start('logs', path('a.log'), path('b.log'))
  expect(await example.ended).toEqual({ code: 0, signal: null })
  expect(example.stdout).toBe('2 /b\n1 /a\n')
})

test('examples - nightly: the schedule copies the folder at its time', async () => {
  mkdirSync(path('data'))
  writeFileSync(path('data/file'), 'content')
  const example = start('nightly', path('data'), '* * * * * *')
  await example.ended
  expect(example.stdout).toMatch(/^nightly runs next at \S+Z\n$/)
  const copies = (): string[] => readdirSync(folder.path).filter(name => name.startsWith('data.nightly-'))
  const copy = await eventually(() => copies()[0], { what: 'a copy' })
  await eventually(() => readFileSync(path(`${copy}/file`), 'utf8') === 'content')
  await node.cluster.schedules.remove('nightly')
})

test('examples - service: the server adds a task, and later shows its result', async () => {
  const example = start('service', '0')
  const port = await eventually(() => /port: (\d+)/.exec(example.stdout)?.[1], { what: 'the port' })
  const root = `http://127.0.0.1:${port}`
  const added = await fetch(`${root}/reports/alice`, { method: 'POST', body: 'one two three' })
  expect(added.status).toBe(202)
  const { id } = (await added.json()) as { id: string }
  await node.cluster.task(id).result()
  const shown = await fetch(`${root}/tasks/${id}`)
  expect(await shown.json()).toMatchObject({ state: 'succeeded', result: { words: 3 } })
  expect((await fetch(`${root}/tasks/nonsense`)).status).toBe(404)
  await example.kill()
})

test('examples - stream: every line counts once, although a process ends', async () => {
  for (let partition = 0; partition < 4; partition++) writeFileSync(path(`${partition}.log`), 'first\n')
  const linesOf = async (partition: number): Promise<number> => {
    const { data } = await node.zk.getData(`/line-counts/${partition}`)
    return (JSON.parse(String(data)) as { lines: number }).lines
  }
  const all = async (lines: number): Promise<boolean> =>
    (await Promise.all([0, 1, 2, 3].map(linesOf))).every(count => count === lines)
  const first = start('stream', folder.path)
  await eventually(() => all(1), { what: 'the first lines' })
  const second = start('stream', folder.path)
  await eventually(() => second.stdout.includes('has joined'), { what: 'the second process' })
  first.signal('SIGTERM')
  await first.ended
  for (let partition = 0; partition < 4; partition++) appendFileSync(path(`${partition}.log`), 'second\n')
  await eventually(() => all(2), { what: 'the second lines' })
  second.signal('SIGTERM')
  expect(await second.ended).toEqual({ code: 0, signal: null })
})
