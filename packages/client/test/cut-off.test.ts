import {
  ZooKeeper,
  ZooKeeperError,
  type PersistentWatch,
  type PersistentWatchEvent,
  type WatchedEvent,
} from '@conclave/client'
import { disturb, seededRandom, SimulatedServer, type SimulatedProcess } from '@conclave/testing'
import { expect, test } from 'vitest'

/** Keeps the result of a read up to date with one-shot watches. */
class Follower<T> {
  current: T | undefined
  readonly #read: (watch: (event: WatchedEvent) => void) => Promise<T>

  constructor(read: (watch: (event: WatchedEvent) => void) => Promise<T>) {
    this.#read = read
    this.#follow()
  }

  #follow(): void {
    this.#read(() => this.#follow()).then(
      value => (this.current = value),
      (error: ZooKeeperError) => {
        if (error.retryable || error.code === 'SESSION_EXPIRED') this.#follow()
      },
    )
  }
}

/** Keeps the set of paths up to date with a persistent watch, until the client is closed. */
async function mirror(zk: ZooKeeper, watch: PersistentWatch, paths: Set<string>): Promise<void> {
  for (let changed: string | undefined = '/'; changed !== undefined;) {
    const below = changed === '/' ? '/' : `${changed}/`
    try {
      const found = new Set<string>()
      for await (const { path } of zk.walk(changed)) found.add(path)
      for (const path of [...paths]) if (path === changed || path.startsWith(below)) paths.delete(path)
      for (const path of found) paths.add(path)
      changed = ((await watch.next()) as IteratorYieldResult<PersistentWatchEvent>).value?.path
    } catch (error) {
      if (zk.state === 'closed') return
      // The read has failed, so read the same change again.
      expect(error).toBeInstanceOf(ZooKeeperError)
    }
  }
}

test.each(Array.from({ length: 10 }, (_, seed) => seed))(
  'clients that live on while frozen, late or cut off - what they are told is true (seed %d)',
  { tags: ['ci'] },
  async seed => {
    const simulated = await SimulatedServer.start({ seed })
    const { clock, connectString } = simulated
    const random = seededRandom(seed)
    const witness = await ZooKeeper.connect(connectString, { platform: simulated.process().platform })
    for (const path of ['/value', '/writes', '/held']) await witness.create(path, '0')
    const processes: SimulatedProcess[] = []
    const clients: ZooKeeper[] = []
    const values: Follower<string>[] = []
    const lists: Follower<readonly string[]>[] = []
    const comings: Follower<boolean>[] = []
    const mirrors: Set<string>[] = []
    /** The sessions that have created an ephemeral znode. */
    const holding = new Set<bigint>()
    const hold = (zk: ZooKeeper): void => {
      const { sessionId } = zk.session
      const creating = zk.create(`/held/${sessionId}`, null, { mode: 'ephemeral' })
      creating.then(
        () => holding.add(sessionId),
        () => {},
      )
    }
    for (let i = 0; i < 3; i++) {
      const process = simulated.process()
      const options = { platform: process.platform, sessionTimeoutMs: 4_000 }
      const zk = await ZooKeeper.connect(connectString, options)
      values.push(new Follower(async watch => String((await zk.getData('/value', { watch })).data)))
      lists.push(new Follower(async watch => (await zk.getChildren('/writes', { watch })).children))
      comings.push(new Follower(async watch => (await zk.exists('/sometimes', { watch })) !== null))
      mirrors.push(new Set())
      void mirror(zk, await zk.watch('/', { recursive: true }), mirrors[i]!)
      hold(zk)
      zk.on('state', change => change.state === 'connected' && change.isNewSession && hold(zk))
      processes.push(process)
      clients.push(zk)
    }
    const made = new Set<string>()
    const notMade = new Set<string>()
    const writes: Promise<unknown>[] = []
    const write = (zk: ZooKeeper, step: number): void => {
      const name = `w${step}-`
      const creating = zk.create(`/writes/${name}`, null, { mode: 'persistentSequential' })
      const noting = creating.then(
        ({ path }) => made.add(path.slice('/writes/'.length)),
        (error: ZooKeeperError) => {
          expect(error).toBeInstanceOf(ZooKeeperError)
          if (error.outcome === 'not-applied') notMade.add(name)
        },
      )
      writes.push(noting)
    }
    await disturb(simulated, processes, {
      random,
      steps: 40,
      onStep: async step => {
        const zk = clients[step % 3]!
        write(zk, step)
        await witness.setData('/value', `${step}`)
        if (step % 2 === 0) await witness.create('/sometimes')
        else await witness.delete('/sometimes')
        for (const { session, sessionDeadlineMs } of clients) {
          if (!holding.has(session.sessionId) || clock.nowMs() >= sessionDeadlineMs) continue
          expect(await witness.exists(`/held/${session.sessionId}`)).not.toBeNull()
        }
      },
    })
    await clock.advance(30_000)
    await Promise.all(writes)
    const { children } = await witness.getChildren('/writes')
    for (const name of made) expect(children).toContain(name)
    for (let step = 0; step < 40; step++) {
      const times = children.filter(child => child.startsWith(`w${step}-`)).length
      expect(times).toBeLessThanOrEqual(notMade.has(`w${step}-`) ? 0 : 1)
    }
    expect(values.map(({ current }) => current)).toEqual(['39', '39', '39'])
    expect(comings.map(({ current }) => current)).toEqual([false, false, false])
    for (const { current } of lists) expect(current?.toSorted()).toEqual(children.toSorted())
    const paths: string[] = []
    for await (const { path } of witness.walk('/')) paths.push(path)
    for (const mirrored of mirrors) expect([...mirrored].toSorted()).toEqual(paths.toSorted())
    const closing = Promise.all([witness, ...clients].map(each => each.close()))
    await clock.advance(5_000)
    await closing
    await simulated.close()
    expect(clock.timers).toBe(0)
  },
)
