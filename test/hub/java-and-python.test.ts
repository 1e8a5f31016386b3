import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { formatHubUrl, parseHubUrl } from '@conclave/client'
import { eventually, FaultProxy, temporaryFolder, type TestProcess } from '@conclave/testing'
import { LeaderElection, Lock, ServiceRegistry, ZooKeeper } from 'conclave'
import { expect, onTestFailed, onTestFinished, test } from 'vitest'
import { compileCurator, startCurator, startKazoo } from '../../bench/recipes/peers.ts'
import { QUICK_JAVA, ThreeHubs } from '../../bench/support/three-hubs.ts'
import { hubScene } from './support/scene.ts'
import { serving } from './support/serving.ts'

const PEERS = join(import.meta.dirname, 'peers')
const KAZOO = join(PEERS, 'kazoo_survivor.py')
const CURATOR = join(PEERS, 'CuratorSurvivor.java')
const PATIENCE = { timeoutMs: 120_000, everyMs: 50 }
const SESSION = { sessionTimeoutMs: 120_000 }

type Starters = Readonly<Record<string, () => TestProcess>>

/**
 * Node.js holds a lock and leads an election, while the programs wait for both. Each program holds a lock for which Node.js waits.
 * After the loss, everybody must still have the same session, and must get each right only in turn.
 */
async function shareAcross(loss: () => Promise<void>, zk: ZooKeeper, folder: string, starters: Starters) {
  const names = Object.keys(starters)
  const write = (name: string, turn: string) => writeFileSync(join(folder, name), turn)
  for (const name of ['lock', 'election', ...names]) write(name, 'held')
  const [lock, leadership] = [
    await new Lock(zk, '/lock').acquire(),
    await new LeaderElection(zk, '/election').campaign(),
  ]
  const programs = Object.values(starters).map(start => start())
  onTestFailed(
    () => void process.stderr.write(programs.map(({ stdout, stderr }) => stdout + stderr).join('\n')),
  )
  onTestFinished(async () => void (await Promise.all(programs.map(program => program.kill()))))

  const untilChildren = (path: string, count: number) =>
    eventually(async () => (await zk.getChildren(path)).children.length === count, {
      ...PATIENCE,
      what: path,
    })
  for (const path of ['/lock', '/election']) await untilChildren(path, 1 + names.length)
  const turns = names.map(async name => {
    await using _lease = await new Lock(zk, `/held/${name}`).acquire()
    return readFileSync(join(folder, name), 'utf8')
  })
  for (const name of names) await untilChildren(`/held/${name}`, 2)
  const sessions = () =>
    Promise.all(names.map(async name => (await zk.getData(`/services/peers/${name}`)).stat.ephemeralOwner))
  const before = await sessions()

  await loss()

  const registry = new ServiceRegistry(zk, '/services')
  await registry.register({ serviceName: 'peers', id: 'late', address: '127.0.0.1', port: 3 })
  expect(await Promise.all(turns)).toEqual(names.map(() => 'released'))
  expect((await registry.list('peers')).map(({ id }) => id).sort()).toEqual([...names, 'late'])
  for (const [name, lease] of Object.entries({ lock, election: leadership })) {
    const told = programs.map(program =>
      eventually(() => new RegExp(`^${name} (.*)`, 'm').exec(program.stdout)?.[1], PATIENCE),
    )
    write(name, 'released')
    await lease.release()
    expect(await Promise.all(told)).toEqual(names.map(() => 'released'))
  }
  expect(await sessions()).toEqual(before)
}

test(
  'Curator, kazoo and Node.js share a lock, an election and a discovery across the loss of one of three hubs',
  { tags: ['curator-and-kazoo', 'apache-zookeeper'], timeout: 600_000 },
  async () => {
    await using folder = temporaryFolder()
    await using hubs = new ThreeHubs()
    Object.assign(hubs.env, QUICK_JAVA)
    onTestFailed(() => void process.stderr.write(hubs.logs))
    await Promise.all([hubs.serve(), compileCurator(CURATOR, folder.path)])
    await hubs.quorumLeader()
    // The proxies show which hub has the tunnel.
    const address = parseHubUrl(hubs.url)
    const proxies = await Promise.all(address.endpoints.map(endpoint => FaultProxy.start(endpoint)))
    onTestFinished(async () => void (await Promise.all(proxies.map(proxy => proxy.close()))))
    const url = formatHubUrl({ ...address, endpoints: proxies.map(({ endpoint }) => endpoint) })
    await using port = await serving(url, '--session-timeout', '2m')
    await using zk = await ZooKeeper.connect(hubs.url, SESSION)

    const loseHub = async () => {
      const used = () => address.endpoints.filter((_, hub) => proxies[hub]!.connections > 0)
      const { host } = await eventually(() => used().length === 1 && used()[0], PATIENCE)
      await hubs.kill(hubs.hosts.indexOf(host))
    }
    await shareAcross(loseHub, zk, folder.path, {
      curator: () => startCurator('CuratorSurvivor', folder.path, [port.address, folder.path]),
      kazoo: () => startKazoo(KAZOO, [port.address, folder.path]),
    })
  },
)

test(
  'kazoo and Node.js share them across the restart of the only hub',
  { tags: ['curator-and-kazoo'] },
  async () => {
    await using scene = await hubScene()
    await using port = await serving(scene.url, '--session-timeout', '2m')
    await using zk = await ZooKeeper.connect(scene.url, SESSION)
    const restart = async () => {
      await scene.hub.close()
      await scene.start()
    }
    await shareAcross(restart, zk, scene.folder, {
      kazoo: () => startKazoo(KAZOO, [port.address, scene.folder]),
    })
  },
)

test('the session of a killed program expires', { tags: ['curator-and-kazoo'] }, async () => {
  await using scene = await hubScene()
  await using port = await serving(scene.url)
  await using zk = await ZooKeeper.connect(scene.url, SESSION)
  const program = startKazoo(join(PEERS, 'kazoo_mortal.py'), [port.address])
  onTestFinished(async () => void (await program.kill()))
  await eventually(() => zk.exists('/alive'), PATIENCE)
  await program.kill()
  await eventually(async () => (await zk.exists('/alive')) === null, PATIENCE)
  expect(port.isRunning).toBe(true)
})
