import { join } from 'node:path'

/** Where an installation leaves the backup of `--restore`. The hub restores it once, and then deletes it. */
export function stagedBackupOf(dataDir: string): string {
  return join(dataDir, 'conclave-server.restore')
}
