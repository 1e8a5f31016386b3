import { subscribe, unsubscribe } from 'node:diagnostics_channel'
import type { QueueDiagnostics, TaskError } from '@conclave/cluster'
import { codeOf } from '@conclave/core'
import {
  context,
  propagation,
  ROOT_CONTEXT,
  SpanKind,
  SpanStatusCode,
  trace,
  type Attributes,
  type Span,
  type Tracer,
  type TracerProvider,
} from '@opentelemetry/api'
import { decodeContext, encodeContext } from './trace-context.ts'

export interface QueueTracingOptions {
  /** Default: the global provider. */
  readonly tracerProvider?: TracerProvider
}

type Listeners = { readonly [Name in keyof QueueDiagnostics]: (message: QueueDiagnostics[Name]) => void }

/** The span of each attempt, by its message. */
const SPANS = new WeakMap<object, Span>()

/**
 * Creates a span for each add to a queue, and a span with a link to it for each attempt. It serves only the thread that calls it,
 * so call it in producers and in a module of `threadImports`. Call the returned function to stop.
 */
export function traceQueues(options: QueueTracingOptions = {}): () => void {
  const { tracerProvider = trace.getTracerProvider() } = options
  const tracer = tracerProvider.getTracer('@conclave/cluster')
  const listeners = Object.entries({
    'conclave:queue:add': add => traceAdd(tracer, add),
    'conclave:queue:spawn': spawn => void (spawn.trace = encodeContext(trace.getActiveSpan())),
    'conclave:queue:attempt': attempt => traceAttempt(tracer, attempt),
  } satisfies Listeners) as [string, (message: unknown) => void][]
  for (const [name, listener] of listeners) subscribe(name, listener)
  return () => {
    for (const [name, listener] of listeners) unsubscribe(name, listener)
  }
}

function traceAdd(tracer: Tracer, add: QueueDiagnostics['conclave:queue:add']): void {
  const attributes = attributesOf('send', add.queue, add.task)
  const span = tracer.startSpan(`send ${add.queue}`, { kind: SpanKind.PRODUCER, attributes })
  add.trace = encodeContext(span, add.task === undefined)
  add.onAdded = ids => {
    if (add.task === undefined) span.setAttribute('messaging.batch.message_count', ids.length)
    else span.setAttribute('messaging.message.id', ids[0]!)
    span.end()
  }
  add.onFailed = error => fail(span, codeOf(error) ?? '_OTHER')
}

function traceAttempt(tracer: Tracer, attempt: QueueDiagnostics['conclave:queue:attempt']): void {
  const attributes: Attributes = {
    ...attributesOf('process', attempt.queue, attempt.task),
    'messaging.message.id': attempt.taskId,
    'conclave.attempt': attempt.attempt,
    'conclave.node.id': attempt.workerId,
  }
  const { origin, baggage, isBatch } = decodeContext(attempt.trace)
  const links = origin === undefined ? [] : [{ context: origin }]
  const root = baggage === undefined ? ROOT_CONTEXT : propagation.setBaggage(ROOT_CONTEXT, baggage)
  // OpenTelemetry's conventions allow a parent only for a single message. A batch would make one huge trace.
  const parent = origin === undefined || isBatch ? root : trace.setSpanContext(root, origin)
  const span = tracer.startSpan(
    `process ${attempt.queue}`,
    { kind: SpanKind.CONSUMER, attributes, links },
    parent,
  )
  attempt.around = call => context.with(trace.setSpan(parent, span), call)
  SPANS.set(attempt, span)
  attempt.aroundBatch = (attempts, call) => traceBatch(tracer, attempt.queue, attempts, call)
  attempt.onEnded = ({ end, json }) => {
    span.setAttribute('conclave.attempt.end', end)
    if (end === 'failed' || end === 'unrecoverable') fail(span, (JSON.parse(json) as TaskError).name)
    else span.end()
  }
}

/** A batch belongs to none of its tasks, so it starts a trace of its own. */
async function traceBatch<T>(
  tracer: Tracer,
  queue: string,
  attempts: readonly object[],
  call: () => Promise<T>,
): Promise<T> {
  const links = attempts.flatMap(each => SPANS.get(each) ?? []).map(each => ({ context: each.spanContext() }))
  const attributes = {
    ...attributesOf('process', queue, undefined),
    'messaging.batch.message_count': attempts.length,
  }
  const span = tracer.startSpan(
    `batch ${queue}`,
    { kind: SpanKind.CONSUMER, attributes, links },
    ROOT_CONTEXT,
  )
  try {
    const results = await context.with(trace.setSpan(ROOT_CONTEXT, span), call)
    span.end()
    return results
  } catch (error) {
    fail(span, error instanceof Error ? error.name : '_OTHER')
    throw error
  }
}

function attributesOf(operation: 'send' | 'process', queue: string, task: string | undefined): Attributes {
  return {
    'messaging.system': 'conclave',
    'messaging.operation.name': operation,
    'messaging.operation.type': operation,
    'messaging.destination.name': queue,
    ...(task !== undefined && { 'conclave.task': task }),
  }
}

/** Spans contain no messages of errors, because a message may quote the input. */
function fail(span: Span, type: string): void {
  span.setAttribute('error.type', type)
  span.setStatus({ code: SpanStatusCode.ERROR, message: type })
  span.end()
}
