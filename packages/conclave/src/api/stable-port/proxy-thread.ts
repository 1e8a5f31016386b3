// The worker thread of a stable port. An error, such as a port that is in use, ends the thread and reaches the agent.

import { parentPort, workerData } from 'node:worker_threads'
import { Listener } from './listener.ts'
import type { FromProxy, ProxyData, ToProxy } from './messages.ts'
import { createProxy } from './proxy-server.ts'

/** An outage must not log a line for each request. */
const REPORT_INTERVAL_MS = 10_000
const BACKLOG = 4_096

const { options, mustBind } = workerData as ProxyData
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

const { server, backends, schedule } = createProxy(options, countFailure, send)
let hasListened = false
const listener = new Listener(server, {
  address: { host: options.host, port: options.port, backlog: BACKLOG, exclusive: true },
  onBindFailure: error => {
    if (mustBind && !hasListened) throw error
    send({ type: 'bindFailed', reason: error.message })
  },
  onAcceptFailure: ({ message }) => countFailure(message),
})
server.on('listening', () => {
  hasListened = true
  send({ type: 'listening' })
})
parentPort!.on('message', (message: ToProxy) => {
  switch (message.type) {
    case 'route':
      return backends.route(message.replicas)
    case 'drain':
      void backends.drain(message.port).then(() => send({ type: 'done', id: message.id }))
      return
    case 'listen':
      return listener.open()
    case 'stopListening':
      void listener.stop().then(() => schedule(() => send({ type: 'done', id: message.id })))
      return
    case 'close':
      reportFailures()
      process.exit()
  }
})
