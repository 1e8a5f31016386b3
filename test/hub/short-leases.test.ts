import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { eventually, TestProcess } from '@conclave/testing'
import { connectCluster, Lock, ZooKeeper } from 'conclave'
import { expect, onTestFailed, onTestFinished, test } from 'vitest'
import { QUICK_JAVA, ThreeHubs } from '../../bench/support/three-hubs.ts'
import { builtRelease, PREVIOUS_RELEASE } from '../../scripts/releases.mjs'
import { conclave } from './support/command.ts'

const HOLDER = fileURLToPath(new URL('./support/short-holder.mjs', import.meta.url))
const FOLDER = '/conclave-short-leases'
const BOUND = 100
const PATIENCE = { timeoutMs: 120_000, everyMs: 200 }
const OPTIONS = { shortLease: true, sessionTimeoutMs: 60_000 }

test(
  'short leases - hubs end the session of a frozen holder, up to the bound, and beside a hub of the previous release',
  { tags: ['apache-zookeeper', 'previous-release'], timeout: 600_000 },
  async () => {
    await using hubs = new ThreeHubs()
    Object.assign(hubs.env, QUICK_JAVA)
    onTestFailed(() => void process.stderr.write(hubs.logs))
    const serving = hubs.serve([0, 1])
    hubs.program = join(await builtRelease(PREVIOUS_RELEASE), 'packages/conclave/bin/conclave.js')
    await Promise.all([serving, hubs.serve([2])])
    await using waiter = await connectCluster({ connect: hubs.url, ...OPTIONS })
    await using old = await ZooKeeper.connect(hubs.urlOf(2))
    const heartbeats = async () =>
      (await old.getChildren(FOLDER)).children.filter(name => name.startsWith('heartbeat-'))
    await eventually(heartbeats, PATIENCE)

    const holder = new TestProcess(process.execPath, [HOLDER, hubs.urlOf(2)])
    onTestFinished(async () => void (await holder.kill()))
    const deadlines = () => [...holder.stdout.matchAll(/^until (.+)$/gm)].map(([, ms]) => Number(ms))
    await eventually(() => deadlines().length > 10, PATIENCE)
    const [heartbeat] = await heartbeats()
    await expect(old.delete(`${FOLDER}/${heartbeat}`)).rejects.toMatchObject({ code: 'NO_AUTH' })
    await expect(waiter.zk.delete(`${FOLDER}/${heartbeat}`)).rejects.toMatchObject({ code: 'NO_AUTH' })
    holder.signal('SIGSTOP')
    await new Lock(waiter.zk, '/right').acquire()
    const grantedMs = Number(process.hrtime.bigint()) / 1e6
    holder.signal('SIGCONT')
    await eventually(() => holder.stdout.includes('ended'), PATIENCE)
    expect(Math.max(...deadlines())).toBeLessThan(grantedMs)
    expect(hubs.logs).toContain('a short lease has run out')
    await holder.kill()
    await eventually(async () => (await heartbeats()).length === 1, PATIENCE)

    const clients: ZooKeeper[] = []
    try {
      const add = async (): Promise<ZooKeeper> => {
        const zk = await ZooKeeper.connect(hubs.urlOf(clients.length % 3), OPTIONS)
        await new Lock(zk, `/own-${clients.push(zk)}`).acquire()
        return zk
      }
      // The waiter has the first short lease.
      while (clients.length < BOUND - 1) await add()
      await eventually(() => [waiter.zk, ...clients].every(zk => zk.hasShortLease), PATIENCE)
      const beyond = await add()
      // Replies keep their order, and a session needs four requests to get a short lease.
      for (let request = 0; request < 5; request++) await beyond.sync()
      expect([beyond.hasShortLease, (await heartbeats()).length]).toEqual([false, BOUND])
    } finally {
      await Promise.all(clients.map(zk => zk.close()))
    }

    const operate = async (hub: number, ...args: string[]) => {
      const url = hubs.env['CONCLAVE_OPERATOR']!.replace(hubs.hosts[0]!, hubs.hosts[hub]!).replace(
        /&also=.*/,
        '',
      )
      const { code, stdout, stderr } = await conclave([...args, '--connect', url])
      expect(code, stderr).toBe(0)
      return stdout + stderr
    }
    await operate(0, 'backup', hubs.pathOf('backup'))
    expect(readFileSync(hubs.pathOf('backup')).includes(FOLDER)).toBe(false)
    expect(await operate(0, 'zk', 'export', '/')).not.toContain(FOLDER)
  },
)
