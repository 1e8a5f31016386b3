import type { StablePortOptions } from './stable-port.ts'
import { NO_HEALTHY_REPLICA } from './forwarded-request.ts'
import { Listener } from './listener.ts'
import type { FromProxy, ToProxy } from './messages.ts'
import { createProxy } from './proxy-server.ts'

/** An outage must not log a line for each request. */
const REPORT_INTERVAL_MS = 10_000
const BACKLOG = 4_096

/** Runs one port in the proxy thread. Returns the handler of the agent's messages. */
export function servePort(
  options: StablePortOptions,
  send: (message: FromProxy) => void,
): (message: ToProxy) => void {
  const failures = new Map<string, number>()
  let reportTimer: NodeJS.Timeout | undefined
  /** Whether the port has had no healthy replica since it opened. */
  let isStarting = false
  /** Whether the port stays closed until a replica is healthy. A load balancer retries a refused connection, but not a 503. */
  let awaitsReplica = false

  function reportFailures(): void {
    clearTimeout(reportTimer)
    for (const [reason, count] of failures) send({ type: 'failed', reason, count })
    failures.clear()
  }

  function countFailure(reason: string): void {
    if (failures.size === 0) reportTimer = setTimeout(reportFailures, REPORT_INTERVAL_MS)
    failures.set(reason, (failures.get(reason) ?? 0) + 1)
  }

  const { server, backends, check, rules, schedule } = createProxy(options, countFailure, send)
  const listener = new Listener(server, {
    address: { host: options.host, port: options.port, backlog: BACKLOG, exclusive: true },
    onBindFailure: ({ message, code }) => send({ type: 'bindFailed', reason: message, code }),
    onAcceptFailure: ({ message }) => countFailure(message),
  })
  server.on('listening', () => void onListening())

  async function onListening(): Promise<void> {
    // Such a port binds once at its start, so that a bad address fails at once.
    if (awaitsReplica) await listener.stop()
    send({ type: 'listening' })
  }

  function listen(): void {
    reportFailures()
    isStarting = !backends.hasHealthy
    awaitsReplica = isStarting && typeof options.connectedPath === 'string'
    listener.open()
  }

  function route({ replicas, standby, restriction }: Extract<ToProxy, { type: 'route' }>): void {
    backends.route(replicas, standby, restriction)
    if (!isStarting || !backends.hasHealthy) return
    isStarting = false
    if (awaitsReplica) listener.open()
    awaitsReplica = false
    const count = failures.get(NO_HEALTHY_REPLICA)
    failures.delete(NO_HEALTHY_REPLICA)
    if (count !== undefined) send({ type: 'tooEarly', count })
    reportFailures()
  }

  async function close(id: number): Promise<void> {
    await listener.close()
    backends.route([])
    reportFailures()
    send({ type: 'done', id })
  }

  return message => {
    switch (message.type) {
      case 'create':
        return
      case 'route':
        return route(message)
      case 'count':
        return void Object.assign(rules, message.rules)
      case 'connection':
        check.isConnected = message.isConnected
        check.isCutOff = message.isCutOff
        return
      case 'drain':
        void backends
          .drain(message.port, message.keepsStreams)
          .then(() => send({ type: 'done', id: message.id }))
        return
      case 'listen':
        return listen()
      case 'stopListening':
        awaitsReplica = false
        void listener.stop().then(() => schedule(() => send({ type: 'done', id: message.id })))
        return
      case 'close':
        void close(message.id)
    }
  }
}
