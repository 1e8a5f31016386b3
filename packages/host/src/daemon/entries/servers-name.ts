import { isHubUrl, parseHubUrl, withoutSecret } from '@conclave/client'
import { formatEndpoint } from '@conclave/core'
import { defaultDataFolder, EmbeddedEngine } from '@conclave/launcher'

const EMBEDDED = 'embedded:'

/** Names the servers of a connect string without any credentials. */
export function serversNameOf(connect: string): string {
  if (connect.startsWith(EMBEDDED))
    return EMBEDDED + new EmbeddedEngine(connect.slice(EMBEDDED.length) || defaultDataFolder()).folder
  if (!isHubUrl(connect)) return withoutSecret(connect)
  const { endpoints, pins } = parseHubUrl(connect)
  return `conclave://${formatEndpoint(endpoints[0]!)}?key=${pins.join(',')}`
}

/** Compares two results of `serversNameOf`. A hub may have several addresses, so its keys identify it. */
export function areSameServers(a: string, b: string): boolean {
  const keysOf = (name: string): readonly string[] =>
    isHubUrl(name) ? (name.split('?key=')[1]?.split(',') ?? []) : [name]
  return keysOf(a).some(key => keysOf(b).includes(key))
}
