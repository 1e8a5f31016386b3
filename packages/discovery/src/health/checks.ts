import { deferred, orAborted, processGroups, sleep } from '@conclave/core'
import { reasonOf } from '../fetch-failure.ts'
import { isLoopbackUrl, statusOf } from './direct-request.ts'
import type { HealthCheck } from './health-check.ts'

/**
 * Passes if the URL answers with a status from 200 to 299, also after redirects. The check connects directly to an `http:` URL
 * on a loopback address, unless you pass `fetch`. Other URLs use the global `fetch`, with its proxy settings.
 */
export function httpCheck(url: string | URL, options: { readonly fetch?: typeof fetch } = {}): HealthCheck {
  if (options.fetch === undefined && isLoopbackUrl(url)) return directHttpCheck(url)
  return statusCheck(url, async signal => {
    const response = await (options.fetch ?? fetch)(url, { signal })
    await response.body?.cancel()
    return response.status
  })
}

/** Like `httpCheck`, but connects directly to every URL. @internal */
export function directHttpCheck(url: string | URL): HealthCheck {
  return statusCheck(url, signal => statusOf(new URL(url), signal))
}

function statusCheck(url: string | URL, getStatus: (signal: AbortSignal) => Promise<number>): HealthCheck {
  return async signal => {
    const status = await getStatus(signal).catch((error: unknown) => {
      throw new Error(reasonOf(error), { cause: error })
    })
    // Other applications can read the message, so it leaves out the URL's credentials.
    if (status < 200 || status > 299)
      throw new Error(`${String(url).replace(/(?<=^\w+:\/\/)[^/?#]*@/, '')} answered with status ${status}`)
  }
}

/** Passes if something accepts connections at the address. */
export function tcpCheck(host: string, port: number): HealthCheck {
  return async (signal, { network }) => {
    const connected = deferred()
    const connection = network.connect({ host, port })
    connection.start({
      onConnect: connected.resolve,
      onData: () => {},
      onClose: error => connected.reject(error ?? new Error('the connection was closed')),
    })
    try {
      await orAborted(connected.promise, signal)
    } finally {
      connection.destroy()
    }
  }
}

/** Passes if the command ends with exit code 0. It is killed when the check takes too long. */
export function commandCheck(command: string, args: readonly string[] = []): HealthCheck {
  return async signal => {
    const ended = deferred()
    // The command leads a process group, so that its children can be killed, too.
    const groups = processGroups()
    const child = groups.open(({ detached }) =>
      groups.spawn(command, args, { stdio: 'ignore', detached, windowsHide: true }),
    )
    const onAbort = (): unknown => child.pid !== undefined && groups.signal(child.pid, 'SIGKILL')
    child.once('error', ended.reject)
    child.once('exit', (code, killedBy) => {
      if (code === 0) ended.resolve()
      else ended.reject(new Error(`${command} ended with ${killedBy ?? `exit code ${code}`}`))
    })
    signal.addEventListener('abort', onAbort, { once: true })
    try {
      await ended.promise
    } finally {
      signal.removeEventListener('abort', onAbort)
    }
  }
}

/** How long an event-loop check waits for its timer, in milliseconds. */
const SAMPLE_MS = 100

/**
 * Passes if a timer fires at most `maxLagMs` late. An instance whose event loop is busy for longer answers
 * all its requests late. Default 200.
 */
export function eventLoopCheck(maxLagMs: number = 200): HealthCheck {
  return async (signal, { clock }) => {
    const startMs = clock.nowMs()
    await sleep(clock, SAMPLE_MS, signal)
    const lagMs = Math.round(clock.nowMs() - startMs - SAMPLE_MS)
    if (lagMs > maxLagMs) throw new Error(`the event loop was busy for ${lagMs} ms`)
  }
}

/** A check that passes while the program calls `renew` often enough. */
export interface TimeToLive extends HealthCheck {
  /** Records a heartbeat of the program. */
  renew(): void
}

/**
 * Passes if `renew` was called within the last `ttlMs`. Call it where the program proves that it works, for
 * example after each message that it has handled. The first call lists the instance.
 */
export function timeToLive(ttlMs: number): TimeToLive {
  let isRenewed = false
  let renewedAtMs = -Infinity
  const check: HealthCheck = (_signal, { clock }) => {
    if (isRenewed) renewedAtMs = clock.nowMs()
    isRenewed = false
    if (clock.nowMs() - renewedAtMs > ttlMs) throw new Error(`the program has not renewed it for ${ttlMs} ms`)
  }
  return Object.assign(check, {
    renew: () => {
      isRenewed = true
    },
  })
}
