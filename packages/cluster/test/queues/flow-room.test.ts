// @module-tag ci

import { expect, test } from 'vitest'
import type { Queue } from '../../src/queues/client/queue.ts'
import type { QueueStats } from '../../src/queues/model/views.ts'
import { DAY_MS, KIB, MIB, noise, smallWorld } from '../support/queues/capacity.ts'
import type { QueueWorld } from '../support/queues/queue-world.ts'
import type { TaskCode } from '../support/queues/scripted-flow.ts'

/** What a flow does, in this order. */
interface Deeds {
  /** Each round records this many bytes, and then sleeps. */
  readonly bytes?: number
  readonly rounds?: number
  readonly sleepMs?: number
  readonly children?: readonly Deeds[]
  /** Only for a child. */
  readonly queue?: string
  readonly orderKey?: string
  readonly event?: string
  readonly fails?: boolean
  readonly padding?: string
}

interface Scene extends AsyncDisposable {
  readonly world: QueueWorld
  readonly queue: Queue
  /** How often each step has run. */
  readonly runs: Map<string, number>
  readonly code: TaskCode
  /** The largest size that each queue has had after a write. */
  readonly peaks: Map<string, number>
  add(count: number, deeds: Deeds, name?: string): ReturnType<Queue['addMany']>
  until(isReached: (stats: QueueStats) => boolean, name?: string): Promise<QueueStats>
}

async function start(maxBytes: number, { capacityBytes = 64 * MIB, slots = 2 } = {}): Promise<Scene> {
  const runs = new Map<string, number>()
  const code: TaskCode = async (input, { step, sleep, spawn, waitFor, taskId }) => {
    const { bytes = 0, rounds = 1, sleepMs = 0, children = [], event, fails } = JSON.parse(input) as Deeds
    for (let round = 0; round < rounds; round++) {
      await step(`step ${round}`, () => {
        runs.set(`${taskId} ${round}`, (runs.get(`${taskId} ${round}`) ?? 0) + 1)
        return noise(bytes)
      })
      if (sleepMs > 0) await sleep(`sleep ${round}`, sleepMs)
    }
    await Promise.all(
      children.map((child, at) =>
        spawn(`child ${at}`, 'flow', child, { queue: child.queue, orderKey: child.orderKey }),
      ),
    )
    if (event !== undefined) await waitFor(event)
    if (fails === true) throw new Error('final')
    return 'done'
  }
  const world = await smallWorld({ bytes: capacityBytes }, slots, code)
  const producer = world.producers[0]!
  const peaks = new Map<string, number>()
  world.onWrite = ({ leader }) => {
    for (const { name, bytes } of leader?.queues?.machine.inspection.stats(undefined, () => undefined) ?? [])
      peaks.set(name, Math.max(bytes, peaks.get(name) ?? 0))
    return 'pass'
  }
  await world.passing(producer.queue().configure({ maxBytes, retentionMs: 1_000 }))
  return {
    world,
    queue: producer.queue('q', 500),
    runs,
    code,
    peaks,
    add: (count, input, name) =>
      world.passing(
        producer.queue(name).addMany(Array.from({ length: count }, () => ({ task: 'flow', input }))),
      ),
    async until(isReached, name) {
      for (let waitedMs = 0; waitedMs < 200_000; waitedMs += 250) {
        const stats = await world.passing(producer.queue(name).stats())
        if (isReached(stats)) return stats
        await world.advance(250)
      }
      throw new Error(`no progress: ${JSON.stringify(await world.passing(producer.queue(name).stats()))}`)
    },
    [Symbol.asyncDispose]: () => world[Symbol.asyncDispose](),
  }
}

const isStill = ({ waiting, running, waitingForRoom }: QueueStats): boolean =>
  running === 0 && waiting === waitingForRoom
const isEmpty = ({ bytes }: QueueStats): boolean => bytes === 0

test('flows - wait for room, lose no step, and harm no other queue', async () => {
  await using scene = await start(MIB)
  await scene.add(100, { bytes: 30 * KIB, sleepMs: 5_000 })
  const full = await scene.until(isStill)
  expect(full.waitingForRoom).toBeGreaterThan(50)
  expect(full.bytes).toBeGreaterThanOrEqual(MIB)
  const [other] = await scene.add(1, { bytes: 30 * KIB, rounds: 3 }, 'other')
  expect(await scene.world.passing(other!.result())).toBe('done')
  expect(await scene.until(isEmpty)).toMatchObject({ succeeded: 100, failed: 0, retried: 0 })
  expect(scene.peaks.get('q')).toBeLessThan(1.25 * MIB)
  expect(new Set(scene.runs.values())).toEqual(new Set([1]))
})

test('flows - that wait for room go on under the next leader, and when maxBytes rises', async () => {
  await using scene = await start(MIB)
  const { world, queue, code } = scene
  await scene.add(60, { bytes: 30 * KIB, sleepMs: DAY_MS })
  const { parked } = await scene.until(isStill)
  world.kill(world.leader!)
  world.addNode(2, { code })
  await world.advance(5_000)
  expect((await scene.until(isStill)).parked).toBeLessThanOrEqual(parked + 1)
  await world.passing(queue.configure({ maxBytes: 2 * MIB }))
  expect(await scene.until(isStill)).toMatchObject({ parked: 60, waitingForRoom: 0 })
})

test('flows - that have all begun, and together need much more than maxBytes, all end', async () => {
  await using scene = await start(256 * KIB)
  await scene.add(30, { bytes: 12 * KIB, rounds: 5, sleepMs: 200 })
  expect(await scene.until(isEmpty)).toMatchObject({ succeeded: 30, failed: 0 })
  expect(scene.peaks.get('q')).toBeLessThan(MIB)
})

test('flows - in a queue that their inputs have filled run side by side', async () => {
  await using scene = await start(MIB)
  await scene.world.passing(scene.queue.pause())
  await scene.add(50, { sleepMs: DAY_MS, padding: noise(20 * KIB) })
  await scene.world.passing(scene.queue.configure({ maxBytes: 100 * KIB, isPaused: false }))
  expect(await scene.until(isStill)).toMatchObject({ parked: 50 })
})

test('children - of parents that have filled the queue end, also behind the order key of a new flow', async () => {
  await using scene = await start(256 * KIB)
  const child = { bytes: 20 * KIB, rounds: 2, sleepMs: 100, orderKey: 'k' }
  await scene.add(12, { bytes: 25 * KIB, sleepMs: 3_000, children: [child, { children: [child] }] })
  const first = scene.world.producers[0]!.queue().add('flow', {}, { orderKey: 'k' })
  expect(await scene.until(isEmpty)).toMatchObject({ failed: 0 })
  await scene.world.passing(first)
  await scene.until(({ succeeded }) => succeeded === 12 * 4 + 1)
})

test('children - wait with their parent while their own queue is full', async () => {
  await using scene = await start(MIB, { capacityBytes: 16 * MIB })
  const { world } = scene
  const small = world.producers[0]!.queue('small')
  await world.passing(small.configure({ maxBytes: 100 * KIB, isPaused: true }))
  const child = { queue: 'small', padding: noise(40 * KIB) }
  await scene.add(20, { children: [child] })
  await world.passing(scene.queue.configure({ maxBytes: 8 * MIB }))
  await scene.add(10, { children: [child, child, child, child] })
  await world.advance(10_000)
  expect((await scene.until(isStill)).waitingForRoom).toBeGreaterThan(0)
  // `maxBytes`, its slack, a sixteenth of the capacity, and the overdraft.
  expect(scene.peaks.get('small')).toBeLessThan((100 + 256 + 1_024 + 400) * KIB)
  await world.passing(small.resume())
  expect(await scene.until(isEmpty)).toMatchObject({ succeeded: 30, failed: 0 })
  expect(await scene.until(isEmpty, 'small')).toMatchObject({ added: 60, succeeded: 60 })
})

test('attempts - that begin together stop at the hard limit, and repeat their steps later', async () => {
  await using scene = await start(MIB, { capacityBytes: 8 * MIB, slots: 100 })
  await scene.add(100, { bytes: 40 * KIB, sleepMs: 3_000 })
  expect(await scene.until(isEmpty)).toMatchObject({ succeeded: 100, failed: 0 })
  expect(scene.peaks.get('q')).toBeLessThan(2.25 * MIB)
  expect(Math.max(...scene.runs.values())).toBe(2)
})

test('failing flows - stop the queue with their dead letters, until these are discarded', async () => {
  await using scene = await start(256 * KIB)
  await scene.add(60, { bytes: 100 * KIB, fails: true })
  await scene.world.advance(5_000)
  const { dead, bytes } = await scene.until(isStill)
  expect(bytes).toBeLessThan(3 * MIB)
  await scene.world.passing(scene.queue.discardDead())
  await scene.until(({ failed }) => failed > dead)
})

test('events - are refused without room, unless they let a flow go on', async () => {
  await using scene = await start(256 * KIB)
  const { world } = scene
  const flows = await scene.add(8, { event: 'go' })
  await scene.until(isStill)
  for (const flow of flows.slice(0, 3)) await world.passing(flow.send('unread', noise(200 * KIB)))
  await expect(world.passing(flows[3]!.send('unread', 1))).rejects.toMatchObject({
    code: 'QUEUE_FULL',
    message: "the queue 'q' is full: it has no room for the event",
  })
  for (const flow of flows) await world.passing(flow.send('go', noise(10 * KIB)))
  expect(await scene.until(isEmpty)).toMatchObject({ succeeded: 8 })
})

test('a queue that fills the cluster - stops neither the adds nor the flows of a small queue', async () => {
  await using scene = await start(1_024 * MIB, { capacityBytes: 4 * MIB })
  await scene.add(200, { bytes: 40 * KIB, sleepMs: DAY_MS })
  await scene.until(isStill)
  await expect(scene.world.passing(scene.queue.add('flow', {}))).rejects.toThrow(
    `the tasks and dead letters of all queues together have reached the cluster's limit of ${4 * MIB} bytes`,
  )
  await scene.add(10, { bytes: KIB, rounds: 3, sleepMs: 100 }, 'other')
  expect(await scene.until(isEmpty, 'other')).toMatchObject({ succeeded: 10 })
  expect(scene.peaks.get('q')).toBeLessThan(4.5 * MIB)
})
