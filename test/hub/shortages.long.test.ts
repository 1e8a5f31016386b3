import { execFileSync } from 'node:child_process'
import { mkdirSync, readFileSync, rmSync, statSync, truncateSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { deferred } from '@conclave/core'
import { changeAccess, revokeSecret, startHub } from '@conclave/hub'
import { eventually, freePort, temporaryFolder, TestProcess } from '@conclave/testing'
import { connectCluster, Lock } from 'conclave'
import { expect, onTestFailed, test } from 'vitest'
import { fillDiskOf } from '../support/full-disk.ts'
import { BIN } from './support/command.ts'
import { hubScene } from './support/scene.ts'

const BALLAST = new URL('./support/ballast.mjs', import.meta.url).href
const LARGE = 'x'.repeat(400_000)
const FULL_DISK = "the hub's disk takes no writes, and may be full"
const FULL_MEMORY = "the hub's memory is nearly full"

/** The command `conclave hub`, and an application in this process. */
async function hubProcess(folder: string, nodeOptions: string[] = []) {
  const [dataDir, port] = [join(folder, 'data'), await freePort()]
  const first = await startHub({ dataDir, port, storeFolder: join(dataDir, 'conclave-server.store') })
  const url = await first.addSecret({ name: 'app', scope: 'work' })
  await first.close()
  const args = ['hub', '--data', dataDir, '--port', `${port}`, '--dashboard-port', '0']
  const start = () => new TestProcess(process.execPath, [...nodeOptions, BIN, ...args])
  const log: string[] = []
  const logger = { log: (_level, message) => void log.push(message) }
  const connect = (more = {}) => connectCluster({ connect: url, outageMs: 120_000, logger, ...more })
  const scene = {
    hub: start(),
    cluster: await connect(),
    log,
    connect,
    start: () => (scene.hub = start()),
    async [Symbol.asyncDispose]() {
      await scene.cluster.close({ timeoutMs: 0 })
      await scene.hub.kill()
    },
  }
  onTestFailed(() => void process.stderr.write(scene.hub.stderr))
  return scene
}

function smallDisk() {
  const folder = temporaryFolder()
  const filler = join(folder.path, 'filler')
  execFileSync('mount', ['-t', 'tmpfs', '-o', 'size=48m', 'tmpfs', folder.path])
  return {
    path: folder.path,
    fill: () => expect(() => writeFileSync(filler, Buffer.alloc(48 << 20), { flag: 'a' })).toThrow('ENOSPC'),
    makeRoomForLog: () => truncateSync(filler, statSync(filler).size - LARGE.length / 4),
    makeRoom: () => rmSync(filler),
    async [Symbol.asyncDispose]() {
      execFileSync('umount', ['--lazy', folder.path])
      await folder.remove()
    },
  }
}

test('hub - a full disk is named, and costs no task, result or attempt', async () => {
  await using folder = temporaryFolder()
  await using scene = await hubProcess(folder.path)
  const { cluster } = scene
  const queue = cluster.queue('q', { defaults: { attempts: 1 } })
  const [began, filled] = [deferred(), deferred()]
  await queue.work({ echo: input => input, large: () => (began.resolve(), filled.promise.then(() => LARGE)) })
  const stored = await queue.add('echo', LARGE)
  await stored.result()
  const running = await queue.add('large')
  await began.promise

  const makeRoom = fillDiskOf(scene.hub.pid)
  filled.resolve()
  const adding = queue.add('echo', 1)
  await eventually(() => scene.log.includes(FULL_DISK))
  const locking = new Lock(cluster.zk, '/lock').acquire()
  const submitting = cluster.submit('twice', [1])
  await Promise.all([
    expect(cluster.queue('other', { waitMs: 500 }).add('echo')).rejects.toThrow(FULL_DISK),
    expect(cluster.queue('third', { waitMs: 500 }).add('echo', LARGE)).rejects.toThrow(FULL_DISK),
    eventually(() =>
      expect(scene.connect({ outageMs: 2_000 }))
        .rejects.toThrow(/disk.*full/)
        .then(() => true),
    ),
  ])
  expect(scene.hub.stderr).toContain('writes are refused for now')
  makeRoom()

  expect(await running.result()).toHaveLength(LARGE.length)
  expect(await (await adding).result()).toBe(1)
  await Promise.all([submitting, (await locking).release()])
  expect(await queue.stats()).toMatchObject({ added: 3, succeeded: 3, retried: 0 })
})

test(
  'hub - large inputs leave a full disk, and a start on it says why it fails',
  { tags: ['root'] },
  async () => {
    await using disk = smallDisk()
    await using scene = await hubProcess(disk.path)
    const queue = scene.cluster.queue('q', { defaults: { attempts: 1 } })
    const [large, later] = [
      await queue.add('run', LARGE),
      await queue.add('run', 'abc', { delayMs: 3_600_000 }),
    ]
    disk.fill()
    disk.makeRoomForLog()
    await expect(queue.add('run', LARGE)).rejects.toThrow(/the hub's disk.*full/)
    await queue.work(text => String(text).length)
    expect(await large.result()).toBe(LARGE.length)

    await scene.hub.terminate()
    disk.fill()
    scene.start()
    await eventually(() => !scene.hub.isRunning)
    expect(scene.hub.stderr).toMatch(/the disk with .*data is full: free some space\n$/)
    disk.makeRoom()
    scene.start()
    await later.runNow()
    expect(await later.result()).toBe(3)
  },
)

test('hub - a full memory refuses new work with the reason, while new workers drain the queues', async () => {
  await using folder = temporaryFolder()
  const heap = ['--max-old-space-size=160', '--max-semi-space-size=16', '--expose-gc', '--import', BALLAST]
  await using scene = await hubProcess(folder.path, heap)
  const { cluster } = scene
  const queue = cluster.queue('q')
  const earlier = await queue.add('run', 1)
  scene.hub.signal('SIGUSR2')
  await eventually(() => scene.log.includes(FULL_MEMORY))
  const adding = queue.add('run', 2)
  await expect(cluster.queue('other', { waitMs: 500 }).add('run')).rejects.toThrow(FULL_MEMORY)
  await expect(cluster.queue('other').add('run', LARGE)).rejects.toThrow(FULL_MEMORY)
  await expect(cluster.submit('run', [1])).rejects.toThrow(FULL_MEMORY)
  await expect(cluster.zk.create('/more')).rejects.toMatchObject({ code: 'QUOTA_EXCEEDED' })
  await using newcomer = await scene.connect()
  await newcomer.queue('q').work(input => input)
  expect(await earlier.result()).toBe(1)
  expect(await queue.stats()).toMatchObject({ added: 1 })
  expect(scene.hub.stderr).toContain('memory is nearly full')
  scene.hub.signal('SIGUSR2')
  expect(await (await adding).result()).toBe(2)
})

test('hub - a revocation reaches the dashboard as soon as its file can be written', async () => {
  await using scene = await hubScene({ dashboard: { port: 0 } })
  await scene.hub.addSecret({ name: 'ops', scope: 'read' })
  const file = join(scene.folder, 'data', 'conclave-server.tokens')
  const obstacle = `${file}.new`
  expect(readFileSync(file, 'utf8')).toContain('"ops"')
  mkdirSync(obstacle)
  await changeAccess(scene.hub.service.cluster.zk, record => revokeSecret(record, 'ops'))
  await eventually(() => scene.log.some(({ message }) => message.includes('keeps its earlier secrets')))
  rmSync(obstacle, { recursive: true })
  await eventually(() => !readFileSync(file, 'utf8').includes('"ops"'))
})
