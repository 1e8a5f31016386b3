// Follows docs/guides/own-service.md with the tarball, under steady requests.

import { cpSync } from 'node:fs'
import { join } from 'node:path'
import { ApacheZooKeeper, eventually } from '@conclave/testing'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { readText, root } from '../architecture/repository.ts'
import { Project } from './project.ts'

const GUIDE = readText('docs/guides/own-service.md')
const APP = readText('examples/shop/app.js')
const CLIENT = readText('examples/shop/client.js')

/** Prints each answer that differs from the last one, and each failure. A provider never repeats a POST that it has sent. */
const LOAD = CLIENT.replace(
  /^console[^]*/m,
  `for (let last; ; await new Promise(resolve => setTimeout(resolve, 20))) {
  const answer = await shop.fetch('/', { method: 'POST' }).then(response => response.text()).catch(error => 'failed: ' + error)
  if (answer !== last) console.log(last = answer)
}`,
)

const installed = new Project()
beforeAll(async () => installed.install('--ignore-scripts', await installed.pack('--no-parts')), 900_000)
afterAll(() => installed[Symbol.asyncDispose]())

test('own service - the guide shows the whole example, which has at most 40 lines', () => {
  for (const text of [APP, CLIENT]) expect(GUIDE).toContain(text)
  expect((APP + CLIENT).split('\n').length).toBeLessThanOrEqual(40)
})

test.concurrent('own service - survives a kill, changes and deployments on the embedded server', () =>
  followGuide({}),
)

test.concurrent('own service - does so on Apache ZooKeeper', { tags: ['apache-zookeeper'] }, async () => {
  await using server = await ApacheZooKeeper.start()
  await followGuide({ CONCLAVE_CONNECT: server.connectString })
})

async function followGuide(env: Record<string, string>): Promise<void> {
  await using project = new Project()
  Object.assign(project.env, env)
  cpSync(installed.folder, project.folder, { recursive: true, verbatimSymlinks: true })
  cpSync(join(root, 'examples/shop'), project.folder, { recursive: true })
  project.write({ 'load.js': LOAD })
  const words = (line: string): string[] => {
    expect(GUIDE).toContain(`conclave ${line}`)
    return [join(project.folder, 'node_modules/.bin/conclave'), ...line.split(' ')]
  }
  const pids = async (): Promise<number[]> =>
    JSON.parse((await project.run([...words('nodes'), '--json'])).join('')).map(({ pid }) => pid)

  const up = project.start(words('up -n 3 -- node app.js'))
  const untilStarts = (count: number) =>
    eventually(() => expect(up.stderr.match(/ is up /g), up.stderr).toHaveLength(count))
  const bills = () =>
    [...up.stdout.matchAll(/^(\d+) (begins|has sent) .* (\d+)$/gm)].map(([, pid, verb, term]) => ({
      pid: Number(pid),
      verb,
      term: Number(term),
    }))
  await untilStarts(3)
  const leader = await eventually(() => bills().at(-1)?.pid)
  expect(await project.run(['node', 'client.js'])).toEqual(['Hello from version 1'])
  const load = project.start(['node', 'load.js'])
  const untilAnswer = (text: string) => eventually(() => expect(load.stdout.split('\n').at(-2)).toBe(text))
  await untilAnswer('Hello from version 1')

  process.kill(leader, 'SIGKILL')
  await untilStarts(4)
  await eventually(() => bills().at(-1)!.pid !== leader)
  const orderlyFrom = load.stdout.length

  await project.run(words('config set shop greeting=Welcome'))
  await untilAnswer('Welcome from version 1')
  await project.run(words('scale 5'))
  await untilStarts(6)
  const old = await pids()

  project.write({ 'app.js': APP.replace('version 1', 'version 2') })
  await project.run([...words('restart'), '--trial', '200ms'])
  await untilAnswer('Welcome from version 2')
  const good = await pids()
  expect(good.filter(pid => !old.includes(pid))).toHaveLength(5)

  project.write({ 'app.js': APP.replace('createServer((', 'createSever((') })
  const broken = project.start(words('restart'))
  expect((await broken.ended).code).toBe(1)
  expect(broken.stderr).toContain('the new copy 0 has failed: it ended with exit code 1')
  expect(await pids()).toEqual(good)

  expect(load.isRunning).toBe(true)
  await load.kill()
  expect(load.stdout.slice(orderlyFrom)).not.toContain('failed')
  expect((await up.terminate(60_000)).code).toBe(0)
  expect(up.stderr.match(/The node with pid/g), up.stderr).toHaveLength(2)
  // All copies write to one pipe, so the lines are in the order of their times.
  const terms = bills().map(({ term }) => term)
  expect(terms).toEqual([...terms].sort((a, b) => a - b))
  expect(new Set(terms).size).toBeGreaterThanOrEqual(3)
  expect(
    bills()
      .filter(({ pid }) => pid !== leader)
      .map(({ verb }) => `${verb};`)
      .join(''),
  ).toMatch(/^(begins;has sent;)+$/)
}
