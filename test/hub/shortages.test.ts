import { execFileSync } from 'node:child_process'
import { mkdirSync, mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { deferred } from '@conclave/core'
import { changeAccess, revokeSecret, startHub } from '@conclave/hub'
import { eventually, freePort, temporaryFolder, TestProcess } from '@conclave/testing'
import { connectCluster, Lock } from 'conclave'
import { expect, onTestFailed, test } from 'vitest'
import { HUBS, QUICK_JAVA, ThreeHubs } from '../../bench/support/three-hubs.ts'
import { IS_FULL_SIZE } from '../docs/limits/support/scene.ts'
import { fillDiskOf } from '../support/full-disk.ts'
import { BIN } from '../support/conclave.ts'
import { conclave } from './support/command.ts'
import { all, hubScene } from './support/scene.ts'

const BALLAST = new URL('./support/ballast.mjs', import.meta.url).href
/** The heap that Node.js 26 chooses in a container of 640 MiB. It sizes both generations by the real memory. */
const SMALL_MACHINE = [
  '--max-old-space-size=320',
  '--max-semi-space-size=8',
  '--import',
  new URL('./support/small-machine.mjs', import.meta.url).href,
]
const MIB = 2 ** 20
const LARGE = 'x'.repeat(400_000)
const FULL_DISK = "the hub's disk takes no writes, and may be full"
const FULL_MEMORY = "the hub's memory is nearly full"

/** The command `conclave hub`, and an application in this process. */
async function hubProcess(folder: string, nodeOptions: string[] = []) {
  const [dataDir, port] = [join(folder, 'data'), await freePort()]
  const first = await startHub({ dataDir, port, storeFolder: join(dataDir, 'conclave-server.store') })
  const url = await first.addSecret({ name: 'app', scope: 'work' })
  const operator = await first.addSecret({ name: 'operator', scope: 'operate' })
  await first.addSecret({ name: 'leaked', scope: 'work' })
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
    command: (...args: string[]) => conclave([...args, '--connect', operator]),
    start: () => (scene.hub = start()),
    async [Symbol.asyncDispose]() {
      await scene.cluster.close({ timeoutMs: 0 })
      await scene.hub.kill()
    },
  }
  onTestFailed(() => void process.stderr.write(scene.hub.stderr))
  return scene
}

/** Resolves to their paths when the hub refuses more. */
async function fillWithZnodes(zk) {
  const paths: string[] = []
  const data = Buffer.alloc(100_000)
  const fill = async () => {
    for (;;) paths.push((await zk.create('/filler-', data, { mode: 'persistentSequential' })).path)
  }
  await Promise.all([1, 2, 3, 4].map(() => expect(fill()).rejects.toMatchObject({ code: 'QUOTA_EXCEEDED' })))
  return paths
}

function ignoreQuota(error) {
  if (error.code !== 'QUOTA_EXCEEDED') throw error
}

function smallDisk(mib = 48) {
  const folder = temporaryFolder()
  const filler = join(folder.path, 'filler')
  execFileSync('mount', ['-t', 'tmpfs', '-o', `size=${mib}m`, 'tmpfs', folder.path])
  return {
    path: folder.path,
    fill: () => expect(() => writeFileSync(filler, Buffer.alloc(mib * MIB), { flag: 'a' })).toThrow('ENOSPC'),
    reserve: join(folder.path, 'data', 'conclave-server.reserve'),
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
    expect(queue.stats({ timeoutMs: 500 })).rejects.toThrow(FULL_DISK),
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
  await Promise.all([submitting, locking.then(lock => lock.release())])
  expect(await queue.stats()).toMatchObject({ added: 3, succeeded: 3, retried: 0 })
})

test(
  'hub - on a full disk, large inputs leave, and an operator looks, removes and revokes, also after a restart',
  { tags: ['root'] },
  async () => {
    await using disk = smallDisk()
    await using scene = await hubProcess(disk.path)
    const queue = scene.cluster.queue('q', { defaults: { attempts: 1 } })
    const [large, later] = [
      await queue.add('run', LARGE),
      await queue.add('run', 'abc', { delayMs: 3_600_000 }),
    ]
    await scene.cluster.queue('stuck').add('run')
    await expect(queue.add('run', 'x'.repeat(30 * MIB))).rejects.toThrow("the hub's disk is full")
    disk.fill()
    await eventually(() => scene.log.includes(FULL_DISK))
    await expect(scene.cluster.queue('other', { waitMs: 100 }).add('run', LARGE)).rejects.toThrow(FULL_DISK)
    await expect(scene.cluster.queue('other', { waitMs: 100 }).add('run')).rejects.toThrow(FULL_DISK)
    await queue.work(text => String(text).length)
    expect(await large.result()).toBe(LARGE.length)

    await scene.hub.terminate()
    disk.fill()
    scene.start()
    expect(await scene.cluster.queue('stuck').stats()).toMatchObject({ waiting: 1 })
    const answers = await Promise.all([
      scene.command('queues', 'list'),
      scene.command('hub', 'secrets', 'revoke', 'leaked'),
    ])
    expect(answers.map(({ output }) => output)).toEqual([
      expect.stringContaining('stuck'),
      expect.stringContaining('is revoked'),
    ])
    expect(await scene.cluster.queue('stuck').removeAll({ state: 'waiting' })).toBe(1)

    await scene.hub.terminate()
    rmSync(disk.reserve)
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

test(
  'hub - a disk that its own logs have filled has room again when the data are gone',
  { tags: ['root'] },
  async () => {
    await using disk = smallDisk()
    await using scene = await hubProcess(disk.path)
    const { zk } = scene.cluster
    const paths = await fillWithZnodes(zk)
    await eventually(() => scene.log.includes(FULL_DISK))
    await Promise.all(paths.map(path => zk.delete(path)))
    await scene.cluster.queue('q').add('run')
    expect(scene.hub.stderr).not.toContain('the transaction log cannot be written')
  },
)

test(
  'three hubs - a write to a full disk ends the server, which comes back with the room',
  { tags: ['root', 'apache-zookeeper'] },
  async () => {
    await using disk = smallDisk(160)
    await using hubs = new ThreeHubs()
    Object.assign(hubs.env, QUICK_JAVA)
    onTestFailed(() => void process.stderr.write(hubs.logs))
    mkdirSync(hubs.pathOf(0))
    symlinkSync(disk.path, join(hubs.pathOf(0), 'hub-server'))
    await hubs.serve(HUBS)
    await using cluster = await connectCluster({ connect: hubs.urlOf(1), outageMs: 120_000 })
    // The frozen hub can neither free its reserve nor end its server.
    const pid = hubs.serverPid(0)
    hubs.processes[0]!.signal('SIGSTOP')
    disk.fill()
    // The connection breaks if that server leads.
    await cluster.zk
      .create('/large', Buffer.alloc(100_000, 1))
      .catch(error => expect(error.code).toBe('CONNECTION_LOSS'))
    await eventually(() => hubs.serverPid(0) === undefined, { timeoutMs: 120_000 })
    hubs.processes[0]!.signal('SIGCONT')
    await hubs.untilSaid(0, 'takes no writes (ENOSPC)')
    disk.makeRoom()
    await hubs.quorumLeader()
    expect(hubs.serverPid(0)).not.toBe(pid)
  },
)

// This scene runs in `npm run test:stress -- limits`.
if (IS_FULL_SIZE)
  test(
    'three hubs - writes go on beyond the size of the disks, and an operator acts while another program fills them',
    { tags: ['root', 'apache-zookeeper'] },
    async () => {
      await using disk = smallDisk(320)
      await using hubs = new ThreeHubs()
      Object.assign(hubs.env, QUICK_JAVA)
      onTestFailed(() => void process.stderr.write(hubs.logs))
      for (const hub of HUBS) symlinkSync(mkdtempSync(join(disk.path, 'hub-')), hubs.pathOf(hub))
      await hubs.serve(HUBS)
      await using cluster = await connectCluster({ connect: hubs.url, outageMs: 120_000 })
      await cluster.zk.create('/often')
      const data = Buffer.alloc(500_000, 1)
      // The hub refuses writes while its disk is nearly full, until the next purge.
      const write = () => cluster.zk.setData('/often', data).then(() => true, ignoreQuota)
      for (let bytes = 0; bytes < 110 * MIB; bytes += data.length)
        await eventually(write, { timeoutMs: 60_000 })
      const [task, unwanted] = [await cluster.queue('q').add('run'), await cluster.queue('q').add('run')]

      disk.fill()
      await eventually(() => write().then(isWritten => !isWritten))
      const operator = ['--connect', hubs.env['CONCLAVE_OPERATOR']!]
      expect((await conclave(['queues', 'list', ...operator])).output).toMatch(/^q /m)
      expect(await unwanted.cancel()).toBe(true)
      disk.makeRoom()
      await cluster.queue('q').work(() => 'done')
      expect(await task.result()).toBe('done')
    },
  )

test('hub - large values, calls and znodes stay below three quarters of the memory, and the shortage ends with the znodes', async () => {
  await using folder = temporaryFolder()
  await using scene = await hubProcess(folder.path, SMALL_MACHINE)
  const { cluster } = scene
  const queue = cluster.queue('q')
  const peakMib = () =>
    Number(/VmHWM:\s+(\d+)/.exec(readFileSync(`/proc/${scene.hub.pid}/status`, 'utf8'))![1]) / 1024
  const idleMib = peakMib()
  const huge = 'x'.repeat(50 * MIB)
  const [task, job] = await Promise.all([queue.add('size', huge), cluster.submit('size', ['ab', huge])])
  const backup = await scene.command('backup', join(folder.path, 'backup'))
  expect(backup.output).toContain('2 large values')
  const api = `${/ are at (\S+)\./.exec(scene.hub.stderr)![1]}/api/v1`
  expect(await (await fetch(`${api}/tasks/${task.id}/input`)).text()).toContain('too large')
  await queue.work({ size: text => text.length, echo: text => text }, { concurrency: 4 })
  expect(await task.result()).toBe(huge.length)
  expect(new Set((await all(job.results())).map(({ value }) => value))).toEqual(new Set([2, huge.length]))
  // Depending on Node.js, the hub grows by 75 to 95 MiB. Each copy of a whole value would add 50 MiB.
  expect(peakMib() - idleMib).toBeLessThan(120)

  const paths = await fillWithZnodes(cluster.zk)
  await eventually(() => scene.log.includes(FULL_MEMORY))
  const input = huge.slice(0, 4 * MIB)
  expect(
    await Promise.all(
      Array.from({ length: 16 }, () => cluster.call('echo', input).then(text => text === input)),
    ),
  ).toEqual(Array(16).fill(true))
  expect((await scene.command('hub', 'secrets', 'revoke', 'leaked')).code).toBe(0)
  await Promise.all(paths.map(path => cluster.zk.delete(path)))
  expect(await (await queue.add('size', 'abc')).result()).toBe(3)
  // Three quarters are 480 MiB, of which an idle hub takes 100 MiB on Node.js 20. The 30 MiB more of Node.js 26 count
  // only on so small a machine.
  expect(peakMib() - idleMib).toBeLessThan(380)
})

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
