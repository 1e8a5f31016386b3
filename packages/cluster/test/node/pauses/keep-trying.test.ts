// @module-tag ci

import { ZooKeeper } from '@conclave/client'
import { deferred } from '@conclave/core'
import { expect, test } from 'vitest'
import { revokeSecret } from '../../../../hub/src/access/access-record.ts'
import { resolveConnection } from '../../../src/connect/options.ts'
import { HubConnection } from '../../../src/hub/application/hub-connection.ts'
import { Application } from '../../support/pauses/hub/application.ts'
import { withHub, type HubWorld } from '../../support/pauses/hub/hub-world.ts'
import { CLUSTER } from '../../support/pauses/hub/simulated-hub.ts'

async function deploy({ hub }: HubWorld, access: HubWorld['hub']['access']): Promise<void> {
  await hub.stop()
  hub.access = access
  await hub.start()
}

test.each([3_000, 100_000])(
  'refused connection - adds, handlers and sessions outlast a hub without secrets for %i ms',
  refusedMs =>
    withHub(async world => {
      const [app, good] = [await world.connect('app'), world.hub.access]
      const [began, rolledBack] = [deferred(), deferred()]
      await app.queue().work(async (_, { attempt, signal }) => {
        began.resolve()
        await rolledBack.promise
        return [attempt, signal.aborted]
      })
      const running = await app.queue().add('run', null, { attempts: 1 })
      await began.promise
      await deploy(world, { ...good, secrets: [] })
      const adding = app.queue().add('run')
      await world.sleep(refusedMs)
      expect(world.logged('a client is refused').length).toBeLessThan(4 + refusedMs / 2_500)
      await deploy(world, good)
      rolledBack.resolve()
      for (const task of [running, await adding]) expect(await task.result()).toEqual([1, false])
      await world.sleep(10_000)
      expect(app.connection.zk.state).toBe('connected')
      expect(world.logged('keeps trying')).toMatchObject([
        { level: 'warn', message: expect.stringContaining('does not know the name and the secret') },
      ])
    }),
)

test('refused connection - ends when the hub says that its secret is revoked', () =>
  withHub(async world => {
    const [app, good] = [await world.connect('app'), world.hub.access]
    const worker = await app.queue().work(() => {})
    const failed = new Promise(resolve => worker.on('error', resolve))
    await deploy(world, { ...good, secrets: [] })
    await world.sleep(20_000)
    await deploy(world, revokeSecret(good, 'app'))
    expect(await failed).toMatchObject({ code: 'AUTH_FAILED' })
    await expect(app.queue().add('run')).rejects.toMatchObject({ code: 'AUTH_FAILED' })
  }))

/** Returns the outcome of a first connection to a hub that is away for this long. */
function connectDuringRestart(kind: 'cluster' | 'session', awayMs: number, more = {}) {
  return withHub(async world => {
    await world.hub.stop()
    const host = world.addHost('app')
    const { clock, random } = host.platform
    const options = { platform: { clock, random }, logger: world.loggerOf(host), ...more }
    const connect = world.urlOf()
    const connecting = host.run(async () => {
      const connection = await (kind === 'session'
        ? ZooKeeper.connect(connect, options)
        : HubConnection.open(resolveConnection({ ...options, connect, cluster: CLUSTER })))
      await connection.close()
    })
    const outcome = connecting.then(
      () => 'connected',
      ({ code }) => code,
    )
    await world.sleep(awayMs)
    await world.hub.start()
    return [await outcome, ...world.logged('cannot be reached').map(({ message }) => message)]
  })
}

const WAITS =
  'the hub at hub:7000 cannot be reached (ECONNREFUSED); waiting for up to 150 s, in case it restarts'

test.each([
  ['cluster', 500, {}, ['connected']],
  ['cluster', 120_000, {}, ['connected', WAITS]],
  ['session', 120_000, {}, ['connected', WAITS]],
  ['cluster', 160_000, {}, ['CONNECTION_LOSS', WAITS]],
  ['cluster', 20_000, { waitForRestart: false }, ['CONNECTION_LOSS']],
  ['cluster', 20_000, { waitForRestart: false, outageMs: 30_000 }, ['connected']],
] as const)(
  'first connection - a %s whose hub is away for %i ms, with %o',
  async (kind, awayMs, more, told) => {
    expect(await connectDuringRestart(kind, awayMs, more)).toEqual(told)
  },
)

test('silent address - does not delay the return to a hub that restarts', () =>
  withHub(async world => {
    const app = await world.connect('app')
    const silent = world.addHost('old')
    await silent.platform.network.listen({ host: 'old', port: 7000 }, () => {})
    silent.cutOff()
    let addresses = ['old']
    app.host.platform.network.lookup = () => Promise.resolve(addresses)
    await world.hub.stop()
    await world.sleep(1_500)
    await world.hub.start()
    addresses = ['old', 'hub']
    await world.sleep(3_000)
    expect(app.connection.seat.isTaken).toBe(true)
  }))

test.each([
  ['hub', 'nowhere'],
  ['nowhere', 'hub'],
])('distant hub - is reached if its name has the addresses %s and %s', (...addresses) =>
  withHub(async world => {
    const host = world.addHost('app')
    host.latencyMs = 300
    host.platform.network.lookup = () => Promise.resolve(addresses)
    const { cluster } = await Application.connect(world, host, world.urlOf())
    expect(await cluster.queue('q').count()).toBe(0)
    await cluster.close()
  }),
)
