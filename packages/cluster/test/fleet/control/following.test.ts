import { deferred } from '@conclave/core'
import { expect, test } from 'vitest'
import { FleetView } from '../../../src/fleet/control/fleet-view.ts'
import { shareOf } from '../../../src/fleet/control/shares.ts'
import { EMPTY_AFTER_MS, SHRINK_AFTER_MS } from '../../../src/fleet/control/sizing.ts'
import { encodeAgentRecord } from '../../../src/fleet/records/agent-record.ts'
import { agentRecord } from '../../support/agent-records.ts'
import { decodePlan } from '../../../src/fleet/records/fleet-records.ts'
import { layout, refusalOf, withApplications } from '../../support/applications.ts'
import type { Application } from '../../support/pauses/hub/application.ts'
import { withHub, type HubWorld } from '../../support/pauses/hub/hub-world.ts'

/** Like `conclave up -- node worker.js`. The copies handle no signals, so each stop kills. */
async function startAgent(world: HubWorld, handlers, program?: string) {
  const agentId = program ?? 'agent'
  const { host, connection } = await world.connect(agentId)
  const { zk } = connection
  const path = `${layout.agents}/${agentId}`
  const copies: { name: string; application: Application }[] = []
  const record = (): string =>
    encodeAgentRecord(
      agentRecord({ program, host: 'agent', nodes: copies.map(({ name }) => name) }),
      undefined,
    )
  let [share, launches, turn] = [0, 0, Promise.resolve()]
  const follow = async (): Promise<void> => {
    if (share === copies.length) return
    for (const { application } of copies.splice(share)) application.kill()
    while (copies.length < share) {
      const application = await world.connect(`${program ?? 'copy'}${++launches}`)
      const { id } = await application.queue(program).work(handlers, { concurrency: 2 })
      copies.push({ name: id.split('/')[0]!, application })
    }
    await host.run(() => zk.setData(path, record()))
  }
  await host.run(async () => {
    await zk.create(path, record(), { mode: 'ephemeral' })
    await new FleetView(zk, layout, program).start(state => {
      share =
        shareOf(
          state.agents.find(each => each.agentId === agentId)!,
          share,
          state,
        ) ?? 0
      turn = turn.then(follow)
    }, expect.unreachable)
  })
  return copies
}

test(
  'scale - workers behind a hub follow tasks and jobs down to zero and back, and finish their tasks',
  { tags: ['ci'] },
  () =>
    withHub(async world => {
      const producer = await world.connect('producer')
      const { cluster } = producer
      const gates = Array.from({ length: 6 }, () => deferred())
      const places: number[] = []
      const copies = await startAgent(world, {
        async wait(gate: number, { workerId, attempt }) {
          places[gate] = copies.findIndex(({ name }) => workerId.startsWith(`${name}/`))
          await gates[gate]!.promise
          return attempt
        },
        sleep: (ms: number) => world.sleep(ms),
      })
      const sizeAfter = async (ms: number): Promise<number> => (await world.sleep(ms), copies.length)
      await cluster.scale({ min: 0, max: 4 })
      expect(await sizeAfter(5_000)).toBe(0)

      const tasks = await producer.queue().addMany(gates.map((_, input) => ({ task: 'wait', input })))
      expect(await producer.queue().stats()).toMatchObject({ usableSlots: 6 })
      expect(await sizeAfter(10_000)).toBe(3)
      const last = places.indexOf(2)
      for (const gate of gates.toSpliced(last, 1)) gate.resolve()
      expect(await sizeAfter(SHRINK_AFTER_MS + 10_000)).toBe(3)
      gates[last]!.resolve()
      expect(await Promise.all(tasks.map(task => task.result()))).toEqual([1, 1, 1, 1, 1, 1])
      expect(await sizeAfter(3_000)).toBe(1)

      // No sample sees this task.
      await world.sleep(SHRINK_AFTER_MS + 300)
      await producer.queue().add('sleep', 1)
      expect([await sizeAfter(EMPTY_AFTER_MS - 5_000), await sizeAfter(10_000)]).toEqual([1, 0])

      await cluster.submit('sleep', Array(50).fill(60_000), { concurrency: 4 })
      expect(await sizeAfter(10_000)).toBe(2)
    }),
)

test('scale - each named program follows its own queue, also from zero', { tags: ['ci'] }, () =>
  withHub(async world => {
    const producer = await world.connect('producer')
    const { cluster } = producer
    const handlers = { sleep: (ms: number) => world.sleep(ms) }
    const programs = [await startAgent(world, handlers, 'mails'), await startAgent(world, handlers, 'sms')]
    const sizesAfter = async (ms: number): Promise<number[]> => (
      await world.sleep(ms),
      programs.map(({ length }) => length)
    )
    for (const name of ['mails', 'sms']) await cluster.scale({ min: 0, max: 4 }, { name })
    expect(await sizesAfter(5_000)).toEqual([1, 1])
    await producer.queue('unserved').add('other', null)
    expect(await sizesAfter(EMPTY_AFTER_MS + 5_000)).toEqual([0, 0])

    await cluster.scale({ min: 0, max: 3 }, { name: 'sms' })
    expect((await cluster.status()).programs).toMatchObject([{ queues: ['mails'] }, { queues: ['sms'] }])
    await producer.queue('sms').addMany(Array(20).fill({ task: 'sleep', input: 60_000 }))
    expect(await sizesAfter(10_000)).toEqual([0, 3])
  }),
)

test('scale - without a hub, a surplus leader hands over, and ends after its task', () =>
  withApplications(async ({ connect, world }) => {
    const [first, second] = [await connect('a'), await connect('b')]
    const gate = deferred()
    const handlers = { wait: (_, { attempt }) => gate.promise.then(() => attempt) }
    const leader = await first.work(handlers)
    const task = await first.queue.add('wait', null)
    await world.sleep(3_000)
    const nodes = [await second.work(handlers), leader].map(({ id }) => id.split('/')[0]!)
    const record = JSON.stringify(agentRecord({ host: 'agent', nodes }))
    await second.zk.create(`${layout.agents}/agent`, record, { mode: 'ephemeral' })
    const later = async () => {
      await world.sleep(10_000)
      const { agents } = decodePlan((await second.zk.getData(layout.plan)).data)
      return [(await second.cluster.status()).leader?.nodeId, agents['agent']]
    }
    await second.cluster.scale(1)
    expect(await later()).toEqual([nodes[0], 2])
    gate.resolve()
    expect([await task.result(), await later()]).toEqual([1, [nodes[0], 1]])
  }))

test('scale - a minimum of 0 needs a hub, and the maximum is at least 1', () =>
  withApplications(async ({ connect }) => {
    const { cluster } = await connect('a')
    expect(await refusalOf(cluster.scale({ min: 0, max: 1 }))).toMatch(/^USAGE: .* needs the URL of a hub/)
    for (const target of [0, { min: -1, max: 1 }])
      expect(await refusalOf(cluster.scale(target))).toMatch(/^USAGE: a cluster has 1 to/)
  }))
