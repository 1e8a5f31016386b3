import { cpSync, readdirSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { temporaryFolder, type TestProcess } from '@conclave/testing'
import { EmbeddedEngine, ZooKeeper } from 'conclave'
import { EmbeddedServer } from 'conclave/server'
import { describe, expect, test } from 'vitest'
import { builtRelease, PREVIOUS_RELEASE } from '../../scripts/releases.mjs'
import { root } from '../architecture/repository.ts'
import { Containers } from './support/containers.ts'

const CLI = join(root, 'packages/conclave/bin/conclave.js')
const IN_USE =
  /^3 data is in use by the server with process id 1 in another container .*: stop it there first\n$/
const UNPROVEN = /nothing here can prove that it has ended: .* delete \S*data\/conclave-server\.lock\.\S+\n$/

const server = (clone = root, listen = '--port=0'): string[] => [
  join(clone, 'packages/server/dist/program/bin.cjs'),
  '--data-dir=data',
  listen,
]
const portOf = (started: TestProcess): Promise<string> => started.line(line => /"port":(\d+)/.exec(line)?.[1])
const lockIn = (folder: string): string =>
  join(
    folder,
    readdirSync(folder).find(name => name.includes('.lock.'))!,
  )

/** Creates a znode at its start and after each SIGUSR2, and prints how many there are. */
const application = (clone = root): string[] => [
  '--input-type=module',
  '-e',
  `import { ZooKeeper } from '${join(clone, 'packages/conclave/dist/index.js')}'
  const zk = await ZooKeeper.connect('embedded:data', { sessionTimeoutMs: 40_000 })
  const write = async () => {
    await zk.exists('/')
    await zk.create('/' + Math.random())
    console.log('znodes', String((await zk.getChildren('/')).children.length - 1))
  }
  process.on('SIGUSR2', write)
  await write()`,
]
/** Writes a lock file of 0.4.0, which names no container and has no kernel lock, and keeps running. */
const CLAIM_AS_040 = `import { writeFileSync } from 'node:fs'
  import { ownIdentity } from '${join(root, 'packages/core/dist/index.js')}'
  const id = crypto.randomUUID()
  writeFileSync('data/conclave-server.lock.' + id, JSON.stringify({ ...ownIdentity(), id }))
  console.log('claimed')
  setInterval(() => {}, 1e6)`
const counts = (started: TestProcess, znodes: number) =>
  started.line(line => line === `znodes ${znodes}` || undefined)

describe('one owner in containers', { tags: ['root'] }, () => {
  test.each([true, false])(
    'lock - one of three starts wins, also while frozen, and has a successor (flock: %s)',
    async hasFlock => {
      await using containers = new Containers()
      const all = [1, 2, 3].map(() => containers.start(server(), { hasFlock }))
      const ports = await Promise.allSettled(all.map(portOf))
      const winners = all.filter((_, i) => ports[i]!.status === 'fulfilled')
      expect(winners).toHaveLength(1)
      containers.signal(winners[0]!, 'SIGSTOP')
      expect(await containers.run(server(), { hasFlock })).toMatch(IN_USE)
      await containers.kill(winners[0]!)
      const next = containers.start(server(), { hasFlock })
      await portOf(next)
      await containers.kill(next)
      await portOf(containers.start(server(), { isRebooted: true }))
      expect(
        readdirSync(containers.volume).filter(name => !/format|json|secret|version/.test(name)),
      ).toHaveLength(1)
    },
  )

  test('lock - an owner that reached the folder over the network is not presumed dead', async () => {
    await using containers = new Containers()
    const first = containers.start(server(), { isRebooted: true })
    await portOf(first)
    await containers.kill(first)
    const lock = lockIn(containers.volume)
    writeFileSync(lock, readFileSync(lock, 'utf8').replace('"isLocalDisk":true', '"isLocalDisk":false'))
    expect(await containers.run(server())).toMatch(UNPROVEN)
    await expect(ZooKeeper.connect(`embedded:${containers.volume}`)).rejects.toThrow(`delete ${lock}`)
    rmSync(lock)
    await portOf(containers.start(server()))
  })

  test('commands - they leave the server of another container alone, and say where it runs', async () => {
    await using containers = new Containers()
    const owner = containers.start(server())
    await portOf(owner)
    for (const command of [
      ...['stop', 'restart', 'start', 'status'].map(name => `server ${name} --data-dir data`),
      'ensemble adopt data --hosts a,b,c --out out',
      'zk ls / --connect embedded:data',
    ]) {
      expect(await containers.run([CLI, ...command.split(' ')]), command).toMatch(
        /^[12] .*in another container/,
      )
    }
    expect(owner.isRunning).toBe(true)
  })

  test.each(['this release', 'the previous release'])(
    'embedded - a container shares the server of %s, and takes over',
    { tags: ['previous-release'] },
    async release => {
      await using containers = new Containers()
      const first = containers.start(
        application(release === 'this release' ? root : await builtRelease(PREVIOUS_RELEASE)),
      )
      await counts(first, 1)
      const second = containers.start(application())
      await counts(second, 2)
      containers.signal(first, 'SIGUSR2')
      await counts(first, 3)
      await containers.kill(first)
      containers.signal(second, 'SIGUSR2')
      await counts(second, 4)
    },
  )

  test('embedded - the claim of a killed container with the same pid does not block', async () => {
    await using containers = new Containers()
    writeFileSync(join(containers.volume, 'conclave-server.starting'), '1\n')
    await counts(containers.start(application()), 1)
  })

  test('lock file of 0.4.0 - keeps the folder while its process runs', async () => {
    await using containers = new Containers()
    await containers.start(['--input-type=module', '-e', CLAIM_AS_040]).line(line => line)
    expect(await containers.run(server())).toMatch(UNPROVEN)
    await expect(EmbeddedServer.start({ dataDir: containers.volume, port: 0 })).rejects.toThrow(
      'stop it there',
    )
  })

  test('removed lock file - stops the owner, and every acknowledged write stays', async () => {
    await using containers = new Containers()
    const first = containers.start(server(), { sharesNetwork: true })
    await using zk = await ZooKeeper.connect(`127.0.0.1:${await portOf(first)}`)
    await zk.create('/first')
    containers.signal(first, 'SIGSTOP')
    const late = zk.create('/late').then(
      () => 'acknowledged',
      () => 'failed',
    )
    rmSync(lockIn(containers.volume))
    containers.signal(first, 'SIGCONT')
    expect([(await first.ended).code, await late]).toEqual([3, 'failed'])
    await zk.detach()
    await using successor = await EmbeddedServer.start({ dataDir: containers.volume, port: 0 })
    await using next = await ZooKeeper.connect(successor.connectString)
    expect(await next.exists('/first')).not.toBeNull()
  })

  test(
    'ensemble - another container neither starts nor kills its servers',
    { tags: ['apache-zookeeper'] },
    async () => {
      await using containers = new Containers()
      const up = [CLI, 'ensemble', 'up', '--data', 'data']
      const script = `child_process.execFileSync(process.execPath, ${JSON.stringify(up)}); console.log('up'); setInterval(() => {}, 1e6)`
      const first = containers.start(['-e', script])
      await first.line(line => line)
      for (const command of ['up', 'down'])
        expect(await containers.run(up.with(2, command))).toMatch(/^2 .*in another container/)
      await containers.kill(first)
      expect(await containers.run(up.with(2, 'down'))).toMatch(/^0 Ended 0 servers/)
    },
  )
})

test('copy - has a server of its own, and never leads to the original', async () => {
  await using folder = temporaryFolder()
  const [dataDir, copy] = [join(folder.path, 'data'), join(folder.path, 'copy')]
  await using original = await EmbeddedServer.start({ dataDir, port: 0 })
  cpSync(dataDir, copy, { recursive: true })
  expect(await new EmbeddedEngine(copy).find()).toBeUndefined()
  await using second = await EmbeddedServer.start({ dataDir: copy, port: 0 })
  expect(await new EmbeddedEngine(copy).find()).toEqual(second.endpoint)
  expect(await new EmbeddedEngine(dataDir).find()).toEqual(original.endpoint)
})

test('logs - their folder has one owner, too, and may be the data folder under another name', async () => {
  await using folder = temporaryFolder()
  const start = (data: string, logs: string) =>
    EmbeddedServer.start({ dataDir: join(folder.path, data), dataLogDir: join(folder.path, logs), port: 0 })
  await using _first = await start('a', 'logs')
  await expect(start('b', 'logs')).rejects.toThrow('logs is in use by the server')
  symlinkSync('b', join(folder.path, 'link'))
  await using _second = await start('b', 'link')
})
