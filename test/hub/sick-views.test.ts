// @module-tag linux

import { randomBytes } from 'node:crypto'
import { rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { startHub } from '@conclave/hub'
import { eventually, freePort, temporaryFolder, TestProcess } from '@conclave/testing'
import { connectCluster, startGateway } from 'conclave'
import { expect, onTestFailed, onTestFinished, test } from 'vitest'
import { addressOf } from '../../bench/support/hosts.ts'
import { HUBS } from '../../bench/support/three-hubs.ts'
import { BIN, runProcess } from '../support/conclave.ts'
import { buildDiskTools } from './sick-machines/support/loop-disk.ts'
import { conclave } from './support/command.ts'
import { HubHosts, PATIENCE } from './support/hub-hosts.ts'

const SMALL_MACHINE = new URL('./support/small-machine.mjs', import.meta.url).href

function newFolder(): string {
  const folder = temporaryFolder()
  onTestFinished(() => folder.remove())
  return folder.path
}

function hangingDisk() {
  const folder = newFolder()
  const file = join(folder, 'sync-delay')
  return {
    env: { LD_PRELOAD: buildDiskTools(folder).slowSync, SLOW_SYNC_FILE: file },
    hang: () => writeFileSync(file, '1000000000'),
    repair: () => rmSync(file),
  }
}

async function singleHub({ env = {}, nodeOptions = [] as string[] } = {}) {
  const [dataDir, port] = [join(newFolder(), 'data'), await freePort()]
  const first = await startHub({ dataDir, port })
  const url = await first.addSecret({ name: 'operator', scope: 'operate' })
  await first.close()
  const args = [...nodeOptions, BIN, 'hub', '--data', dataDir, '--port', `${port}`, '--dashboard-port', '0']
  const hub = new TestProcess(process.execPath, args, { env })
  const cluster = await connectCluster({ connect: url })
  const gateway = await startGateway(cluster)
  const run = (...words: string[]) => conclave([...words, '--connect', url])
  return {
    pid: hub.pid,
    address: `127.0.0.1:${port}`,
    cluster,
    run,
    read: async (path: string) => (await fetch(`${gateway.url}/api/v1/${path}`)).text(),
    views: () => Promise.all([run('status'), run('doctor')]),
    async [Symbol.asyncDispose]() {
      await hub.kill()
      await gateway.close()
      await cluster.close({ timeoutMs: 0 })
    },
  }
}

test('views - answer although a single hub is frozen, and name that hub', async () => {
  await using hub = await singleHub()
  process.kill(hub.pid, 'SIGSTOP')
  const [status, doctor] = await hub.views()
  expect(status).toMatchObject({ code: 1, stderr: expect.stringContaining(hub.address) })
  expect(doctor).toMatchObject({ code: 1, stdout: expect.stringContaining(hub.address) })
  expect(doctor.stderr).toContain('Not checked: znodes')
  expect(await hub.read('metrics')).toContain('\nconclave_queues_up 0\n')
  await eventually(async () => (await hub.read('cluster')).includes('serversUnreachable'), PATIENCE)
})

test("views - answer although a single hub's disk hangs", { tags: ['cc'] }, async () => {
  const disk = hangingDisk()
  await using hub = await singleHub(disk)
  await hub.cluster.queue('q').add('t', 1)
  disk.hang()
  const adding = hub.cluster.queue('q').add('t', 'x'.repeat(300_000))
  const [status, doctor] = await hub.views()
  expect([status.code, doctor.code]).toEqual([1, 1])
  expect(doctor.stderr).toContain('Not checked: znodes')
  for (const { output } of [status, doctor]) expect(output).toMatch(/disk (may hang|hangs|is slow)/)
  expect(doctor.stdout).not.toMatch(/free some space/i)
  expect(await hub.read('metrics')).toContain('conclave_queues_up')
  disk.repair()
  await adding
})

test("views - warn before the backlog fills a single hub's memory, and until it has gone", async () => {
  const nodeOptions = ['--max-old-space-size=320', '--import', SMALL_MACHINE]
  await using hub = await singleHub({ nodeOptions })
  await hub.cluster.store.off()
  const fill = async () => Number(/^conclave_backlog_fill_ratio (.+)$/m.exec(await hub.read('metrics'))?.[1])
  const queues = ['a', 'b', 'c', 'd'].map(name => hub.cluster.queue(name))
  // The leader compresses its pages.
  const tasks = (length: number) =>
    Array.from({ length }, () => ({ task: 't', input: randomBytes(15_000).toString('base64') }))
  await Promise.all(queues.map(queue => queue.pause()))
  // A fold's buffers raise the fill by up to 0.16 for some seconds, so one high reading does not end the adds.
  await eventually(
    async () => {
      const now = await fill()
      // An add would wait here if the limit came first. The metric lags by a second, so the last steps are small.
      if (!(now >= 0.85)) {
        await Promise.all(queues.map(queue => queue.addMany(tasks(now < 0.5 ? 50 : 10))))
        return false
      }
      const [status, doctor] = await hub.views()
      for (const text of [status.stdout, doctor.stdout, await hub.read('cluster')])
        expect(text, status.stderr + doctor.stderr).toMatch(/have reached \d+ % of the hub's memory limit/)
      return true
    },
    { ...PATIENCE, everyMs: 100 },
  )
  await Promise.all(queues.map(queue => queue.empty()))
  await eventually(async () => (await fill()) < 0.8, PATIENCE)
})

test(
  'views - doctor checks each of three hubs, and both commands avoid a sick hub',
  { tags: ['root', 'cc', 'apache-zookeeper'], timeout: 600_000 },
  async () => {
    await using site = new HubHosts()
    onTestFailed(() => void process.stderr.write(site.logs))
    const disk = hangingDisk()
    for (const hub of HUBS) site.start(hub, hub === 1 ? disk : {})
    const names = HUBS.map(hub => `${addressOf(hub)}:7000`)
    const ask = async (command: string) => {
      const { code, stdout } = await site.operate(command, '--json')
      return { code, ...JSON.parse(stdout) }
    }
    const untilHealthy = () => eventually(async () => (await ask('status')).problems.length === 0, PATIENCE)
    await site.untilReady(true, true, true)
    await untilHealthy()
    expect((await site.operate('status')).stdout).toContain('\nworkers  0\n')
    const healthy = await ask('doctor')
    expect(healthy).toMatchObject({ findings: [], servers: names.map(server => ({ server })) })
    expect(healthy.servers.map(({ role }) => role).sort()).toEqual(['follower', 'follower', 'leader'])
    // A hub's machine names this command if a URL is missing.
    const added = await conclave([
      'hub',
      'secrets',
      'add',
      'me',
      '--scope',
      'operate',
      '--data',
      site.pathOf(0),
    ])
    expect(added.stdout).toMatch(/^conclave:\/\/me:/)

    const untilBothBlame = (name: string) =>
      eventually(async () => {
        const [status, doctor] = await Promise.all([ask('status'), ask('doctor')])
        const { remedy } = status.problems.find(each => each.kind === 'hubUnhealthy' && each.name === name)
        expect(doctor.code).toBe(1)
        expect(doctor.findings).toContainEqual(expect.objectContaining({ where: name, advice: remedy }))
        return doctor
      }, PATIENCE)
    process.kill(site.hubs[0]!.pid, 'SIGSTOP')
    const { warnings } = await untilBothBlame(names[0]!)
    expect(warnings).toContainEqual(expect.objectContaining({ kind: 'serverDown', where: names[0] }))
    process.kill(site.hubs[0]!.pid, 'SIGCONT')
    await untilHealthy()

    disk.hang()
    expect(JSON.stringify(await untilBothBlame(names[1]!))).not.toMatch(/free some space/i)
  },
)

test("views - say what to type on a hub's machine", { tags: ['root'] }, async () => {
  const onMachine = [
    'unshare',
    '--mount',
    'sh',
    '-c',
    'mount -t tmpfs tmpfs /etc && : > /etc/conclave-hub.env && exec "$@"',
    'sh',
  ]
  for (const command of ['status', 'doctor']) {
    const { code, stderr } = await runProcess([...onMachine, process.execPath, BIN, command], {
      cwd: newFolder(),
    })
    expect([code, stderr]).toEqual([1, expect.stringContaining('add --connect "$CONCLAVE_OPERATOR"')])
  }
})
