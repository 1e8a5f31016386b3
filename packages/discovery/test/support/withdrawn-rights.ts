import { NoAuthError, OPEN_ACL, Permission, type ZooKeeper } from '@conclave/client'
import { ServiceCatalog, ServiceRegistry } from '@conclave/discovery'
import { Barrier, Config, Lock, NodeCache, TreeCache } from '@conclave/recipes'

const acl = [{ ...OPEN_ACL[0]!, perms: Permission.all & ~Permission.read }]

type Story = (zk: ZooKeeper, until: (condition: () => boolean) => Promise<unknown>) => Promise<void>

async function hidden(zk: ZooKeeper, path: string, change: () => Promise<unknown>): Promise<void> {
  await zk.setAcl(path, acl)
  await change()
  await zk.setAcl(path, OPEN_ACL)
}

function outcomeOf(wait: Promise<unknown>): { value?: unknown } {
  const outcome: { value?: unknown } = {}
  void wait.then(
    () => (outcome.value = 'done'),
    (error: unknown) => (outcome.value = error),
  )
  return outcome
}

/** In each story, the server drops an event. They use different paths, so they can run at once. */
export const WITHDRAWN_RIGHTS: Readonly<Record<string, Story>> = {
  async 'a configuration and its caches catch up, also after a reconnect'(zk, until) {
    await zk.create('/a', '1')
    await using config = await new Config(zk, '/a').watch()
    await using cache = new NodeCache(zk, '/a')
    await cache.start()
    await hidden(zk, '/a', () => zk.setData('/a', '2'))
    await zk.setData('/a', '3')
    zk.reconnect()
    await until(() => config.current?.value === 3 && String(cache.current?.data) === '3')
  },
  async 'they report a lasting refusal, and recover from it'(zk, until) {
    await zk.create('/b', '1')
    await using config = await new Config(zk, '/b').watch()
    await using cache = new NodeCache(zk, '/b')
    await cache.start()
    await hidden(zk, '/b', async () => {
      await zk.setData('/b', '2')
      await until(() => config.problem instanceof NoAuthError && cache.current === undefined)
    })
    await until(
      () =>
        config.current?.value === 2 && config.problem === undefined && String(cache.current?.data) === '2',
    )
  },
  async 'a tree cache finds a change, a deletion and a creation'(zk, until) {
    for (const path of ['/c', '/c/changed', '/c/deleted']) await zk.create(path, '1')
    await using cache = new TreeCache(zk, '/c')
    await cache.start()
    await hidden(zk, '/c/changed', () => zk.setData('/c/changed', '2'))
    await zk.setAcl('/c/deleted', acl)
    await zk.delete('/c/deleted')
    await zk.create('/c/new', '3', { acl })
    await zk.setAcl('/c/new', OPEN_ACL)
    await until(() => [...cache.current.values()].map(({ data }) => String(data)).join() === '1,2,3')
  },
  async 'the waiters at a lock and at a barrier go on'(zk, until) {
    await zk.create('/d')
    const { path } = await zk.createProtected('/d/lock-', null, { mode: 'ephemeralSequential' })
    const waits = [new Lock(zk, '/d').acquire(), new Barrier(zk, path).wait()].map(outcomeOf)
    // The waiter needs fewer round trips to set its watch.
    for (let n = 0; n < 20; n++) await zk.sync('/d')
    await zk.setAcl(path, acl)
    await zk.delete(path)
    await until(() => waits.every(({ value }) => value === 'done'))
  },
  async 'a catalogue leaves a service out, and finds it again'(zk, until) {
    await new ServiceRegistry(zk, '/e').importOnce(
      ['x', 'y'].map(address => ({ serviceName: 'web', address })),
    )
    await using catalog = new ServiceCatalog(zk, '/e')
    await catalog.start()
    await hidden(zk, '/e/web', async () => {
      await zk.delete('/e/web/x')
      await until(() => catalog.size === 0)
    })
    await until(() => catalog.size === 1)
  },
}
