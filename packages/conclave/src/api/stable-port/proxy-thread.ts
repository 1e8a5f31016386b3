// The worker thread of a stable port. An error, such as a port that is in use, ends the thread and reaches the agent.

import { parentPort, workerData } from 'node:worker_threads'
import type { StablePortOptions } from '@conclave/cluster'
import type { FromProxy, ToProxy } from './messages.ts'
import { createProxy } from './proxy-server.ts'

/** An outage must not log a line for each request. */
const REPORT_INTERVAL_MS = 10_000
const BACKLOG = 4_096

const options = workerData as StablePortOptions
const send = (message: FromProxy): void => parentPort!.postMessage(message)
const failures = new Map<string, number>()

function reportFailures(): void {
  for (const [reason, count] of failures) send({ type: 'failed', reason, count })
  failures.clear()
}

function countFailure(reason: string): void {
  if (failures.size === 0) setTimeout(reportFailures, REPORT_INTERVAL_MS)
  failures.set(reason, (failures.get(reason) ?? 0) + 1)
}

const { server, backends, stopListening } = createProxy(options, countFailure)
parentPort!.on('message', (message: ToProxy) => {
  switch (message.type) {
    case 'route':
      return backends.route(message.copies)
    case 'drain':
      void backends.drain(message.port).then(() => send({ type: 'drained', id: message.id }))
      return
    case 'stopListening':
      return stopListening()
    case 'close':
      reportFailures()
      process.exit()
  }
})
server.listen({ host: options.host, port: options.port, backlog: BACKLOG, exclusive: true }, () => {
  server.on('error', ({ message }) => countFailure(message))
  send({ type: 'listening' })
})
