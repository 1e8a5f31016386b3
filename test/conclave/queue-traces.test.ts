import { eventually } from '@conclave/testing'
import { context, createTraceState, propagation, SpanStatusCode, trace } from '@opentelemetry/api'
import { AsyncLocalStorageContextManager } from '@opentelemetry/context-async-hooks'
import { BasicTracerProvider, InMemorySpanExporter, SimpleSpanProcessor } from '@opentelemetry/sdk-trace-base'
import { batched } from 'conclave'
import { traceQueues } from 'conclave/opentelemetry'
import { afterAll, beforeAll, beforeEach, expect, test, vi } from 'vitest'
import { TaskCluster } from '../cluster/support/task-cluster.ts'

const exporter = new InMemorySpanExporter()
const tracerProvider = new BasicTracerProvider({ spanProcessors: [new SimpleSpanProcessor(exporter)] })

let scene: TaskCluster

beforeAll(async () => {
  context.setGlobalContextManager(new AsyncLocalStorageContextManager())
  scene = await TaskCluster.start()
  vi.stubEnv('SPANS_FILE', scene.path('spans'))
  await scene.join({
    tasks: new URL('./support/traced-tasks.js', import.meta.url),
    slots: 4,
    threads: 1,
    nodeId: 'n',
  })
  await eventually(() => scene.nodes[0]!.role === 'leader')
})

beforeEach(() => {
  exporter.reset()
  return traceQueues({ tracerProvider })
})

afterAll(async () => {
  await scene[Symbol.asyncDispose]()
  vi.unstubAllEnvs()
  context.disable()
})

/** Returns the span of the add, and those that the task thread has ended in its trace or with a link to it. */
function spans() {
  const send = exporter.getFinishedSpans().find(({ name }) => name.startsWith('send'))!
  const { traceId, spanId } = send.spanContext()
  const inThread = scene
    .lines('spans')
    .map(line => JSON.parse(line))
    .filter(span => span.traceId === traceId || span.links.includes(spanId))
  return { send, spanId, inThread }
}

test('traces - lead from a request through its add to each attempt, and to the spans of the task', async () => {
  const request = tracerProvider.getTracer('user').startSpan('request')
  const task = await context.with(trace.setSpan(context.active(), request), () =>
    scene.cluster.queue('q').add('failsOnce'),
  )
  await task.result()
  const { send, spanId, inThread } = spans()
  expect(send).toMatchObject({
    name: 'send q',
    parentSpanContext: request.spanContext(),
    attributes: { 'messaging.message.id': task.id },
  })
  const attributes = {
    'messaging.message.id': task.id,
    'conclave.task': 'failsOnce',
    'conclave.node.id': 'n',
  }
  expect(inThread).toMatchObject([
    { name: 'inner', parentId: inThread[1].spanId },
    {
      name: 'process q',
      parentId: spanId,
      links: [spanId],
      attributes,
      status: { code: SpanStatusCode.ERROR, message: 'RangeError' },
    },
    { name: 'inner', parentId: inThread[3].spanId },
    {
      name: 'process q',
      parentId: spanId,
      links: [spanId],
      attributes: { 'conclave.attempt': 2 },
      status: { code: SpanStatusCode.UNSET },
    },
  ])
})

test('traces - lead from a parent to its child', async () => {
  expect(await scene.cluster.call('parent', 7, { durable: true })).toBe(7)
  const { spanId, inThread } = spans()
  const [parent, child] = ['parent', 'child'].map(task =>
    inThread.find(({ attributes }) => attributes['conclave.task'].endsWith(task)),
  )
  expect(parent.parentId).toBe(spanId)
  expect(child).toMatchObject({ parentId: parent.spanId, links: [parent.spanId] })
})

test('traces - a bulk add has one span to which the attempts only link, and a refused add an error', async () => {
  const queue = scene.cluster.queue('q')
  const tasks = await queue.addMany([1, 2].map(input => ({ task: 'child', input })))
  await Promise.all(tasks.map(task => task.result()))
  const { send, spanId, inThread } = spans()
  expect(send.attributes['messaging.batch.message_count']).toBe(2)
  expect(inThread.map(({ parentId, links }) => ({ parentId, links }))).toEqual([
    { links: [spanId] },
    { links: [spanId] },
  ])
  expect(new Set([send.spanContext(), ...inThread].map(({ traceId }) => traceId)).size).toBe(3)
  await expect(queue.add('child', 1, { attempts: 0 })).rejects.toThrow('attempts')
  expect(exporter.getFinishedSpans().at(-1)!.status).toEqual({ code: SpanStatusCode.ERROR, message: 'USAGE' })
})

test('traces - carry tracestate and baggage to handlers and their children', async () => {
  const queue = scene.cluster.queue('baggage')
  const look = () => [
    trace.getActiveSpan()!.spanContext().traceState?.serialize() ?? null,
    ...propagation
      .getActiveBaggage()!
      .getAllEntries()
      .map(([key, { value }]) => `${key}:${value.slice(0, 9)}`),
  ]
  await using _ = await queue.work({ look, viaChild: (_input, { spawn }) => spawn('child', look) })
  const request = {
    traceId: 'a'.repeat(32),
    spanId: 'b'.repeat(16),
    traceFlags: 1,
    traceState: createTraceState('a=1;batch,b=2'),
  }
  const within = (value: string, add) =>
    context.with(
      propagation.setBaggage(
        trace.setSpanContext(context.active(), request),
        propagation.createBaggage({ k: { value }, n: { value: '1' } }),
      ),
      add,
    )
  const resultOf = async (value: string, task = 'look') =>
    (await within(value, () => queue.add(task))).result()
  const state = 'a=1;batch,b=2'
  expect(await resultOf('ü=;,%', 'viaChild')).toEqual([state, 'k:ü=;,%', 'n:1'])
  expect(await resultOf('x'.repeat(8_190))).toEqual([state, 'k:xxxxxxxxx'])
  expect(await resultOf('x'.repeat(8_191))).toEqual([state, 'n:1'])
  const [batched] = await within('v', () => queue.addMany([{ task: 'look', input: null }]))
  expect(await batched.result()).toEqual([null, 'k:v', 'n:1'])
})

test.each(
  Object.entries({
    'never ends': () => new Promise(() => {}),
    'returns after the abort': (_, { signal }) => new Promise(resolve => (signal.onabort = () => resolve(1))),
    blocks: () => Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 40),
  }),
)('traces - show the timeout of a handler that %s', async (name, handler) => {
  const queue = scene.cluster.queue('late')
  await using _ = await queue.work({ [name]: handler })
  await expect((await queue.add(name, null, { timeoutMs: 20, attempts: 1 })).result()).rejects.toThrow(
    'longer than 20 ms',
  )
  expect(exporter.getFinishedSpans().filter(span => span.name === 'process late')).toMatchObject([
    {
      status: { code: SpanStatusCode.ERROR },
      attributes: { 'conclave.attempt.end': 'failed', 'error.type': 'TaskTimeoutError' },
    },
  ])
})

test('traces - a batch has a trace of its own, with links to its attempts', async () => {
  const queue = scene.cluster.queue('rows')
  const save = batched(rows => rows.map(() => trace.getActiveSpan()!.spanContext().spanId), {
    size: 2,
    waitMs: 60_000,
  })
  const startup = trace.setSpan(context.active(), tracerProvider.getTracer('user').startSpan('startup'))
  await using _worker = await context.with(startup, () => queue.work({ save }))
  const tasks = [await queue.add('save', 1), await queue.add('save', 2)]
  const [activeId] = await Promise.all(tasks.map(task => task.result()))
  const named = (name: string) => exporter.getFinishedSpans().filter(span => span.name === name)
  const [batch] = named('batch rows')
  expect([batch!.spanContext().spanId, batch!.parentSpanContext]).toEqual([activeId, undefined])
  expect(batch!.links.map(link => link.context)).toEqual(
    named('process rows').map(span => span.spanContext()),
  )
})
