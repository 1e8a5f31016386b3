import { similarName } from '@conclave/core'
import { parsePeers, SECRET_VARIABLE } from '@conclave/hub/peers'
import type { ClientConfig } from '@conclave/host/base/client-config'
import { READ_TOKEN_VARIABLE, TOKEN_VARIABLE } from '../../connecting/dashboard-access.ts'
import { ACCESS_VARIABLE, KEY_VARIABLE, type HubValues } from './options.ts'

/**
 * Matches the variables that Kubernetes sets for each service. They are no settings, even if the service is
 * called `conclave-hub`.
 */
const SERVICE_LINK = /_SERVICE_(?:HOST|PORT)|_PORT_\d/

interface Given {
  readonly values: HubValues
  readonly config: ClientConfig
  readonly env: NodeJS.ProcessEnv
  /** The variables of the flags. */
  readonly flagVariables: readonly string[]
}

/** Returns a sentence for each setting that this hub will not use. Throws `UsageError` for wrong peers. */
export function unusedSettings({ values, config, env, flagVariables }: Given): string[] {
  const known = [...flagVariables, KEY_VARIABLE, ACCESS_VARIABLE, SECRET_VARIABLE]
  const unknown = Object.keys(env).filter(
    name =>
      name.startsWith('CONCLAVE_HUB_') &&
      !known.includes(name) &&
      !SERVICE_LINK.test(name) &&
      !env[name]?.startsWith('tcp://'),
  )
  const sentences = unknown.map(name => {
    const meant = name.startsWith('CONCLAVE_HUB_STORE') ? 'CONCLAVE_STORE_URL' : similarName(name, known)
    return `${name} has no effect: ${meant === undefined ? 'a hub has no such setting' : `use ${meant}`}`
  })
  if (env[SECRET_VARIABLE] && !values.peers)
    sentences.push(`${SECRET_VARIABLE} has no effect without --peers`)
  if (values.machine && !values.peers) sentences.push('--machine has no effect without --peers')
  const { peers, port } = values
  if (peers && port !== undefined && parsePeers(peers, port).every(peer => peer.port !== port))
    sentences.push('--port has no effect, because --peers names the port of each hub')
  for (const name of [TOKEN_VARIABLE, READ_TOKEN_VARIABLE].filter(each => env[each]))
    sentences.push(`${name} has no effect on a hub: its secrets open its dashboard`)
  if (config.tls !== undefined && !values.connect)
    sentences.push('tls in --client-config has no effect without --connect')
  for (const field of ['connect', 'sessionTimeoutMs'] as const)
    if (config[field] !== undefined) sentences.push(`${field} in --client-config has no effect on a hub`)
  return sentences
}
