// The same program runs with and without a hub. So an option that cannot work is no error, but a warning.

import { isHubUrl } from '@conclave/client'
import { UsageError, warnOnce } from '@conclave/core'
import type { ResolvedConnection } from './options.ts'

const LEADS = 'the hub always leads'
const DIALS = 'this process opens no port for the cluster'
const STORES = "the hub keeps all data; 'conclave store set' changes its store"

/** Why each of these options has no effect with a hub. The client warns of `tls`. */
const UNUSED_WITH_HUB: Readonly<Record<string, string>> = {
  lead: LEADS,
  priority: LEADS,
  host: DIALS,
  advertisedHost: DIALS,
  port: DIALS,
  store: STORES,
  storeFolder: STORES,
  valueStore: STORES,
  valuesFolder: STORES,
  openS3: STORES,
  cron: 'the hub reads the cron expressions',
}

const UNUSED_WITHOUT_HUB = { outageMs: 'set waitMs of a queue, or timeoutMs of a call' }

/** An agent passes none of these to its copies. */
const UNUSED_BY_AGENT = ['store', 'storeFolder', 'valueStore', 'cron', 'shortLease']

/** Warns once of each option that has no effect on this route. @internal */
export function warnOfUnused(
  options: object,
  { connect, logger }: Pick<ResolvedConnection, 'connect' | 'logger'>,
): void {
  const [route, unused] = isHubUrl(connect) ? ['with', UNUSED_WITH_HUB] : ['without', UNUSED_WITHOUT_HUB]
  for (const [name, reason] of Object.entries(unused))
    if (isWanted(options, name))
      warnOnce(`the option ${name} has no effect ${route} a hub: ${reason}`, logger)
}

/** Throws `UsageError`, because these options work on neither route. */
export function refuseUnusedByAgent(options: object): void {
  const name = UNUSED_BY_AGENT.find(each => isWanted(options, each))
  if (name !== undefined)
    throw new UsageError(
      `the option ${name} has no effect on an agent: pass it in the program that its replicas run`,
    )
}

/** `false`, 0 and the empty text ask for nothing. */
function isWanted(options: object, name: string): boolean {
  const option = (key: string): unknown => Reflect.get(options, key)
  // The package `conclave` always passes its own, which are also the hub's.
  if ((name === 'cron' || name === 'openS3') && 'module' in Object(option(name))) return false
  // The probes listen on this address.
  if (name === 'host' && option('healthPort') !== undefined && !option('healthHost')) return false
  return Boolean(option(name))
}
