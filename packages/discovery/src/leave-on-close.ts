import { checkDuration, shutdownOf, type ZooKeeper } from '@conclave/client'
import { sleep, UsageError, type Endpoint, type Timer } from '@conclave/core'
import { awaitBriefly, type WaitOptions } from '@conclave/recipes'
import { keepForRunningTasks, type ListedInstance } from './draining-instances.ts'
import { Http2Sessions } from './http2-sessions.ts'

/** A server of `node:http`, `node:https`, `node:http2` or `node:net`. */
export interface ClosableServer {
  /** Accepts no more connections, and calls back when the last one has ended. */
  close(callback: () => void): unknown
  /** Ends the connections that wait for a further request. */
  closeIdleConnections?(): void
  /** Ends all connections. */
  closeAllConnections?(): void
}

/** A server that can close its own port early, because the running tasks of its process get another port. */
export interface TaskServer extends ClosableServer {
  /** The server behind this adapter. */
  readonly original?: object
  /** Those of the server behind this adapter. */
  readonly http2Sessions?: Http2Sessions
  openTaskPort?(runningTasks: Promise<void>): Promise<Endpoint | undefined>
}

/** `signal` and `timeoutMs` limit the wait for the listing. */
export interface RegisterOptions extends WaitOptions {
  /**
   * The server of this instance. When the client closes, the instance leaves the registry, and after `noticeMs` the server
   * finishes its requests and closes. After `unregister`, it is the caller's job to close the server. Default none.
   */
  readonly server?: ClosableServer | undefined
  /**
   * How long a closing client waits for providers to notice that the instance has left, in milliseconds. Default 1,000 with
   * a `server` or at a stop through `closeOnSignal`, and otherwise 0.
   */
  readonly noticeMs?: number | undefined
  /** Whether all processes see the instance before it first passes its agent's `--check`. Default `false`. */
  readonly listWhileStarting?: boolean | undefined
}

/** With `onlyLeaderWatches`, the news can take half a second. */
export const NOTICE_MS = 1_000

/** A closed HTTP server keeps a connection open for seconds after its last response. */
const SWEEP_MS = 50

/** Requests get at least this long after the last task, even if the tasks have used up the drain timeout. */
const MIN_DRAIN_MS = 1_000

/** Lets an instance leave in good order when its client closes. The returned function cancels this, unless it has begun. */
export function leaveOnClose(
  zk: ZooKeeper,
  unregister: () => Promise<void>,
  { server, noticeMs }: RegisterOptions,
  listed: () => ListedInstance | undefined,
): () => void {
  checkDuration('noticeMs', noticeMs)
  if (server !== undefined && typeof server?.close !== 'function') {
    throw new UsageError(
      'the server of an instance must have a method close, like the result of createServer or app.listen',
    )
  }
  const shutdown = shutdownOf(zk)
  if (server !== undefined) {
    sessionsOf(server)
    shutdown.requests.followServer(server)
  }
  return shutdown.add('leave', async () => {
    const hasTaskPort = await serveRunningTasks(zk, server, listed())
    if (server !== undefined) shutdown.add('finish', () => finishRequests(zk, server, hasTaskPort))
    // After a refusal, the end of the session removes the instance.
    await awaitBriefly(zk, unregister()).catch(() => {})
    const pauseMs = noticeMs ?? (server !== undefined || shutdown.endsProcess ? NOTICE_MS : 0)
    if (pauseMs > 0) await sleep(zk.platform.clock, pauseMs)
  })
}

/** Returns whether the tasks have a port of their own. A TLS certificate would not match that port's address. */
async function serveRunningTasks(
  zk: ZooKeeper,
  server: TaskServer | undefined,
  listed: ListedInstance | undefined,
): Promise<boolean> {
  const { runningTasks } = shutdownOf(zk)
  if (runningTasks === undefined || listed === undefined) return false
  const { instance } = listed
  const own = instance.sslPort === null ? await server?.openTaskPort?.(runningTasks) : undefined
  keepForRunningTasks(zk, {
    ...listed,
    instance: { ...instance, ...(own && { address: own.host, port: own.port }) },
  })
  return own !== undefined
}

async function finishRequests(zk: ZooKeeper, server: TaskServer, hasTaskPort: boolean): Promise<void> {
  const shutdown = shutdownOf(zk)
  const { clock, drainTimeoutMs } = shutdown.settings
  const stopEnding = shutdown.endWebSockets(each => each === (server.original ?? server))
  let limitMs = drainTimeoutMs
  if (shutdown.runningTasks !== undefined && !hasTaskPort) {
    const startMs = clock.nowMs()
    await shutdown.runningTasks
    const leftMs = Math.round(drainTimeoutMs - (clock.nowMs() - startMs))
    limitMs = Math.max(leftMs, Math.min(drainTimeoutMs, MIN_DRAIN_MS))
  }
  let timer: Timer | undefined
  const sweep = (): void => {
    server.closeIdleConnections?.()
    sessionsOf(server).close(zk.platform.clock.nowMs())
    timer = zk.platform.clock.setTimer(SWEEP_MS, sweep)
  }
  sweep()
  await shutdown.within(
    'the end of all requests',
    () => new Promise<void>(resolve => server.close(resolve)),
    limitMs,
  )
  timer?.cancel()
  stopEnding()
  await shutdown.runningTasks
  server.closeAllConnections?.()
  sessionsOf(server).destroy()
}

/** The first call starts to track the sessions. */
function sessionsOf(server: TaskServer): Http2Sessions {
  return server.http2Sessions ?? Http2Sessions.of(server)
}
