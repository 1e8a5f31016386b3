import { AsyncLocalStorage } from 'node:async_hooks'
import { eventually } from '@conclave/testing'
import { BasicTracerProvider, InMemorySpanExporter, SimpleSpanProcessor } from '@opentelemetry/sdk-trace-base'
import { traceQueues } from 'conclave/opentelemetry'
import { addEach, fail, gate, reach, type Rows } from './row.ts'

/** BullMQ's interface for tracers. A context is the name of the active span, and `parents` has that of each span. */
function tracing(parents: Map<string, string>) {
  const active = new AsyncLocalStorage()
  const ignored = { setAttribute() {}, setAttributes() {}, addEvent() {}, recordException() {}, end() {} }
  return {
    tracer: {
      startSpan: (name, _options, parent) => (
        parents.set(name, parent),
        { ...ignored, setSpanOnContext: () => name }
      ),
    },
    contextManager: {
      with: (context, run) => active.run(context, run),
      active: () => active.getStore(),
      getMetadata: context => context,
      fromMetadata: (_active, metadata) => metadata,
    },
  }
}

export const EVENT_ROWS: Rows = {
  "a worker's events `active`, `completed`, `failed`": {
    async bullmq({ queue, newWorker }) {
      const seen = []
      const worker = newWorker(async ({ attemptsMade }) => (attemptsMade === 0 ? fail() : 'done'))
      worker.on('active', ({ data }) => seen.push(data))
      worker.on('failed', (_, error) => seen.push(error.message))
      worker.on('completed', (_, result) => seen.push(result))
      await queue.add('run', 7, { attempts: 2 })
      return eventually(() => seen.includes('done') && seen)
    },
    async conclave({ queue }) {
      const seen = []
      const worker = await queue.work((_, { attempt }) => (attempt === 1 ? fail() : 'done'))
      worker.on('started', ({ input }) => seen.push(input))
      worker.on('failed', ({ error }) => seen.push(error.message))
      worker.on('succeeded', ({ result }) => seen.push(result))
      await queue.add('run', 7, { attempts: 2 })
      return eventually(() => seen.includes('done') && seen)
    },
    sees: [7, 'no luck', 7, 'done'],
  },
  "`queueEvents.on('completed')`, `'progress'`": {
    async bullmq({ queue, newWorker, queueEvents }) {
      const seen = []
      queueEvents.on('progress', ({ jobId, data }) => seen.push(jobId, data))
      queueEvents.on('completed', ({ jobId, returnvalue }) => seen.push(jobId, returnvalue))
      newWorker(job => job.updateProgress(50).then(() => 'done'))
      await queue.add('run', 1, { jobId: 'a' })
      return eventually(() => seen.includes('done') && seen)
    },
    async conclave({ queue }) {
      const seen = []
      await queue.work((_, { progress }) => (progress(50), 'done'))
      const events = queue.events({ results: true, progress: true })
      await queue.add('run', 1, { id: 'a' })
      for await (const event of events) {
        if (event.type === 'progress') seen.push(event.ownId, event.progress)
        if (event.type === 'succeeded') return [...seen, event.ownId, event.result]
      }
    },
    sees: ['a', 50, 'a', 'done'],
  },
  "`queueEvents.on('failed')`": {
    async bullmq({ queue, newWorker, queueEvents }) {
      const failure = new Promise(resolve => queueEvents.on('failed', resolve))
      newWorker(({ attemptsStarted }) => Promise.reject(new Error(`attempt ${attemptsStarted}`)))
      await queue.add('run', 1, { attempts: 2 })
      return (await failure).failedReason
    },
    async conclave({ queue }) {
      await queue.work((_, { attempt }) => Promise.reject(new Error(`attempt ${attempt}`)))
      const events = queue.events()
      await queue.add('run', 1, { attempts: 2 })
      for await (const event of events) if (event.type === 'failed') return event.failure.error.message
    },
    sees: 'attempt 2',
  },
  '`job.updateProgress()`, `job.progress`': {
    async bullmq({ queue, newWorker }) {
      newWorker(job => job.updateProgress({ page: 3 }).then(gate().hold))
      const { id } = await queue.add('run', 1)
      return eventually(async () => (await queue.getJob(id)).progress.page)
    },
    async conclave({ queue }) {
      await queue.work((_, context) => (context.progress({ page: 3 }), gate().hold()))
      const task = await queue.add('run', 1)
      return eventually(async () => (await task.info()).progress?.page)
    },
    sees: 3,
  },
  '`job.log()`, `getJobLogs()`, `job.stacktrace`': {
    async bullmq({ queue, newWorker }) {
      newWorker(job => job.log(`try ${job.attemptsStarted}`).then(lines => lines === 2 || fail()))
      const [job] = await addEach(queue, [1], { attempts: 2 })
      await reach(job, 'completed')
      const { stacktrace } = await queue.getJob(job.id)
      return [(await queue.getJobLogs(job.id)).logs, stacktrace.map(stack => stack.includes('row.ts'))]
    },
    async conclave({ queue }) {
      await queue.configure({ keepDetails: true })
      await queue.work(
        (_, context) => (context.log(`try ${context.attempt}`), context.attempt === 2 || fail()),
      )
      const [task] = await addEach(queue, [1], { attempts: 2 })
      await reach(task, 'completed')
      const { history } = await task.info()
      return [
        history.map(({ logs }) => logs[0].text),
        history.flatMap(({ error }) => error?.stack.includes('row.ts') ?? []),
      ]
    },
    sees: [['try 1', 'try 2'], [true]],
  },
  '`telemetry`': {
    async bullmq({ queue: { name }, newQueue, newWorker, resultOf }) {
      const parents = new Map()
      const telemetry = tracing(parents)
      newWorker(async () => {}, { telemetry })
      await resultOf(await newQueue({ telemetry }).add('run', 1))
      return { isChildOfAdd: parents.get(`process ${name}`) === `add ${name}.run` }
    },
    async conclave({ queue }) {
      const exporter = new InMemorySpanExporter()
      const tracerProvider = new BasicTracerProvider({ spanProcessors: [new SimpleSpanProcessor(exporter)] })
      using _ = { [Symbol.dispose]: traceQueues({ tracerProvider }) }
      const spanOf = verb =>
        eventually(() => exporter.getFinishedSpans().find(({ name }) => name === `${verb} ${queue.name}`))
      await queue.work(() => {})
      await queue.add('run', 1)
      const [add, attempt] = [await spanOf('send'), await spanOf('process')]
      return { isChildOfAdd: attempt.parentSpanContext.spanId === add.spanContext().spanId }
    },
    sees: { isChildOfAdd: true },
  },
}
