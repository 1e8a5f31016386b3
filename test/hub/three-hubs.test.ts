import { randomBytes } from 'node:crypto'
import { readdirSync, readFileSync, truncateSync } from 'node:fs'
import { closeSession, CREATOR_ALL_ACL } from '@conclave/client'
import { ApacheEnsemble, ApacheZooKeeper, eventually } from '@conclave/testing'
import { Config, connectCluster, Lock, ZooKeeper } from 'conclave'
import { describe, expect, onTestFailed, test } from 'vitest'
import { S3Server } from '../../bench/support/s3-server.ts'
import { CLIENT_PORT, HUBS, QUICK_JAVA, ThreeHubs } from '../../bench/support/three-hubs.ts'
// oxlint-disable-next-line no-restricted-imports -- no package exports the password that anybody can compute
import { apachePassword } from '../../packages/server/src/state/apache-password.ts'
import { blockOf } from '../deploy/support/guides.ts'
import { IS_FULL_SIZE } from '../docs/limits/support/scene.ts'
import { conclave, start } from './support/command.ts'
import { expectData, storeData, takeTokens } from './support/lasting-data.ts'

const MIB = 2 ** 20
const noise = (bytes: number) => randomBytes(0.75 * bytes).toString('base64')
const PATIENCE = { timeoutMs: 120_000, everyMs: 200 }
const OPTIONS = { tags: ['apache-zookeeper'], timeout: 600_000 }

function threeHubs(java: object = QUICK_JAVA) {
  const hubs = new ThreeHubs()
  Object.assign(hubs.env, java)
  onTestFailed(() => void process.stderr.write(hubs.logs))
  return hubs
}

const connect = (url: string) => connectCluster({ connect: url, outageMs: 150_000 })

async function single(hubs: ThreeHubs, hub: number, ...flags: string[]) {
  const { CONCLAVE_HUB_KEY, CONCLAVE_HUB_ACCESS, CONCLAVE_HUB_PORT } = hubs.env
  const place = ['--data', hubs.pathOf(hub), '--host', hubs.hosts[hub]!, '--dashboard-port', '0']
  hubs.processes[hub] = start(['hub', ...place, ...flags], {
    CONCLAVE_HUB_KEY,
    CONCLAVE_HUB_ACCESS,
    CONCLAVE_HUB_PORT,
  })
  await hubs.untilSaid(hub)
}

describe('three hubs', OPTIONS, () => {
  test('one becomes three, strangers are refused, and two lost disks need an operator', async () => {
    await using hubs = threeHubs()
    await single(hubs, 1)
    const { stdout: url } = await conclave(['hub', 'secrets', 'add', 'shop', '--data', hubs.pathOf(1)])
    await using cluster = await connect(`${url}&also=${hubs.hosts[0]}:17000,${hubs.hosts[2]}:17000`)
    const queue = cluster.queue('q')
    const tasks = [await queue.add('size', noise(400_000))]
    await hubs.processes[1]!.terminate()
    await hubs.serve()
    tasks.push(await queue.add('size', 'three'))
    await using stranger = await ZooKeeper.connect(`${hubs.hosts[0]}:${CLIENT_PORT}`)
    await expect(stranger.getData('/conclave-hub')).rejects.toThrow('the server requires authentication')
    await using owner = await ZooKeeper.connect(url, {
      auth: [{ scheme: 'digest', auth: 'ann:word' }],
      acl: CREATOR_ALL_ACL,
    })
    await owner.create('/private', 'x')
    await new Config(owner, 'private').set('x')
    expect([
      (await new Config(owner, 'private').get())?.value,
      (await owner.getAcl('/private')).acl.length,
    ]).toEqual(['x', 1])
    await expect(cluster.zk.getData('/private')).rejects.toMatchObject({ code: 'NO_AUTH' })
    await expect(new Config(cluster.zk, 'private').get()).rejects.toMatchObject({ code: 'NO_AUTH' })
    await using operator = await connect(hubs.env['CONCLAVE_OPERATOR']!)
    await eventually(
      async () => (await operator.zk.getChildren('/conclave/default/election')).children.length === 3,
      PATIENCE,
    )

    await hubs.processes[1]!.terminate()
    expect(hubs.serverPid(1)).toBeUndefined()
    // On a network volume, another machine could not prove that the owner of a lock has ended.
    expect(readdirSync(hubs.pathOf(1), { recursive: true }).join()).not.toContain('conclave-server.lock')
    await expect(single(hubs, 1)).rejects.toThrow('belongs to one of three hubs')
    const others = { CONCLAVE_HUB_PEERS: hubs.hosts.with(1, `${hubs.hosts[1]}:17100`).join() }
    const refusal = async env => {
      const hub = hubs.start(1, env)
      expect((await hub.ended).code).toBe(2)
      return hub.stderr
    }
    expect(await refusal({ CONCLAVE_HUB_SECRET: noise(40) })).toContain('has another CONCLAVE_HUB_SECRET')
    expect(await refusal(others)).toContain('to change the peers')
    await hubs.wipe(1)
    expect(await refusal(others)).toContain('has other peers')
    tasks.push(await queue.add('size', 'two'))

    expect(hubs.logs).not.toContain('is a copy')

    await hubs.wipe(2)
    hubs.start(1)
    await hubs.untilSaid(1, 'needs both peers')
    hubs.start(2)
    for (const hub of [1, 2]) await hubs.untilSaid(hub, "run 'conclave hub recover'")
    expect([1, 2].map(hub => hubs.serverPid(hub))).toEqual([undefined, undefined])
    expect((await conclave(['hub', 'recover', '--data', hubs.pathOf(1)])).stderr).toContain(
      'has no data of three hubs',
    )
    expect((await conclave(['hub', 'recover', '--data', hubs.pathOf(0)])).code).toBe(0)
    for (const hub of [1, 2]) await hubs.untilSaid(hub)

    process.kill(hubs.serverPid(0)!, 'SIGKILL')
    await hubs.untilSaid(0, 'starts again')
    await hubs.processes[1]!.kill()
    await hubs.serve([1])
    await hubs.quorumLeader()
    await queue.work({ size: text => text.length })
    expect(await Promise.all(tasks.map(task => task.result()))).toEqual([400_000, 5, 3])

    await using other = await ZooKeeper.connect(hubs.urlOf(0), { sessionTimeoutMs: 60_000 })
    const { sessionId, sessionPassword } = other.session
    expect(await closeSession(hubs.urlOf(2), { sessionId, sessionPassword: apachePassword(sessionId) })).toBe(
      false,
    )
    expect(await closeSession(hubs.urlOf(2), { sessionId, sessionPassword })).toBe(true)
  })

  test(
    'one hub backs up to S3, and three lost disks wait for that backup, which survives a power failure',
    { tags: ['seaweedfs'] },
    async () => {
      await using s3 = await S3Server.start()
      await using hubs = threeHubs()
      const backups = {
        CONCLAVE_HUB_BACKUPS: s3.url('saved'),
        CONCLAVE_HUB_BACKUP_EVERY: '8s',
        CONCLAVE_HUB_BACKUPS_KEPT: '2',
      }
      Object.assign(hubs.env, s3.env, { CONCLAVE_STORE_URL: s3.url('shop') })
      for (const hub of HUBS) hubs.start(hub, backups)
      await using cluster = await connect(hubs.url)
      for (const id of ['a', 'b']) await cluster.queue('q').add('size', noise(24 * MIB), { id })
      await storeData(hubs.url)
      const since = new Date(Date.now() + 1_000).toISOString().replaceAll(':', '')
      const names = async () => (await s3.objects('saved/backups')).map(({ name }) => name)
      const name = await eventually(
        async () => (await names()).find(each => each > since && each.endsWith('.backup')),
        PATIENCE,
      )
      const tokens = await takeTokens(hubs.url)
      await Promise.all(HUBS.map(hub => hubs.wipe(hub)))
      expect(await names()).toContain(`${name}.part-000001`)
      const times = (await names()).filter(each => each.endsWith('.backup'))
      expect(times.length).toBeLessThanOrEqual(2)

      for (const hub of HUBS) hubs.start(hub)
      await hubs.untilSaid(0, 'no hub has the data of the cluster in the store')
      expect((await hubs.processes[2]!.terminate()).code).toBe(0)
      const check = (each: string) =>
        conclave(['restore', '--check', s3.url(`saved/backups/${each}`)], s3.env)
      expect((await check(name)).stderr).toMatch(/^s3:.* is whole/)
      expect((await check('other.backup')).stderr).toContain('there is no backup s3:')
      hubs.start(2, { CONCLAVE_HUB_RESTORE: s3.url(`saved/backups/${name}`) })
      for (const hub of HUBS) await hubs.untilSaid(hub)
      // A power failure just after the founding loses the snapshots that Apache has not synced.
      await Promise.all(HUBS.map(hub => hubs.kill(hub)))
      for (const hub of [0, 2]) truncateSync(hubs.serverFile(hub, 'data/version-2/snapshot.0'))
      await hubs.serve([0, 2])
      await cluster.queue('q').work({ size: text => text.length })
      expect(await cluster.queue('q').task('b').result()).toBe(24 * MIB)
      await expectData(hubs.url, { indexes: {}, tokens })
    },
  )

  test('hubs on an existing ensemble serve each other’s applications, and take over', async () => {
    await using server = await ApacheZooKeeper.start()
    await using hubs = threeHubs()
    const flags = ['--connect', server.connectString, '--store', hubs.pathOf('store')]
    await single(hubs, 0, ...flags)
    await single(hubs, 1, ...flags)
    await using worker = await connect(hubs.urlOf(1))
    await using web = await connect(hubs.url)
    await using direct = await connect(server.connectString)
    await worker.queue('q').work({ size: text => text.length })
    const sizes = () =>
      Promise.all(
        [web, direct].map(async each => (await each.queue('q').add('size', noise(400_000))).result()),
      )
    expect(await sizes()).toEqual([400_000, 400_000])
    // These servers have no superuser.
    await web.zk.create('/open', 'data')
    await web.zk.create('/closed', null, { acl: [{ perms: 31, scheme: 'ip', id: '10.0.0.1' }] })
    await using operator = await connect(hubs.env['CONCLAVE_OPERATOR']!)
    expect(await operator.backup(hubs.pathOf('backup'))).toMatchObject({
      znodes: 1,
      hiddenZnodes: ['/closed'],
    })
    hubs.signal(0, 'SIGSTOP')
    expect(await sizes()).toEqual([400_000, 400_000])
    expect((await conclave(['hub', 'secrets', 'list', '--data', hubs.pathOf(1)])).stdout).toContain(
      'operator',
    )
  })

  test('hubs on an ensemble of five servers survive the loss of two machines, and name the quorum at the third', async () => {
    await using ensemble = await ApacheEnsemble.start({ size: 5 })
    await using hubs = threeHubs()
    const flags = blockOf('high-availability', 'zk5')
      .replace('conclave hub --data /data --host 0.0.0.0', '')
      .replace('zk1,zk2,zk3,zk4,zk5', ensemble.connectString)
      .replace('s3://bucket/shop', hubs.pathOf('store'))
      .trim()
      .split(' ')
    for (const hub of HUBS) await single(hubs, hub, ...flags)
    await using cluster = await connect(hubs.url)
    const queue = cluster.queue('q')
    const inputs = ['small', noise(MIB)]
    const addAll = () => Promise.all(inputs.map(input => queue.add('echo', input)))
    const tasks = await addAll()
    await cluster.zk.create('/written', 'before')
    const { leader } = await cluster.status()
    const leadingHub = hubs.processes.findIndex(({ pid }) => pid === leader!.pid)
    const leadingServer = await eventually(() => ensemble.quorumLeader(), PATIENCE)
    const followers = ensemble.servers.filter(server => server !== leadingServer)

    // A frozen process closes no connection, like a machine without power.
    const lost = [leadingServer, followers[0]!]
    for (const server of lost) server.process.signal('SIGSTOP')
    for (const hub of [leadingHub, (leadingHub + 1) % 3]) hubs.processes[hub]!.signal('SIGSTOP')
    tasks.push(...(await addAll()))
    await queue.work({ echo: text => text })
    expect(await Promise.all(tasks.map(task => task.result()))).toEqual([...inputs, ...inputs])
    await eventually(
      async () => (await cluster.status()).leader!.fencingToken > leader!.fencingToken,
      PATIENCE,
    )
    await using reader = await ZooKeeper.connect(hubs.url)
    expect(String((await reader.getData('/written')).data)).toBe('before')

    await Promise.all([...lost, followers[1]!].map(server => server.kill()))
    const status = () => conclave(['status'], { CONCLAVE_CONNECT: hubs.url })
    await eventually(async () => (await status()).stderr.includes('the hubs have no quorum'), PATIENCE)
    await followers[1]!.restart()
    expect(await (await queue.add('echo', 'after')).result()).toBe('after')
  })
})

// `npm run test:stress -- limits` runs this.
if (IS_FULL_SIZE)
  test(
    'three hubs - 2 GB hold a full queue, large writes and large values, and no more',
    OPTIONS,
    async () => {
      // Java encrypts this much in time only with its optimizing compiler.
      await using hubs = threeHubs({})
      await hubs.serve()
      const servers = HUBS.map(hub => hubs.serverPid(hub))
      await using cluster = await connectCluster({ connect: hubs.urlOf(1), sessionTimeoutMs: 60_000 })
      const [{ zk }, queue] = [cluster, cluster.queue('q')]
      const untilRefused = async write => {
        for (let count = 0; ; count++) {
          const error = await write(count).then(
            () => undefined,
            reason => reason,
          )
          // A busy machine can cause an election.
          if (error !== undefined && error.code !== 'CONNECTION_LOSS') return { count, error }
        }
      }
      const large = await queue.add('size', 'x'.repeat(32 * MIB - 100))
      await expect(queue.add('size', 'x'.repeat(32 * MIB))).rejects.toThrow('values of up to 32 MiB')
      // Debounced tasks stay on the servers.
      const full = await untilRefused(i =>
        cluster
          .queue('q', { waitMs: i < 550 ? 60_000 : 8_000 })
          .add('size', noise(200_000), { debounceKey: `${i}`, delayMs: 1 }),
      )
      expect(full.error).toMatchObject({ code: 'QUEUE_FULL' })
      expect(full.count * 200_000).toBeGreaterThan(100 * MIB)
      expect(full.count * 200_000).toBeLessThan(140 * MIB)

      const megabyte = randomBytes(1_000_000)
      await zk.create('/own')
      await untilRefused(async i =>
        i < 400 ? zk.setData('/own', megabyte) : Promise.reject(new Error('enough')),
      )
      expect((await zk.exists('/own'))!.version).toBeGreaterThan(350)
      const own = await untilRefused(i => zk.create(`/own/${i}`, megabyte))
      expect(own.error).toMatchObject({ code: 'QUOTA_EXCEEDED' })
      await expect(cluster.submit('size', [''])).rejects.toThrow("the hub's memory is nearly full")
      await (await new Lock(zk, '/lock').acquire()).release()

      await queue.work({ size: text => text.length }, { concurrency: 10 })
      expect(await large.result()).toBe(32 * MIB - 100)
      await eventually(async () => (await queue.count({ state: 'succeeded' })) === full.count + 1, PATIENCE)
      expect(HUBS.map(hub => hubs.serverPid(hub))).toEqual(servers)
      const peakMib = pid =>
        Number(/VmHWM:\s*(\d+)/.exec(readFileSync(`/proc/${pid}/status`, 'utf8'))![1]) / 1024
      for (const hub of HUBS)
        expect(peakMib(servers[hub]) + peakMib(hubs.processes[hub]!.pid)).toBeLessThan(1_800)
    },
  )
