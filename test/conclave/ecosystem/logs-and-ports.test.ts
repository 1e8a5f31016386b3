import { execFileSync } from 'node:child_process'
import { mkdirSync, readFileSync, rmSync, statfsSync, statSync, writeFileSync } from 'node:fs'
import { eventually, freePort } from '@conclave/testing'
import { expect, onTestFinished, test } from 'vitest'
import { ask } from '../../cluster/agent/scene.ts'
import { fileOf, openHome, WEB, WORKER } from './support.ts'

const FILE = 'shop/ecosystem.config.js'
const UP = 'up ecosystem.config.js --detach'
const MB = 2 ** 20

/** Writes the number of megabytes in the request's path, and answers when its output has taken them. */
const FLOOD = `require('http').createServer((request, response) => {
  process.stdout.write(('x'.repeat(1023) + '\\n').repeat(1024 * request.url.slice(1)) + 'flooded\\n', () => response.end('done'))
}).listen(process.env.PORT, '127.0.0.1', () => process.send('ready'))`

const listeningOn = (port: string | number): string =>
  `require('http').createServer((_, response) => response.end('web')).listen(${port}, '127.0.0.1', () => process.send('ready'))`
const lastLineOf = (text: string): string => text.trimEnd().split('\n').at(-1)!

test("logs - a noisy app leaves the others' lines alone, and an unusable path warns once", async () => {
  const port = await freePort()
  const { ok, run, path, agentFiles } = openHome({
    'shop/flood.js': FLOOD,
    'shop/worker.js': `console.error('disk quota'); ${WORKER}`,
    'shop/file': '',
    [FILE]: fileOf(
      { script: 'flood.js', env: { PORT: port }, out_file: 'pipe' },
      { script: 'worker.js', log_file: 'file/all.log', log_date_format: '[in] YYYY' },
    ),
  })
  execFileSync('mkfifo', [path('shop/pipe')])
  expect((await run('logs')).code).toBe(1)
  const { stderr } = await ok(UP)
  expect(stderr.match(/cannot write the log .*all\.log \(ENOTDIR\)/g)).toHaveLength(1)
  expect(await ask(port, '25')).toBe('done')
  expect((await ok('logs worker')).stdout).toMatch(/^worker\.0 \| disk quota$/m)
  await ok('down')
  const saved = await ok('logs -n 2')
  expect(saved.stdout).toMatch(/^\d{4}-.*Z: flood\.0 \| flooded$/m)
  expect(saved.stdout).toMatch(/^in \d{4}: worker\.0 \| disk quota$/m)
  expect(saved.stderr).toContain('No agent runs worker')
  const flood = `${agentFiles('.apps')[0]}/flood.log`
  for (const file of [flood, `${flood}.old`])
    expect(statSync(file)).toMatchObject({ mode: 0o100600, size: expect.toSatisfy(size => size <= 10 * MB) })
})

test('logs - a named program without a file has a saved log too', async () => {
  const { ok } = openHome({ 'shop/web.js': WEB })
  await ok('up --detach --name web -n 1 -- node web.js')
  expect((await ok('logs --saved')).stdout).toMatch(/Z: web\.0 \| listening\n$/)
  await ok('down')
  expect((await ok('logs web', '')).stdout).toContain('web.0 | listening')
})

test('logs - stop before the disk is full, warn once, and continue later', { tags: ['root'] }, async () => {
  const port = await freePort()
  const { start, path } = openHome({
    'shop/flood.js': FLOOD,
    [FILE]: fileOf({
      script: 'flood.js',
      env: { PORT: port },
      out_file: 'disk/out.log',
      log_file: 'disk/all.log',
    }),
  })
  const disk = path('shop/disk')
  mkdirSync(disk)
  execFileSync('mount', ['-t', 'tmpfs', '-o', 'size=4m', 'tmpfs', disk])
  onTestFinished(() => void execFileSync('umount', ['--lazy', disk]))
  writeFileSync(`${disk}/other`, Buffer.alloc(3 * MB))
  const up = start('up ecosystem.config.js')
  await eventually(() => up.stderr.includes('Look at it'))
  expect([await ask(port, '2'), await ask(port, '2')]).toEqual(['done', 'done'])
  await eventually(() => up.stderr.includes('nearly full') && up.stdout.endsWith('flooded\n'))
  const { bavail, blocks } = statfsSync(disk)
  expect(bavail / blocks).toBeGreaterThan(0.04)
  rmSync(`${disk}/other`)
  await ask(port, '0')
  await eventually(() =>
    expect(readFileSync(`${disk}/out.log`, 'utf8')).toMatch(/dropped \d+ bytes[^]*flooded\n$/),
  )
  expect(up.stderr.match(/nearly full/g)).toHaveLength(1)
})

test('ports - up and status end with the line that makes unreachable replicas reachable', async () => {
  const port = await freePort()
  const apps = (more = {}) =>
    fileOf({ script: 'web.js', instances: 2, ...more }, { script: 'worker.js', instances: 2 })
  const { ok, write } = openHome({
    'shop/web.js': listeningOn(`process.env.PORT || ${port}`),
    'shop/worker.js': WORKER,
    'shop/.env': `PORT=${port}`,
    [FILE]: apps(),
  })
  const warning = `Warning: nothing reaches the replicas of web, because each listens on a free PORT; add conclave: { listen: ${port} } to the app, to serve the PORT of its .env`
  expect(lastLineOf((await ok(UP)).stderr)).toBe(warning)
  expect(lastLineOf((await ok('status')).stdout)).toBe(warning)
  write({ [FILE]: apps({ conclave: { listen: port } }) })
  await ok('restart ecosystem.config.js --trial 0')
  expect([await ask(port), (await ok('status')).stdout]).toEqual([
    'web',
    expect.not.stringContaining('nothing reaches'),
  ])
})

test('ports - a restart warns of the port that it closes, and a collision names its remedy', async () => {
  const [port, fixed, stable] = [await freePort(), await freePort(), await freePort()]
  const { ok, run } = openHome({
    'shop/web.js': listeningOn(`process.env.PORT || ${port}`),
    'shop/fixed.js': listeningOn(fixed),
    'shop/stable.js': listeningOn(stable),
    [FILE]: fileOf(
      { script: 'web.js', exec_mode: 'cluster' },
      { script: 'fixed.js', instances: 2 },
      { script: 'stable.js', instances: 2, env: { PORT: stable } },
    ),
  })
  const { stderr } = await run(UP)
  expect(stderr).toContain(
    `listen on process.env.PORT instead of a hard-coded port, and add conclave: { listen: ${fixed} }`,
  )
  expect(stderr).toMatch(/stable has not started.*instead of a hard-coded port, or run one instance/)
  expect((await ok('restart --name web --trial 0')).stderr).toContain(
    `the restart closes port ${port} until the new replica listens; to keep an HTTP port open, add conclave: { listen: ${port} }`,
  )
})

test('standard input - stays open, for an app that would exit at its end', async () => {
  const { ok } = openHome({
    'shop/watcher.js': "process.stdin.on('end', () => process.exit()).resume()",
    [FILE]: fileOf({ name: 'open', script: 'watcher.js' }),
  })
  await ok(UP)
  expect((await ok('logs --name open')).stdout).not.toContain('exit code')
})

test('restart delay - an hourly job starts, restarts and scales without a failure', async () => {
  const { ok, run, path } = openHome({
    'shop/job.js': "require('fs').appendFileSync('runs', 'x')",
    'shop/bad.js': 'process.exit(3)',
    [FILE]: fileOf(
      { script: 'job.js', restart_delay: 3_600_000 },
      { script: 'bad.js', restart_delay: 30_001 },
    ),
  })
  const runs = (): number => readFileSync(path('shop/runs'), 'utf8').length
  const { stderr } = await run(UP)
  expect(stderr).toContain(
    'bad has not started: it ended with exit code 3, and restart_delay defers its next start',
  )
  expect([stderr.includes('job has not started'), runs()]).toEqual([false, 1])
  await ok('restart --name job')
  await ok('stop job')
  await ok('start job')
  expect(runs()).toBe(3)
  expect((await ok('status')).stdout).toMatch(/job {2}0 of 1 ready {2}1 waiting for restart_delay/)
  expect(JSON.parse((await ok('top programs --json')).stdout)[1]).toMatchObject({ name: 'job', failures: 0 })
})
