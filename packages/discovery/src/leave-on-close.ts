import { checkDuration, shutdownOf, type ZooKeeper } from '@conclave/client'
import { sleep, UsageError, type Timer } from '@conclave/core'
import { awaitBriefly, type WaitOptions } from '@conclave/recipes'

/** A server of `node:http`, `node:https`, `node:http2` or `node:net`. */
export interface ClosableServer {
  /** Accepts no more connections, and calls back when the last one has ended. */
  close(callback: () => void): unknown
  /** Ends the connections that wait for a further request. */
  closeIdleConnections?(): void
  /** Ends all connections. */
  closeAllConnections?(): void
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
}

/** With `onlyLeaderWatches`, the news can take half a second. */
export const NOTICE_MS = 1_000

/** A closed HTTP server keeps a connection open for seconds after its last response. */
const SWEEP_MS = 50

/** Lets an instance leave in good order when its client closes. The returned function cancels this, unless it has begun. */
export function leaveOnClose(
  zk: ZooKeeper,
  unregister: () => Promise<void>,
  { server, noticeMs }: RegisterOptions,
): () => void {
  checkDuration('noticeMs', noticeMs)
  if (server !== undefined && typeof server?.close !== 'function') {
    throw new UsageError(
      'the server of an instance must have a method close, like the result of createServer or app.listen',
    )
  }
  const shutdown = shutdownOf(zk)
  return shutdown.add('leave', async () => {
    if (server !== undefined) shutdown.add('finish', () => finishRequests(zk, server))
    // After a refusal, the end of the session removes the instance.
    await awaitBriefly(zk, unregister()).catch(() => {})
    const pauseMs = noticeMs ?? (server !== undefined || shutdown.endsProcess ? NOTICE_MS : 0)
    if (pauseMs > 0) await sleep(zk.platform.clock, pauseMs)
  })
}

async function finishRequests(zk: ZooKeeper, server: ClosableServer): Promise<void> {
  let timer: Timer | undefined
  const sweep = (): void => {
    server.closeIdleConnections?.()
    timer = zk.platform.clock.setTimer(SWEEP_MS, sweep)
  }
  sweep()
  await shutdownOf(zk).within(
    'the end of all requests',
    () => new Promise<void>(resolve => server.close(resolve)),
  )
  timer?.cancel()
  server.closeAllConnections?.()
}
