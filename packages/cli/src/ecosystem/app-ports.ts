// Decides what becomes of each app's `PORT`. pm2's cluster mode shares one socket among the replicas. Here, a stable port does that.

import { join } from 'node:path'
import type { Conventions } from '@conclave/cluster'
import { isLoopback, UsageError } from '@conclave/core'
import { readTextFile } from '@conclave/host/base/text-file'
import { DEFAULT_CONNECTED_PATH } from '@conclave/host/connect/agent-defaults'
import { parseVariables } from '../input/env-syntax.ts'
import type { App } from './app.ts'

export interface PortPlan {
  readonly port: Conventions['port']
  readonly settings: App['settings']
  readonly warnings: readonly string[]
  /** What to try if the app does not start. */
  readonly advice?: string | undefined
  /** See `Conventions.unreachableAdvice`. */
  readonly unreachableAdvice?: string | undefined
}

/** `others` are the other apps of the file. Throws `UsageError`. */
export function portPlanOf(app: App, others: readonly App[], file: string): PortPlan {
  const { name, settings, isCluster, conventions } = app
  const number = portNumberOf(app.port)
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
      settings: {
        trustProxy: isLoopback(listen.host),
        connectedPath: DEFAULT_CONNECTED_PATH,
        ...settings,
        listen,
      },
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
    return { port: 'assigned', settings, warnings: [warning], unreachableAdvice: describeUnreachable(app) }
  }
  const isOwn =
    sharers.length === 0 &&
    !isServedByOther &&
    (settings.nodes === 1 || conventions.incrementedVariable === 'PORT')
  return { port: isOwn ? 'own' : 'shared', settings: { overlap: false, ...settings }, warnings: [] }
}

/** Returns 0 for anything but a port number. */
function portNumberOf(text: string = ''): number {
  return /^\d{1,5}$/.test(text) && Number(text) <= 65_535 ? Number(text) : 0
}

/** Only the app knows its port, so a number from its `.env` is advice, and never a setting. */
function describeUnreachable({ name, folder }: App): string {
  const fact = `nothing reaches the replicas of ${name}, because each listens on a free PORT`
  const port = portInDotenv(folder)
  return port === 0
    ? `${fact}; add conclave: { listen: PORT_NUMBER } to the app, with the port that its clients use`
    : `${fact}; add conclave: { listen: ${port} } to the app, to serve the PORT of its .env`
}

function portInDotenv(folder: string): number {
  try {
    return portNumberOf(parseVariables(readTextFile(join(folder, '.env'))).get('PORT'))
  } catch {
    return 0
  }
}

function isInArguments({ command }: App, port: number): boolean {
  return command.words.some(word => new RegExp(`(^|[ =:])${port}( |$)`).test(word))
}
