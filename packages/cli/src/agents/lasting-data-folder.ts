import { createHash } from 'node:crypto'
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { realPathOf } from '@conclave/core'
import { defaultDataFolder } from '@conclave/launcher'
import { agentsFolder } from '@conclave/host/daemon/entries/agent-entries'

/**
 * Returns the embedded server's folder for an agent in `folder`. A project's own data folder depends on its real path, so each release
 * behind a link such as `current` would begin with empty queues. Such a link therefore keeps the data folder of its first release.
 */
export function lastingDataFolder(folder: string): string {
  const own = defaultDataFolder()
  if (realPathOf(folder) === folder) return own
  const file = join(agentsFolder(), `${createHash('sha256').update(folder).digest('hex').slice(0, 16)}.data`)
  try {
    mkdirSync(agentsFolder(), { recursive: true, mode: 0o700 })
    writeFileSync(file, own, { flag: 'wx', mode: 0o600, flush: true })
  } catch {
    // An earlier release has written the file, or the home folder is read-only.
  }
  try {
    return readFileSync(file, 'utf8') || own
  } catch {
    return own
  }
}
