import { readdirSync } from 'node:fs'
import { connectCluster, type QueuedTask, type ValueStore } from '@conclave/cluster'
import { eventually } from '@conclave/testing'
import { expect, test } from 'vitest'
import { TaskCluster } from '../support/task-cluster.ts'

const NODE = { tasks: new URL('../support/queue-tasks.js', import.meta.url), slots: 4, threads: 1 }
const LARGE = '€'.repeat(400_000)

/** Joins on a host with its own address and disk. Each new node sweeps its host at once. */
const joinOn = (scene: TaskCluster, host: string, options = {}) =>
  scene.join({ ...NODE, host, valuesFolder: scene.path(host), ...options })

const filesOn = (scene: TaskCluster, host: string) =>
  readdirSync(scene.path(host), { recursive: true })
    .flatMap(name => /(input|result)-[^/]*\.\w{64}$/.exec(String(name))?.[1] ?? [])
    .sort()

const uploadsEnd = ({ cluster }: TaskCluster) =>
  eventually(async () => {
    const { children } = await cluster.zk.getChildren('/conclave/default/queues/producers')
    return !children.some(name => name.startsWith('input-'))
  })

test('large values in queues - outlive a host, and go when nothing can reach them', async () => {
  await using scene = await TaskCluster.start()
  const [a, b] = ['127.0.0.1', '127.0.0.2']
  const queue = scene.cluster.queue('large')
  await expect(queue.add('echo', LARGE)).rejects.toThrow('no node can keep it: start one first')
  const [first] = [await joinOn(scene, a), await joinOn(scene, b)]
  const done = await queue.add('echo', LARGE, { retentionMs: 3_600_000 })
  expect((await done.result()) === LARGE).toBe(true)
  const dead = await queue.add('needsFile', LARGE, { attempts: 1 })
  await expect(dead.result()).rejects.toThrow('no file')
  const delayed = await queue.add('echo', LARGE, { delayMs: 86_400_000, dedupKey: 'd' })
  expect((await queue.add('echo', LARGE, { dedupKey: 'd' })).isDuplicate).toBe(true)
  const bytes = 1_200_002
  expect(await done.info()).toMatchObject({ state: 'succeeded', resultBytes: bytes })
  expect((await queue.list()).tasks.map(({ input, inputBytes }) => input ?? inputBytes)).toEqual([
    bytes,
    bytes,
  ])
  await uploadsEnd(scene)

  await first.close()
  await joinOn(scene, b)
  await eventually(() => filesOn(scene, b).length === 3)
  expect(filesOn(scene, b)).toEqual(['input', 'input', 'result'])
  expect((await done.result({ timeoutMs: 60_000 })) === LARGE).toBe(true)
  expect(await dead.retry()).toBe(true)
  await expect(dead.result()).rejects.toThrow('no file')

  await Promise.all([dead.discard(), delayed.cancel(), queue.configure({ retentionMs: 1_000 })])
  const brief = await queue.add('echo', LARGE)
  await eventually(() =>
    brief.info().then(
      () => false,
      ({ code }) => code === 'TASK_NOT_FOUND',
    ),
  )
  await joinOn(scene, b)
  await eventually(() => filesOn(scene, b).length === 1)
  expect((await done.result()) === LARGE).toBe(true)
})

test('large values in queues - an input counts towards maxBytes until its task ends, also under the next leader', async () => {
  await using scene = await TaskCluster.start(NODE, NODE)
  const queue = scene.cluster.queue('bounded')
  await queue.configure({ maxBytes: LARGE.length })
  const task = await queue.add('echo', LARGE, { delayMs: 86_400_000 })
  await scene.nodes[0]!.close()
  expect((await queue.stats()).bytes).toBeGreaterThan(LARGE.length)
  const hasty = scene.cluster.queue('bounded', { waitMs: 1_000 })
  await expect(hasty.add('echo', 1)).rejects.toMatchObject({ code: 'QUEUE_FULL' })
  await task.cancel()
  expect((await queue.stats()).bytes).toBe(0)
})

test('large values in queues - a later add does not overtake a large input', async () => {
  await using scene = await TaskCluster.start(NODE)
  const queue = scene.cluster.queue('ordered', { defaults: { orderKey: 'k' } })
  const trace = scene.path('trace')
  await Promise.all([
    queue.add('traced', { trace, name: 'large', padding: LARGE }),
    queue.add('traced', { trace, name: 'small' }),
  ])
  await queue.drained()
  expect(scene.lines('trace')).toEqual(['start large', 'end large', 'start small', 'end small'])
})

test('large values in flows - outlive their host and their children, and go with their flow', async () => {
  await using scene = await TaskCluster.start()
  const [a, b] = ['127.0.0.1', '127.0.0.2']
  const [first] = [await joinOn(scene, a), await joinOn(scene, b)]
  const queue = scene.cluster.queue('q')
  await queue.configure({ retentionMs: 1_000 })
  const flow = await queue.add('passesLarge', 600_000)
  await Promise.all([flow.send('e', LARGE), flow.send('e', 'small')])
  await eventually(async () => (await flow.info()).steps.length === 6)
  const { steps } = await flow.info()
  expect(steps.map(({ value, valueBytes }) => value ?? valueBytes)).toEqual([
    600_002,
    600_003,
    expect.any(Number),
    1_200_002,
    'small',
    undefined,
  ])
  const expiryOf = (task: QueuedTask) =>
    eventually(() =>
      task.info().then(
        () => false,
        ({ code }) => code === 'TASK_NOT_FOUND',
      ),
    )
  const unneeded = await queue.add('repeat', 300_000)
  await Promise.all([expiryOf(unneeded), expiryOf(scene.cluster.task(steps[1]!.childId!)), uploadsEnd(scene)])

  await first.close()
  await joinOn(scene, b)
  // The event, the results of both children, the input of the second child, and the step.
  await eventually(() => expect(filesOn(scene, b)).toEqual(['input', 'result', 'result', 'result', 'result']))
  const result = flow.result()
  await flow.send('go')
  expect(await result).toEqual(['600000 x', '600001 y', '600002 z', '400000 €', '5 l'])
  await expiryOf(flow)
  await joinOn(scene, b)
  await eventually(() => filesOn(scene, b).length === 0)
})

test('large values in flows - many values that each fit do not fill the journal', async () => {
  await using scene = await TaskCluster.start(NODE)
  const flow = await scene.cluster.queue('q').add('gathers', { count: 30, size: 50_000 })
  expect(await flow.result()).toBe(60 * 50_000)
})

test('large values in queues - a store has them without any node, and loses those of tasks that never ran', async () => {
  const stored = new Map<string, Uint8Array>()
  const valueStore: ValueStore = {
    put: (key, bytes) => Promise.resolve(void stored.set(key, bytes)),
    get: key => Promise.resolve(stored.get(key)),
    delete: key => Promise.resolve(void stored.delete(key)),
  }
  await using scene = await TaskCluster.start()
  await using cluster = await connectCluster({ connect: scene.connect, valueStore })
  const input = new Map([[1n, LARGE]])
  const task = await cluster.queue('q').add('echo', input, { encoding: 'rich' })
  await joinOn(scene, '127.0.0.1', { valueStore })
  expect(((await task.result()) as typeof input).get(1n) === LARGE).toBe(true)
  await (await cluster.queue('q').add('echo', LARGE, { delayMs: 86_400_000 })).cancel()
  await uploadsEnd(scene)
  await joinOn(scene, '127.0.0.1', { valueStore })
  await eventually(() => stored.size === 1)
  expect([...stored.keys()]).toEqual([expect.stringMatching(`^queues-result-${task.id}\\.\\w{64}$`)])
})

test("large values in queues - the nodes' store gets the inputs of all producers, and those of its own users once", async () => {
  const stored = new Map<string, Uint8Array>()
  let puts = 0
  const valueStore: ValueStore = {
    put: (key, bytes) => Promise.resolve(void (puts++, stored.set(key, bytes))),
    get: key => Promise.resolve(stored.get(key)),
    delete: key => Promise.resolve(void stored.delete(key)),
  }
  await using scene = await TaskCluster.start()
  const nodes = [
    await joinOn(scene, '127.0.0.1', { valueStore }),
    await joinOn(scene, '127.0.0.2', { valueStore }),
  ]
  const queue = scene.cluster.queue('q')
  await queue.pause()
  await nodes[0]!.cluster.queue('q').add('echo', `${LARGE}!`)
  expect(puts).toBe(1)
  const task = await queue.add('echo', LARGE)
  expect(stored.size).toBe(2)
  for (const node of nodes) await node.close()
  await joinOn(scene, '127.0.0.3', { valueStore })
  await queue.resume()
  expect((await task.result()) === LARGE).toBe(true)
})
