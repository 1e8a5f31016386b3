// Decides what becomes of each app's `PORT`. pm2's cluster mode shares one socket among the replicas. Here, a stable port does that.

import type { Conventions } from '@conclave/cluster'
import { isLoopback, UsageError } from '@conclave/core'
import type { App } from './app.ts'

export interface PortPlan {
  readonly port: Conventions['port']
  readonly settings: App['settings']
  readonly warnings: readonly string[]
  /** What to try if the app does not start. */
  readonly advice?: string | undefined
}

/** `others` are the other apps of the file. Throws `UsageError`. */
export function portPlanOf(app: App, others: readonly App[], file: string): PortPlan {
  const { name, settings, isCluster, conventions } = app
  const number = /^\d{1,5}$/.test(app.port ?? '') && Number(app.port) <= 65_535 ? Number(app.port) : 0
  const sharers = others.filter(other => other.port === app.port)
  const isServedByOther = others.some(other => other.settings.listen?.port === number)
  const isSocketShared =
    isCluster && conventions.incrementedVariable !== 'PORT' && settings.port === undefined
  // A single replica that is told its port twice can only listen on that port itself.
  const isFixed = settings.nodes === 1 && isInArguments(app, number)
  const needsStablePort =
    !isFixed && isSocketShared && number > 0 && settings.listen === undefined && !isServedByOther
  if (needsStablePort && sharers.some(other => other.settings.listen === undefined))
    throw new UsageError(
      `${file}: ${[app, ...sharers].map(each => each.name).join(' and ')} have the PORT ${number}; give the app that serves it conclave: { listen: ${number} }`,
    )
  const listen = needsStablePort ? { host: '127.0.0.1', port: number } : settings.listen
  if (listen !== undefined) {
    return {
      port: 'assigned',
      // Only a proxy on this host can send the headers to a loopback address.
      settings: { trustProxy: isLoopback(listen.host), ...settings, listen },
      advice: needsStablePort
        ? "if it does not serve HTTP on the PORT that it gets, set exec_mode: 'fork'"
        : undefined,
      warnings: isInArguments(app, listen.port)
        ? [
            `the arguments of ${name} contain its port ${listen.port}; remove it there, so that each replica listens on its own PORT`,
          ]
        : [],
    }
  }
  if (settings.port !== undefined) return { port: 'assigned', settings, warnings: [] }
  if (isSocketShared && settings.nodes > 1 && number === 0) {
    const warning = `${name} has ${settings.nodes} instances but no port number in PORT, so each replica gets a free PORT; a PORT in its own .env then has no effect, and a hard-coded port will collide; if it serves HTTP, set PORT in its env`
    return { port: 'assigned', settings, warnings: [warning] }
  }
  const isOwn =
    sharers.length === 0 &&
    !isServedByOther &&
    (settings.nodes === 1 || conventions.incrementedVariable === 'PORT')
  return { port: isOwn ? 'own' : 'shared', settings: { overlap: false, ...settings }, warnings: [] }
}

function isInArguments({ command }: App, port: number): boolean {
  return command.words.some(word => new RegExp(`(^|[ =:])${port}( |$)`).test(word))
}
