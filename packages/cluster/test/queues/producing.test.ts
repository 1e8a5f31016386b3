// @module-tag ci

import { codeOf } from '@conclave/core'
import { expect, test, vi } from 'vitest'
import { z } from 'zod'
import { ConnectedQueue } from '../../src/queues/client/connected-queue.ts'
import { LeaderConnection } from '../../src/queues/client/leader-connection.ts'
import type { QueueOptions } from '../../src/queues/client/queue.ts'
import { TaskHandle } from '../../src/queues/client/queued-task.ts'
import { parseTaskId } from '../../src/base/tasks/task-id.ts'
import { startScene } from '../support/queues/scene.ts'

const HOUR_MS = 3_600_000
const QUICK = { serial: -1, runMs: 0, failures: 0 }
const LATER = { delayMs: HOUR_MS }

async function start(nodes: number) {
  const scene = await startScene(nodes)
  const queueWith = (options: object, name = 'q') =>
    new ConnectedQueue<Record<string, (input: unknown) => unknown>>(
      scene.producer.connection,
      name,
      options as QueueOptions,
    )
  return { ...scene, queueWith }
}

async function refusalOf(call: () => unknown): Promise<string | undefined> {
  try {
    await call()
  } catch (error) {
    return `${(error as Error).name}: ${(error as Error).message}`
  }
  return undefined
}

function schemaOf(validate: (value: unknown) => unknown) {
  return { '~standard': { version: 1, vendor: 'test', validate } }
}

test('queue - refuses bad options, settings and events before it connects', async () => {
  await using scene = await start(0)
  const { world, queue, queueWith } = scene
  const task = new TaskHandle(scene.producer.connection, parseTaskId('1-1')!)
  const cases: [() => unknown, RegExp][] = [
    [
      () => queueWith({ concurrency: 1 }),
      /concurrency holds for the whole cluster; pass it to queue.configure/,
    ],
    [() => queueWith({ default: {} }), /\bqueue\b.*'default'.*defaults/],
    [() => queueWith({ waitMs: 0.5 }), /waitMs is 0.5; it must be a number of milliseconds from 1/],
    [() => queueWith({ waitMs: NaN }), /waitMs is NaN/],
    [() => queueWith({}, 'a/b'), /cannot be the name of a queue/],
    [() => queueWith({ defaults: { attempt: 1 } }), /defaults.*'attempt'/],
    [() => queueWith({ defaults: { dedupMs: -1 } }), /dedupMs is -1/],
    [() => queueWith({ schemas: z.string() }), /schemas must name the task of each schema/],
    [() => queueWith({ schemas: { work: {} } }), /the schema of 'work' is no Standard Schema/],
    [() => queueWith({ schemas: { work: undefined } }), /the schema of 'work' is no Standard Schema/],
    [() => queueWith({ schemas: {} }).add('work'), /schemas names no task, but not 'work'/],
    [() => queueWith({ schemas: { a: null, b: null } }).add('c'), /schemas names a, b, but not 'c'/],
    [() => queue.add('work', 1, { task: 1 } as object), /\badd\b.*'task'/],
    [() => queue.addMany([], { delayMs: 1 } as object), /addMany.*'delayMs'/],
    [() => queue.addMany([], { encoding: 'xml' } as object), /encoding is xml/],
    [() => queue.configure({ concurency: 1 } as object), /configure.*'concurency'.*concurrency/],
    [() => queue.configure({}, { limit: 1 } as object), /configure.*'limit'/],
    [() => queue.configure({ isPaused: 1 } as object), /isPaused is 1; it must be true or false/],
    [() => queue.configure({ retentionMs: 999 }), /retentionMs is 999; it must be .* from 1000/],
    [() => queue.configure({ retentionMs: 1_000.5 }), /retentionMs is 1000.5/],
    [() => queue.configure({ keyConcurrency: 0 }), /keyConcurrency is 0/],
    [() => queue.failures({ limit: 1 } as object), /failures.*'limit'/],
    [() => task.send('go', 1, { limit: 1 } as object), /send.*'limit'/],
    ...['', 'x'.repeat(513), 1].map((event): [() => unknown, RegExp] => [
      () => task.send(event as string),
      /the name of an event must be .* of 1 to 512 characters/,
    ]),
  ]
  for (const [call, sentence] of cases)
    expect(await world.passing(refusalOf(call)), sentence.source).toMatch(
      new RegExp(`^UsageError: .*${sentence.source}`),
    )
  expect(await world.zk.exists(world.layout.queues.root)).toBeNull()

  await world.passing(queueWith({ waitMs: 1 }).configure({ retentionMs: 1_000, concurrency: undefined }))
  await world.passing(task.send('x'.repeat(512)))
  expect(await queue.addMany([])).toEqual([])
})

test('defaults - apply unless the add has its own value, and a delay replaces a default time', async () => {
  await using scene = await start(2)
  const { world, pass, queueWith } = scene
  const queue = queueWith({ defaults: { key: 'default', at: 5e12, encoding: 'rich', dedupMs: HOUR_MS } })
  const infoOf = async (options: object) => pass((await pass(queue.add('work', new Date(0), options))).info())
  expect(await infoOf({ key: undefined })).toMatchObject({
    key: 'default',
    dueAtMs: 5e12,
    input: new Date(0),
  })
  const nowMs = world.simulated.clock.wallMs()
  expect(await infoOf({ key: 'own', delayMs: 500_000, encoding: 'json' })).toMatchObject({
    key: 'own',
    dueAtMs: nowMs + 500_000,
    input: '1970-01-01T00:00:00.000Z',
  })
})

test('schemas - change the input, or name what is wrong with it', async () => {
  await using scene = await start(2)
  const { pass, queueWith } = scene
  const thrown = new Error('broken')
  const queue = queueWith({
    defaults: LATER,
    schemas: {
      trim: z.string().trim(),
      'tasks#pair': z.object({ a: z.number(), b: z.number() }),
      slow: schemaOf(value => Promise.resolve({ value: [value] })),
      throws: schemaOf(() => {
        throw thrown
      }),
      rejects: schemaOf(() => Promise.reject(thrown)),
      any: null,
    },
  })
  const inputOf = async (task: string, input: unknown) =>
    (await pass((await pass(queue.add(task, input))).info())).input
  expect(await inputOf('tasks#trim', ' a ')).toBe('a')
  expect(await inputOf('slow', 1)).toEqual([1])
  expect(await inputOf('any', ' a ')).toBe(' a ')
  await expect(inputOf('tasks#pair', {})).rejects.toMatchObject({
    name: 'InvalidInputError',
    code: 'INVALID_INPUT',
    message: expect.stringMatching(/^the input of 'tasks#pair' is invalid: a\b.*; b\b/),
  })
  for (const task of ['throws', 'rejects'])
    await expect(inputOf(task, 1)).rejects.toMatchObject({
      message: `the input of '${task}' is invalid: the schema failed: broken`,
      cause: thrown,
    })
  expect((await pass(queue.stats())).added).toBe(3)
})

test('add - keeps the options of each task apart, although they share a name', async () => {
  await using scene = await start(2)
  const { world, queue, pass } = scene
  const add = (options: object, failures = 0) => pass(queue.add('work', { ...QUICK, failures }, options))
  const gpu = { needs: ['gpu'] }
  const tasks = [await add({}), await add(gpu), await add({ attempts: 1 }, 9), await add({}, 9)]
  await world.advance(3_000)
  expect(await pass(Promise.all(tasks.map(task => task.info())))).toMatchObject([
    { state: 'succeeded' },
    { state: 'waiting' },
    { state: 'dead', attempts: 1 },
    { state: 'dead', attempts: 3 },
  ])
})

test('signal - an abort says whether the add or the setting may have been applied', async () => {
  await using scene = await start(2)
  const { world, producer, queue, pass } = scene
  await scene.add()
  const aborted = { signal: AbortSignal.abort('enough') }
  const notApplied = { code: 'ABORTED', outcome: 'not-applied', cause: 'enough' }
  await expect(queue.add('work', QUICK, aborted)).rejects.toMatchObject(notApplied)
  await expect(queue.addMany([{ task: 'work', input: QUICK }], aborted)).rejects.toMatchObject(notApplied)
  await expect(queue.configure({ isPaused: true }, aborted)).rejects.toMatchObject(notApplied)

  const aborter = new AbortController()
  producer.toPeers.hold('in')
  const sent = queue.add('work', QUICK, { signal: aborter.signal }).catch((error: unknown) => error)
  await world.advance(50)
  aborter.abort()
  expect(await sent).toMatchObject({ code: 'ABORTED', outcome: 'unknown' })
  producer.toPeers.heal()
  expect(await pass(queue.stats())).toMatchObject({ added: 2, settings: { isPaused: false } })
})

test('result - a wait that gives up leaves the other waits for its task', async () => {
  await using scene = await start(2)
  const { world, queue, pass } = scene
  const task = await pass(queue.add('work', { ...QUICK, runMs: 5_000 }))
  await expect(pass(task.result({ timeoutMs: 100 }))).rejects.toThrow(`the result of task ${task.id}`)
  const aborter = new AbortController()
  const [impatient, patient] = [task.result({ signal: aborter.signal }).catch(codeOf), task.result()]
  await world.advance(100)
  aborter.abort()
  expect(await impatient).toBe('ABORTED')
  expect(await pass(patient)).toMatchObject({ serial: -1 })
  expect(await pass(task.result())).toEqual(await patient)
})

test('result - reaches several processes, and outlasts one of them', async () => {
  await using scene = await start(2)
  const { world, queue, pass } = scene
  const task = await pass(queue.add('work', { ...QUICK, runMs: 5_000 }))
  const others = [await world.addProducer(), await world.addProducer(), await world.addProducer()]
  const results = others.map(({ connection }) =>
    new TaskHandle(connection, parseTaskId(task.id)!).result().catch(codeOf),
  )
  await world.advance(100)
  await pass(others[1]!.connection.close())
  expect(await pass(Promise.all(results))).toMatchObject([{ serial: -1 }, 'CLOSED', { serial: -1 }])
})

test('unknown id - fails each call with TaskNotFoundError', async () => {
  await using scene = await start(2)
  const task = new TaskHandle(scene.producer.connection, parseTaskId('7-7')!)
  const error = { name: 'TaskNotFoundError', code: 'TASK_NOT_FOUND', taskId: '7-7' }
  for (const call of ['result', 'info', 'cancel', 'retry', 'discard'] as const)
    await expect(scene.pass<unknown>(task[call]())).rejects.toMatchObject({
      ...error,
      message: "there is no task '7-7', or its outcome is no longer kept",
    })
  await expect(scene.pass(task.send('go'))).rejects.toMatchObject({
    ...error,
    message: "there is no task '7-7', or it has ended",
  })
})

test('request - that a leader has got times out with an unknown outcome', async () => {
  await using scene = await start(2)
  const { task } = await scene.add(LATER)
  scene.producer.toPeers.hold('in')
  await expect(scene.pass(task.cancel({ timeoutMs: 500 }))).rejects.toMatchObject({ code: 'TIMEOUT' })
  scene.producer.toPeers.heal()
  expect((await scene.pass(task.info())).state).toBe('cancelled')
})

test('close - lets the adds on their way arrive, gives up after five seconds, and ends all waits', async () => {
  await using scene = await start(2)
  const { world, producer, queue, pass } = scene
  const { task } = await scene.add(LATER)
  const [result, last] = [task.result().catch(codeOf), queue.add('work', QUICK, LATER)]
  await pass(producer.connection.close())
  expect([await result, (await last).isDuplicate]).toEqual(['CLOSED', false])
  for (const call of [() => queue.add('work'), () => queue.stats(), () => task.result(), () => queue.pause()])
    expect(await refusalOf(call)).toMatch(/^ClosedError: .*the connection to the cluster/)

  const cutOff = await world.addProducer()
  await pass(cutOff.queue().add('work', QUICK, LATER))
  for (const process of [cutOff.toPeers, cutOff.toServer]) process.hold()
  const outcomeOf = (call: Promise<unknown>) => call.catch(({ code, outcome }) => `${code} ${outcome}`)
  const sent = outcomeOf(cutOff.queue().add('work', QUICK))
  await world.advance(50)
  const [unsent, asked] = [outcomeOf(cutOff.queue().add('work', QUICK)), cutOff.queue().stats().catch(codeOf)]
  await pass(cutOff.connection.close())
  expect([await sent, await unsent, await asked]).toEqual(['CLOSED unknown', 'CLOSED not-applied', 'CLOSED'])
})

test('lost data - fails the waits and the requests for a task, and new adds work', async () => {
  await using scene = await start(2)
  const { world, queue, pass } = scene
  const add = await scene.add(LATER)
  const waiting = add.task.result().catch((error: Error) => error.message)
  for (const node of [...world.nodes]) world.kill(node)
  await world.advance(100)
  const asking = add.task.info().catch((error: Error) => error.message)
  await world.advance(100)
  await pass(world.zk.deleteRecursive(world.layout.queues.root))
  const message = `task ${add.task.id} is gone, because the servers have lost the data of the queues`
  expect(await pass(Promise.all([waiting, asking]))).toEqual([message, message])
  await pass(queue.add('work', QUICK))
  expect((await pass(world.zk.getChildren(world.layout.queues.inbox))).children).toHaveLength(1)
})

test('result - of a task that no node can run warns once, with the reason', async () => {
  await using scene = await start(2)
  const log = vi.fn()
  Object.assign(scene.producer.connection.source, { logger: { log } })
  await scene.add({ task: 'unknown' })
  await scene.world.advance(31_000)
  expect(log.mock.calls).toEqual([
    ['warn', 'results wait for a node', { tasks: 1, reason: expect.stringContaining('unknown') }],
  ])
})

test('close - ends the link to the leader for good', async () => {
  await using scene = await start(2)
  const { world, pass } = scene
  const other = await world.addProducer()
  const handler = { onOpen: vi.fn(), onMessage: vi.fn(), onClose: vi.fn(), onLost: vi.fn() }
  const line = new LeaderConnection(other.connection.source, handler)
  await pass(line.start())
  await pass(line.close())
  handler.onOpen.mockClear()
  line.reset()
  await world.advance(3_000)
  expect([line.isOpen, handler.onOpen.mock.calls]).toEqual([false, []])
})
