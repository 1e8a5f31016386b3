import { renameSync, writeFileSync } from 'node:fs'
import type { HubSecret } from './secrets.ts'

/** Makes the secrets tokens of the gateway, which follows this file. It has no scope for applications. */
export function writeDashboardTokens(path: string, secrets: readonly HubSecret[]): void {
  const tokens = secrets.flatMap(({ name, scope, queues, sha256 }) =>
    scope === 'work' ? [] : { name, scope, queues, sha256 },
  )
  writeFileSync(`${path}.new`, JSON.stringify({ tokens }), { mode: 0o600 })
  renameSync(`${path}.new`, path)
}
