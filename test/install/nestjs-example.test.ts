// Runs examples/nestjs from the tarball, as docs/guides/nestjs.md describes it.

import { cpSync, existsSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import { join } from 'node:path'
import { eventually, freePort } from '@conclave/testing'
import { afterAll, beforeAll, beforeEach, expect, onTestFinished, test } from 'vitest'
import { readText, root } from '../architecture/repository.ts'
import { hubScene } from '../hub/support/scene.ts'
import { Project, tsc } from './project.ts'

const GUIDE = readText('docs/guides/nestjs.md')
const PATIENT = { timeoutMs: 180_000, everyMs: 200 }
const [CRON_MS, INTERVAL_MS] = [5_000, 10_000]

const project = new Project()
const inProject = (...path: string[]): string => join(project.folder, ...path)
const CONCLAVE = [process.execPath, inProject('node_modules/conclave/bin/conclave.js')]

beforeAll(async () => {
  cpSync(join(root, 'examples/nestjs'), project.folder, { recursive: true })
  await project.install('--ignore-scripts', await project.pack(), 'socket.io-client@4.8.4')
  await project.run(['npm', 'run', 'build'])
}, 900_000)
beforeEach(() => rmSync(inProject('data'), { recursive: true, force: true }))
afterAll(() => project[Symbol.asyncDispose]())

function rows(table: string): { atMs: number; to: string }[] {
  const text = existsSync(inProject('data', table)) ? readFileSync(inProject('data', table), 'utf8') : ''
  return text.split('\n').flatMap((line, i, lines) => (i < lines.length - 1 ? JSON.parse(line) : []))
}

async function awaitTicks(count: number): Promise<void> {
  const goal = rows('reports').length + count
  await eventually(() => rows('reports').length >= goal, PATIENT)
}

const ticksOf = (table: string, periodMs: number): number[] =>
  rows(table).map(({ atMs }) => Math.floor(atMs / periodMs))

/** On a busy machine, the library `cron` reports that its own start was slow. `expectNoGap` checks the ticks. */
const complaintsOf = ({ stderr }: { stderr: string }): string =>
  stderr.replaceAll(/^\[Cron\] Missed execution deadline .*\n/gm, '')

function expectNoGap(log?: string): void {
  const ticks = ticksOf('reports', CRON_MS)
  expect(ticks, log).toEqual(ticks.map((_, i) => ticks[0]! + i))
}

function expectNoRepetition(): void {
  const ticks = ticksOf('reports', CRON_MS)
  expect(ticks).toEqual([...new Set(ticks)])
  // A run may begin in the period after its tick, so only the total is exact.
  const periods = ticksOf('cleanups', INTERVAL_MS)
  expect(periods.length).toBeLessThanOrEqual(periods.at(-1)! - periods[0]! + 2)
  expect(rows('migrations')).toHaveLength(1)
}

/** Connects 1,000 clients. The returned function checks that each of them is counted, and hears a line. */
async function connectClients(origins: readonly string[]): Promise<() => Promise<void>> {
  const { io } = createRequire(inProject('package.json'))('socket.io-client')
  const clients: ReturnType<typeof io>[] = []
  onTestFinished(() => clients.forEach(client => client.close()))
  while (clients.length < 1_000) {
    for (let i = 0; i < 100; i++)
      clients.push(
        io(origins[clients.length % origins.length], { transports: ['websocket'], forceNew: true }),
      )
    await eventually(() => clients.every(({ connected }) => connected), PATIENT)
  }
  return async () => {
    await eventually(
      async () => expect(await clients[0].timeout(10_000).emitWithAck('count')).toBe(1_000),
      PATIENT,
    )
    const heard = clients.map(client => new Promise(resolve => client.once('said', resolve)))
    clients[1].emit('say', 'hello')
    expect(new Set(await Promise.all(heard))).toEqual(new Set(['hello']))
  }
}

/** Returns a function that waits until all of these mails are sent. */
async function addMails(origin: string, prefix: string): Promise<() => Promise<unknown>> {
  const names = Array.from({ length: 30 }, (_, i) => prefix + i)
  for (const name of names)
    expect((await fetch(`${origin}/mails/${name}`, { method: 'POST' })).status).toBe(201)
  return () =>
    eventually(
      () => expect(rows('mails').map(({ to }) => to)).toEqual(expect.arrayContaining(names)),
      PATIENT,
    )
}

test('nestjs example - the guide shows all added lines, which are at most 40', async () => {
  cpSync(inProject('src'), inProject('before/src'), { recursive: true })
  cpSync(inProject('tsconfig.json'), inProject('before/tsconfig.json'))
  let added = 0
  for (const [, path, diff] of GUIDE.matchAll(/^```diff\n@@ (.*)\n([^]*?)^```/gm)) {
    let code = readFileSync(inProject('before', path!), 'utf8')
    for (const hunk of diff!.split('@@\n')) {
      const without = (sign: string) => hunk.replaceAll(new RegExp(`^[${sign}].*\n|^.`, 'gm'), '')
      expect(code).toContain(without('-'))
      code = code.replace(without('-'), () => without('+'))
    }
    writeFileSync(inProject('before', path!), code)
    added += diff!.match(/^\+/gm)!.length
  }
  for (const file of readdirSync(inProject('before/src')))
    expect(readFileSync(inProject('before/src', file), 'utf8')).not.toMatch(/conclave|cluster/i)
  await project.run([process.execPath, tsc], 'before')
  expect(added).toBeLessThanOrEqual(40)
})

test(
  'nestjs example - three replicas under up survive a restart and a kill',
  { timeout: 600_000 },
  async () => {
    const port = await freePort()
    const origin = `http://127.0.0.1:${port}`
    const [, command] = /^npx conclave (up.*)/m.exec(GUIDE)!
    const agent = project.start([
      ...CONCLAVE,
      ...command!.replace('3000', `127.0.0.1:${port}`).replaceAll("'", '').split(' '),
    ])
    onTestFinished(async () => void (await agent.terminate(60_000)))
    const allReady = () =>
      eventually(
        async () =>
          expect((await project.run([...CONCLAVE, 'status'])).join(), agent.stderr).toContain('3 of 3 ready'),
        PATIENT,
      )
    await allReady()
    const checkClients = await connectClients([origin])
    await checkClients()

    const firstMails = await addMails(origin, 'restart')
    await project.run([...CONCLAVE, 'restart'])
    await Promise.all([firstMails(), awaitTicks(1)])
    expect(rows('mails')).toHaveLength(30)
    expectNoGap()
    await checkClients()

    const [, pid] = /\bpid"?: ?(\d+)/.exec((await project.run([...CONCLAVE, 'nodes', '--json'])).join())!
    const secondMails = await addMails(origin, 'kill')
    process.kill(Number(pid), 'SIGKILL')
    await Promise.all([secondMails(), awaitTicks(2)])
    await allReady()
    await checkClients()
    expectNoRepetition()
  },
)

test(
  'nestjs example - three plain processes on a hub survive a restart and a kill',
  { timeout: 600_000 },
  async () => {
    await using scene = await hubScene()
    const ports = [await freePort(), await freePort(), await freePort()]
    const origins = ports.map(port => `http://127.0.0.1:${port}`)
    const started = []
    const start = async (i: number) => {
      const replica = project.start([
        'env',
        `CONCLAVE_CONNECT=${scene.url}`,
        `PORT=${ports[i]}`,
        process.execPath,
        'dist/main.js',
      ])
      started.push(replica)
      onTestFinished(async () => void (await replica.kill()))
      await replica.line(line => line.startsWith('listening') || undefined)
      return replica
    }
    const replicas = await Promise.all([0, 1, 2].map(start))
    const checkClients = await connectClients(origins)
    await checkClients()

    const prices = () =>
      Promise.all(origins.map(async origin => (await (await fetch(`${origin}/prices/tea`)).json()).cents))
    expect(await prices()).toEqual([300, 300, 300])
    await fetch(`${origins[0]}/prices/tea/350`, { method: 'PUT' })
    await eventually(async () => expect(await prices()).toEqual([350, 350, 350]), PATIENT)

    const firstMails = await addMails(origins[0]!, 'restart')
    for (const [i, replica] of replicas.entries()) {
      replica.signal('SIGTERM')
      expect([(await replica.ended).signal, complaintsOf(replica)]).toEqual(['SIGTERM', ''])
      replicas[i] = await start(i)
    }
    await Promise.all([firstMails(), awaitTicks(1)])
    expect(rows('mails')).toHaveLength(30)
    const output = started.flatMap(({ stdout, stderr }) => `${stdout}${stderr}`.split('\n'))
    expectNoGap(output.filter(line => /WARN|ERROR|Cron/.test(line)).join('\n'))
    await checkClients()

    const secondMails = await addMails(origins[1]!, 'kill')
    await replicas[0]!.kill()
    await Promise.all([secondMails(), awaitTicks(2), start(0)])
    await checkClients()
    expectNoRepetition()
  },
)

test('nestjs example - in watch mode, the app comes back with its tasks', async () => {
  const watcher = project.start(['env', 'PORT=0', process.execPath, '--watch', 'dist/main.js'])
  onTestFinished(async () => void (await watcher.terminate()))
  const origin = (run: number) =>
    eventually(() => [...watcher.stdout.matchAll(/listening on (.*)/g)][run]?.[1], PATIENT)
  const mails = await addMails(await origin(0), 'watch')
  writeFileSync(inProject('dist/jobs.js'), readFileSync(inProject('dist/jobs.js')))
  await (
    await addMails(await origin(1), 'again')
  )()
  await mails()
  expect([rows('mails').length, complaintsOf(watcher)]).toEqual([60, ''])
})
