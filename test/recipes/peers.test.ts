import { ZooKeeper } from '@conclave/client'
import { ServiceRegistry } from '@conclave/discovery'
import {
  Barrier,
  Counter,
  GroupMembership,
  LeaderElection,
  Lock,
  ReadWriteLock,
  Semaphore,
  type Candidate,
  type Leadership,
} from '@conclave/recipes'
import { EmbeddedServerProcess, eventually, leakGuard, temporaryFolder } from '@conclave/testing'
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { compileCurator, startCurator, startKazoo } from '../../bench/recipes/peers.ts'

/** How often each program increments each number. */
const ROUNDS = 30
const PROGRAMS = join(import.meta.dirname, 'peers')

/** Exclusive rights, and how many of the three programs use each of them. */
const RIGHTS = { lock: 3, 'write-lock': 3, election: 3, semaphore: 2 }

test(
  'Java with Curator, Python with kazoo, and Conclave - they find each other, exclude each other, and count together',
  {
    tags: ['curator-and-kazoo'],
  },
  async () => {
    const assertClean = leakGuard()
    await using folder = temporaryFolder()
    for (const right of Object.keys(RIGHTS)) writeFileSync(join(folder.path, right), '0')
    const [server] = await Promise.all([
      EmbeddedServerProcess.start(),
      compileCurator(join(PROGRAMS, 'CuratorPeer.java'), folder.path),
    ])
    const zk = await ZooKeeper.connect(server.connectString)
    const barrier = new Barrier(zk, '/barrier')
    await barrier.set()
    const args = [server.connectString, folder.path, String(ROUNDS)]
    const others = [
      startCurator('CuratorPeer', folder.path, args),
      startKazoo(join(PROGRAMS, 'kazoo_peer.py'), args),
    ]
    const found = others.map(program => program.line(after('found ')))
    const done = others.map(program => program.line(after('done')))

    const registry = new ServiceRegistry(zk, '/services')
    const own = { serviceName: 'peers', id: 'conclave', address: '127.0.0.1', port: 3 }
    const registration = await registry.register(own)
    const ids = async (): Promise<string[]> => (await registry.list('peers')).map(({ id }) => id)
    await eventually(async () => (await ids()).length === 3, { what: 'all programs' })
    expect((await ids()).sort()).toEqual(['conclave', 'curator', 'kazoo'])
    expect(await Promise.all(found)).toEqual(['conclave,curator,kazoo', 'conclave,curator,kazoo'])

    await using group = new GroupMembership(zk, '/group')
    await group.start()
    await eventually(() => group.members.size === 2, { what: 'the members of the group' })
    expect([...group.members.values()].map(String).sort()).toEqual(['java', 'python'])

    const succession = new LeaderElection(zk, '/succession')
    const first = await succession.campaign()
    const turn = join(folder.path, 'turn')
    writeFileSync(turn, 'conclave')
    const led = others[0]!.line(after('leads in the turn of '))
    await barrier.remove()
    const { latch, named, successor } = await lineUpBehindLatch(succession)
    expect(await first.handOver(named.path)).toBe(true)
    const second = await successor
    writeFileSync(turn, 'curator')
    // Curator's latch does not react to a hand-over. It leads all the same, because it is the next in line.
    const naming = second.handOver(latch.path, { timeoutMs: 100 })
    await expect(naming).rejects.toMatchObject({ code: 'TIMEOUT' })
    expect(await led).toBe('curator')

    const lock = new Lock(zk, '/lock')
    const writeLock = new ReadWriteLock(zk, '/write-lock').write
    const election = new LeaderElection(zk, '/election')
    const semaphore = new Semaphore(zk, '/semaphore', { permits: 1 })
    const acquire = {
      lock: () => lock.acquire(),
      // Nobody else reads, so this reader is alone if the writers of the other programs wait for it.
      'write-lock': async () => (await writeLock.acquire()).downgrade(),
      election: () => election.campaign(),
      semaphore: () => semaphore.acquire(),
    }
    const increments = new Counter(zk, '/increments')
    const decimal = new Counter(zk, '/decimal', { format: 'kazoo' })
    for (const [right, acquireRight] of Object.entries(acquire)) {
      const file = join(folder.path, right)
      for (let round = 0; round < ROUNDS; round++) {
        const lease = await acquireRight()
        writeFileSync(file, String(Number(readFileSync(file)) + 1))
        await lease.release()
      }
    }
    for (let round = 0; round < ROUNDS; round++) await Promise.all([increments.add(), decimal.add()])
    await Promise.all(done)
    const numbers = Object.keys(RIGHTS).map(right => Number(readFileSync(join(folder.path, right))))
    expect(numbers).toEqual(Object.values(RIGHTS).map(programs => programs * ROUNDS))
    expect(await increments.get()).toBe(2n * BigInt(ROUNDS))
    // Python counts under each of its three locks.
    expect(await decimal.get()).toBe(4n * BigInt(ROUNDS))

    await registration.unregister()
    await Promise.all([zk.close(), ...others.map(program => program.kill())])
    await server.close()
    await assertClean()
  },
)

test('docs - the guide shows the locks of kazoo that the test uses', () => {
  const guide = readFileSync('docs/guides/java-and-python.md', 'utf8')
  const [, classes = ''] = /^```python\n([\s\S]*?)^```/m.exec(guide)!
  expect(readFileSync(join(PROGRAMS, 'kazoo_peer.py'), 'utf8')).toContain(classes)
})

/** Waits until Curator's latch is in the line, and then adds a candidate behind it. */
async function lineUpBehindLatch(election: LeaderElection): Promise<{
  readonly latch: Candidate
  readonly named: Candidate
  readonly successor: Promise<Leadership>
}> {
  let successor: Promise<Leadership> | undefined
  for await (const [latch, named] of election.observeNext(2)) {
    if (latch === undefined) continue
    successor ??= election.campaign()
    if (named !== undefined) return { latch, named, successor }
  }
  throw new Error('the client was closed')
}

/** Returns a parser for lines that begin like this. It returns the rest of the line. */
function after(beginning: string): (line: string) => string | undefined {
  return line => (line.startsWith(beginning) ? line.slice(beginning.length) : undefined)
}
