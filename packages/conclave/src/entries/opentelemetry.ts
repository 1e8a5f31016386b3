/** Traces of ZooKeeper requests and of queues. Needs the package `@opentelemetry/api`. */
export { traceClients, type TracingOptions } from '@conclave/client/opentelemetry'
export { type QueueTracingOptions, traceQueues } from '../adapters/opentelemetry/trace-queues.ts'
