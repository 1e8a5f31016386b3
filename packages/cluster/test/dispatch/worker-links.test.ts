import { nodePlatform, nodeRandom, silentLogger } from '@conclave/core'
import { settle, SimulatedNetwork, VirtualClock } from '@conclave/testing'
import { expect, test } from 'vitest'
import { DeathWatch } from '../../src/base/death/death-watch.ts'
import { LINK_GRACE_MS, WorkerLinks } from '../../src/dispatch/links/worker-links.ts'
import type { Testimony } from '../../src/base/members/member-process.ts'
import { ScriptedWorker } from '../support/scripted-worker.ts'

/** The links of a leader, to workers on a simulated network. */
class Scene {
  readonly clock = new VirtualClock()
  readonly network = new SimulatedNetwork()
  readonly worker = new ScriptedWorker('w')
  /** The reports of the links, in order. */
  readonly told: string[] = []
  readonly links: WorkerLinks
  /** What the witnesses on the worker's host say. */
  testimony: Testimony = 'none'

  constructor() {
    // The longest delay of each backoff.
    const random = { bytes: nodeRandom.bytes, float: () => 1 - Number.EPSILON }
    const platform = { ...nodePlatform, clock: this.clock, random }
    const { network } = this
    const deathWatch = new DeathWatch({
      platform,
      network,
      logger: silentLogger,
      askWitnesses: () => Promise.resolve(this.testimony),
      endSession: ({ sessionId }) => Promise.resolve(this.told.push(`session ${sessionId} ended`)),
    })
    this.links = new WorkerLinks(
      { platform, network, logger: silentLogger, leaderId: 'l', fencingToken: 1n, deathWatch },
      {
        onConnectFailed: () => {},
        onLinked: id => this.told.push(`${id} linked`),
        onUnlinked: id => this.told.push(`${id} unlinked`),
        onAbsent: (id, isSuspected) => this.told.push(`${id} ${isSuspected ? 'suspected' : 'absent'}`),
        onGone: id => this.told.push(`${id} gone`),
        onMessage: () => {},
        onUnreachable: () => {
          const places = this.links.unreachable().map(({ workerId, reason }) => `${workerId} (${reason})`)
          this.told.push(`unreachable: ${places.join(' ')}`)
        },
      },
    )
  }

  /** Returns the reports since the last call. */
  async news(): Promise<readonly string[]> {
    await settle()
    return this.told.splice(0)
  }

  async link(): Promise<void> {
    await this.worker.listen(this)
    this.links.add('w', this.worker.endpoint)
    expect(await this.news()).toEqual(['w linked'])
  }
}

test('worker links - a broken link is connected again, and the worker keeps its tasks', async () => {
  const scene = new Scene()
  await scene.link()
  scene.network.last.cut()
  expect(await scene.news()).toEqual(['w unlinked'])
  await scene.clock.advance(100)
  expect(await scene.news()).toEqual(['w linked'])
  await scene.clock.advance(10 * LINK_GRACE_MS)
  expect(await scene.news()).toEqual([])
})

test('worker links - an unreachable worker is absent, then gone, and linked when it returns', async () => {
  const scene = new Scene()
  await scene.link()
  // A process listens there, so the worker is not proven to be dead.
  scene.network.serve('w', socket => {
    socket.close()
    return { onData: () => {}, onClose: () => {} }
  })
  scene.network.last.cut()
  await scene.clock.advance(LINK_GRACE_MS - 1)
  expect(await scene.news()).toEqual(['w unlinked'])
  await scene.clock.advance(1)
  expect(await scene.news()).toEqual(['w absent', 'unreachable: w (it does not answer)'])
  await scene.clock.advance(88_999)
  expect(await scene.news()).toEqual([])
  await scene.clock.advance(1)
  expect(await scene.news()).toEqual(['w gone'])
  await scene.worker.listen(scene)
  await scene.clock.advance(1_000)
  expect(await scene.news()).toEqual(['w linked', 'unreachable: '])
  // The delay starts again at its minimum, because the link worked in the meantime.
  scene.network.last.cut()
  await scene.clock.advance(100)
  expect(await scene.news()).toEqual(['w unlinked', 'w linked'])
})

test('worker links - a worker that cannot be reached at first is reported, and linked later', async () => {
  const scene = new Scene()
  scene.links.add('w', scene.worker.endpoint)
  await scene.clock.advance(10_000)
  expect(await scene.news()).toEqual(['w absent', 'unreachable: w (refused)'])
  await scene.worker.listen(scene)
  await scene.clock.advance(1_000)
  expect(await scene.news()).toEqual(['w linked', 'unreachable: '])
})

test('worker links - a host that drops every packet is reported until its worker leaves the registry', async () => {
  const scene = new Scene()
  scene.network.serve('w', 'silent')
  scene.links.add('w', scene.worker.endpoint)
  await scene.clock.advance(LINK_GRACE_MS)
  expect(await scene.news()).toEqual(['w absent', 'unreachable: w (it does not answer)'])
  scene.links.remove('w')
  expect(await scene.news()).toEqual(['w gone', 'unreachable: '])
})

test('worker links - a dead worker is gone at once, and its session ends', async () => {
  const scene = new Scene()
  await scene.link()
  scene.worker.link!.send({ type: 'session', credentials: { sessionId: '0x2', sessionPassword: '' } })
  await scene.news()
  scene.testimony = 'gone'
  scene.network.stop('w')
  expect(await scene.news()).toEqual(['w unlinked', 'session 2 ended', 'w gone'])
  await scene.clock.advance(LINK_GRACE_MS)
  scene.links.remove('w')
  expect(await scene.news()).toEqual(['unreachable: w (refused)', 'unreachable: '])
})

test('worker links - a worker that refuses connections is suspected at once, but keeps its session', async () => {
  const scene = new Scene()
  await scene.link()
  scene.network.stop('w')
  expect(await scene.news()).toEqual(['w unlinked', 'w suspected'])
  await scene.clock.advance(10_000)
  expect(await scene.news()).toEqual(['w absent', 'unreachable: w (refused)'])
})

test('worker links - a worker that moves is linked at its new address only', async () => {
  const scene = new Scene()
  await scene.link()
  const next = { host: 'elsewhere', port: 1 }
  await scene.worker.listen(scene, next)
  scene.links.add('w', next)
  expect(await scene.news()).toEqual(['w gone', 'w linked'])
  scene.links.add('w', next)
  await scene.clock.advance(10_000)
  expect(await scene.news()).toEqual([])
  expect([...scene.network.connections].map(({ remote }) => remote.host)).toEqual(['elsewhere'])
})

test('worker links - no link is attempted to a worker that has left the registry', async () => {
  const scene = new Scene()
  await scene.link()
  scene.network.stop('w')
  await scene.news()
  scene.links.remove('w')
  scene.network.dialed.length = 0
  await scene.clock.advance(10_000)
  expect([await scene.news(), scene.network.dialed]).toEqual([['w gone'], []])
})

test('worker links - do nothing after close', async () => {
  const scene = new Scene()
  await scene.link()
  scene.links.close()
  scene.network.dialed.length = 0
  await scene.clock.advance(10_000)
  expect([await scene.news(), scene.network.dialed, scene.clock.timers]).toEqual([[], [], 0])
})
