// Each limit that the guides state for data on the servers. A case goes to the limit, and one step beyond it.

import { findSingleCopies } from '@conclave/cluster'
import { expect } from 'vitest'
import { all } from '../../../cluster/support/task-cluster.ts'
import { kanji, MIB, noise, times, until, type Scene } from './scene.ts'

type Cases = Record<string, (scene: Scene) => Promise<void>>

const KIB = 1024
const LATER = { delayMs: 86_400_000 }
/** A string has two more bytes as JSON. */
const valueOf = (bytes: number): string => kanji(bytes - 2)
const refusal = (code: string, reason: string) => ({
  code,
  message: expect.stringContaining(reason) as string,
})
/** A busy machine must not use up the time of an add that has room. */
const PATIENT = { waitMs: 300_000 }
const HASTY = { waitMs: 5_000 }

/** These run in `npm run test:full`, too. */
export const SMALL_LIMITS: Cases = {
  async 'a value of 256 KiB on the servers'(scene) {
    const queue = scene.cluster.queue('q', PATIENT)
    await queue.pause()
    const inputs = [0, 1].map(more => valueOf(256 * KIB + more))
    const tasks = [await queue.add('echo', inputs[0]), await queue.add('echo', inputs[1])]
    const sizes = async (name: 'inputBytes' | 'resultBytes') =>
      (await Promise.all(tasks.map(task => task.info()))).map(info => info[name])
    expect(await sizes('inputBytes')).toEqual([undefined, 256 * KIB + 1])
    await scene.replaceNode()
    await queue.resume()
    for (const [at, task] of tasks.entries()) expect((await task.result()) === inputs[at]).toBe(true)
    expect(await sizes('resultBytes')).toEqual([undefined, 256 * KIB + 1])
  },

  async 'keys of 512 characters, and a queue name of 200'({ cluster }) {
    const queue = cluster.queue(kanji(3 * 200), PATIENT)
    expect(() => cluster.queue(kanji(3 * 201))).toThrow('1 to 200 characters')
    for (const option of ['key', 'orderKey', 'dedupKey', 'debounceKey']) {
      expect(await (await queue.add('echo', option, { [option]: kanji(3 * 512) })).result()).toBe(option)
      await expect(queue.add('echo', 1, { [option]: kanji(3 * 513) })).rejects.toThrow('1 to 512 characters')
    }
  },

  async 'the input of a schedule'({ cluster }) {
    for (const [bytes, options] of [
      [256 * KIB, { queue: 'q' }],
      [900 * KIB, {}],
    ] as const) {
      const input = valueOf(bytes)
      await cluster.schedule('yearly', '0 3 1 1 *', 'ignore', input, options)
      await expect(cluster.schedule('yearly', '0 3 1 1 *', 'ignore', `${input}x`, options)).rejects.toThrow(
        `can have ${bytes} bytes`,
      )
      expect((await cluster.schedules.list())[0]!.input === input).toBe(true)
    }
  },

  async 'a journal of 1,000 entries, or 512 KiB'({ cluster }) {
    const queue = cluster.queue('q', PATIENT)
    const run = async (task: string, input: unknown) => (await queue.add(task, input)).result()
    expect(await run('count', 1_000)).toBe(1_000)
    await expect(run('count', 1_001)).rejects.toThrow('at most 1000 steps')
    // An entry takes 400 bytes, its name of 1,500 bytes and its value, with their quotes.
    const fitting = Math.floor((512 * KIB) / (400 + 1_502 + 6))
    const names = [...times(fitting + 1, () => kanji(300))]
    expect(await run('name', names.slice(1))).toBe(fitting)
    await expect(run('name', names)).rejects.toThrow('at most 512 KiB')
  },

  async 'unread events: 10,000, or 512 KiB'({ cluster }) {
    const queue = cluster.queue('q', PATIENT)
    const many = await queue.add('ignore', null, LATER)
    await Promise.all([...times(10_000, () => many.send('待', '待'))])
    await expect(many.send('待', '待')).rejects.toThrow('has 10000 unread events')
    const large = await queue.add('ignore', null, LATER)
    for (let count = 0; count < 4; count++) await large.send('待', valueOf(128 * KIB - 100))
    await expect(large.send('待', valueOf(KIB))).rejects.toThrow('at most 512 KiB')
    // The first event of a name has 64 KiB more.
    await expect(large.send('他', valueOf(65 * KIB))).rejects.toThrow('at most 512 KiB')
    await large.send('他', valueOf(63 * KIB))
  },
}

/** Only `npm run test:stress -- limits` runs these. A case with `inbox` in its name begins without a node. */
export const LARGE_LIMITS: Cases = {
  async '1,000 queues'(scene) {
    const { cluster } = scene
    await Promise.all([...times(1_000, () => cluster.queue(kanji(600), PATIENT).add('ignore', 1, LATER))])
    await scene.replaceNode()
    expect(await cluster.queues.list()).toHaveLength(1_000)
    await expect(cluster.queue('more', HASTY).add('ignore', 1)).rejects.toMatchObject(
      refusal('QUEUE_FULL', '1000 queues'),
    )
  },

  async '10,000 combinations of queue, task name and labels'(scene) {
    const queue = scene.cluster.queue('q', PATIENT)
    await queue.addMany(times(10_000, () => ({ task: kanji(600), input: 1, ...LATER })))
    await scene.replaceNode()
    expect(await queue.stats({ timeoutMs: 300_000 })).toMatchObject({ delayed: 10_000 })
    await expect(scene.cluster.queue('q', HASTY).add('more', 1)).rejects.toMatchObject(
      refusal('QUEUE_FULL', '10000 different combinations'),
    )
  },

  async '2 million tasks'(scene) {
    const queue = scene.cluster.queue('q', PATIENT)
    await queue.configure({ isPaused: true, maxBytes: 1_024 * MIB })
    await queue.addMany(times(2_000_000, () => ({ task: 'ignore', input: kanji(6) })))
    await scene.replaceNode()
    expect(await queue.stats({ timeoutMs: 300_000 })).toMatchObject({ waiting: 2_000_000 })
    await expect(scene.cluster.queue('q', HASTY).add('ignore', 1)).rejects.toMatchObject(
      refusal('QUEUE_FULL', 'limit of 2000000 tasks'),
    )
    expect(await (await scene.cluster.queue('small', PATIENT).add('echo', '待')).result()).toBe('待')
  },

  async '512 MiB of tasks'(scene) {
    const queue = scene.cluster.queue('q', PATIENT)
    await queue.configure({ isPaused: true, maxBytes: 1_024 * MIB })
    // With the 96 bytes of each task, these fill the cluster exactly.
    await queue.addMany(times(4 * KIB, () => ({ task: 'ignore', input: valueOf(128 * KIB - 96) })))
    expect(await queue.stats()).toMatchObject({ bytes: 512 * MIB })
    await expect(scene.cluster.queue('q', HASTY).add('ignore', 1)).rejects.toMatchObject(
      refusal('QUEUE_FULL', `limit of ${512 * MIB} bytes`),
    )
    expect(await (await scene.cluster.queue('small', PATIENT).add('echo', '待')).result()).toBe('待')
  },

  async '64 MiB of outcomes'({ cluster }) {
    const queue = cluster.queue('q', PATIENT)
    const produce = async (mib: number) => {
      const { succeeded } = (await queue.stats().catch(() => undefined)) ?? { succeeded: 0 }
      const tasks = await queue.addMany(times(8 * mib, () => ({ task: 'produce', input: 128 * KIB - 100 })))
      await until(queue, stats => stats.succeeded === succeeded + 8 * mib)
      return tasks
    }
    const small = await cluster.queue('small', PATIENT).add('echo', '待')
    const [first] = await produce(1)
    await produce(62)
    expect((await first!.info()).state).toBe('succeeded')
    // Only a fold evicts, and the log before it can have 32 MiB.
    const last = await produce(40)
    await expect(first!.info()).rejects.toMatchObject({ code: 'TASK_NOT_FOUND' })
    expect((await last.at(-1)!.info()).state).toBe('succeeded')
    expect(await small.result()).toBe('待')
  },

  async '64 MiB of copies on a single host'({ cluster }) {
    const queue = cluster.queue('q', PATIENT)
    await queue.pause()
    // Base64 compresses to a little more than three quarters.
    const add = (mib: number) => queue.add('ignore', noise(Math.floor((mib * MIB) / 0.76)))
    for (const mib of [66, 62, 3]) await add(mib)
    await queue.add('ignore', kanji(300_000))
    expect(await findSingleCopies(cluster.zk, (await cluster.status()).cluster)).toMatchObject([
      { inputs: 2 },
    ])
  },

  async '256 MiB of jobs'({ cluster }) {
    const submit = (mib: number, signal?: AbortSignal) =>
      cluster.submit(
        'ignore',
        times(4 * mib, () => valueOf(256 * KIB - 1)),
        { needs: ['nobody'], signal },
      )
    const large = await submit(255)
    await submit(2)
    await expect(submit(1, AbortSignal.timeout(5_000))).rejects.toMatchObject({ name: 'TimeoutError' })
    await large.remove()
    expect(await all((await cluster.submit('echo', ['待'])).results())).toMatchObject([{ value: '待' }])
  },

  async '1 GiB of jobs'(scene) {
    const { cluster } = scene
    // Half of the allowance is inputs, and half is results.
    const count = 4 * 510
    const job = await cluster.submit(
      'echo',
      times(count, () => valueOf(256 * KIB - 100)),
    )
    let results = 0
    for await (const _ of job.results()) results++
    expect(results).toBe(count)
    await scene.replaceNode()
    // The allowance is no limit. Only the budget holds further jobs back.
    const next = (options: object) =>
      cluster.submit(
        'ignore',
        times(32, () => valueOf(256 * KIB - 1)),
        options,
      )
    await expect(next({ signal: AbortSignal.timeout(5_000) })).rejects.toMatchObject({ name: 'TimeoutError' })
    expect(await all((await next({ budgetBytes: 2_048 * MIB })).results())).toHaveLength(32)
  },

  async 'an inbox of 10,000 batches'(scene) {
    const queue = scene.cluster.queue('q', PATIENT)
    for (let count = 0; count < 10_000; count++) await queue.add('ignore', '待', LATER)
    await expectFullInbox(scene, 10_000, '10000 batches')
  },

  async 'an inbox of 64 MiB'(scene) {
    const queue = scene.cluster.queue('q', PATIENT)
    for (let count = 0; count < 256; count++) await queue.add('ignore', valueOf(256 * KIB), LATER)
    await expectFullInbox(scene, 256, '64 MiB')
  },

  async 'an inbox with 2,000 combinations'(scene) {
    await scene.cluster
      .queue('q', PATIENT)
      .addMany(times(2_000, () => ({ task: kanji(600), input: 1, ...LATER })))
    await expectFullInbox(scene, 2_000, '2000 different combinations')
  },
}

/** A full inbox refuses a task, takes a setting, and loses nothing. */
async function expectFullInbox(scene: Scene, tasks: number, reason: string): Promise<void> {
  await expect(scene.cluster.queue('q', HASTY).add('more', 1)).rejects.toMatchObject(
    refusal('QUEUE_FULL', reason),
  )
  const queue = scene.cluster.queue('q')
  await queue.pause()
  await scene.replaceNode()
  // A delayed task counts as waiting until its commit is durable.
  expect(await until(queue, ({ delayed }) => delayed === tasks)).toMatchObject({
    waiting: 0,
    settings: { isPaused: true },
  })
}
