import { mkdtemp, open, rename, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { UsageError } from '@conclave/core'
import { checkRestorable, fetchBackup, pinOfKey, type AccessRecord } from '@conclave/hub'
import type { Command } from 'commander'
import { openS3 } from '@conclave/host/s3/open-s3'
import { interruptSignal } from '../../../interrupt.ts'
import { asUser } from '../../../systemd/unit-user.ts'
import { KEY_VARIABLE, type HubValues, type Variables } from '../options.ts'
import { stagedBackupOf } from '../staged-backup.ts'
import { provideDataFolder, type LocalHub } from './hub-unit.ts'

/** The checked backup of `--restore`. */
export interface PendingRestore extends AsyncDisposable {
  /** Absent unless a hub has taken the backup. */
  readonly access: AccessRecord | undefined
  /** Copies the backup to where the hub's next start finds it. */
  stage(): Promise<void>
}

interface Target {
  readonly hasStore: boolean
  /** The variables that the hub will have. */
  readonly variables: Variables
}

/** Resolves to `undefined` without `--restore`. Throws `UsageError` and `CORRUPT_BACKUP`. */
export async function openRestore(
  command: Command,
  hub: LocalHub,
  { hasStore, variables }: Target,
): Promise<PendingRestore | undefined> {
  if (command.parent!.getOptionValueSource('restore') !== 'cli') return undefined
  const source = command.parent!.opts<HubValues>().restore!
  if (hub.data !== 'none')
    throw new UsageError(
      `--restore needs an empty hub, but ${hub.dataDir} has data: leave out --restore to keep the data, or stop the hub and move that folder aside`,
    )
  const scratch = await mkdtemp(join(tmpdir(), 'conclave-'))
  const dispose = (): Promise<void> => rm(scratch, { recursive: true, force: true })
  try {
    const { file } = await fetchBackup(
      source,
      { openS3, staging: join(scratch, 'staging') },
      interruptSignal(),
    )
    const { access } = await checkRestorable(file, { source, hasStore })
    const key = variables[KEY_VARIABLE]
    if (
      access !== undefined &&
      key &&
      ![pinOfKey(access.key.privateKey), ...access.revoked].includes(pinOfKey(key))
    )
      throw new UsageError(
        `${source} is the backup of another cluster: use that cluster's token, or restore it on new machines with 'conclave hub init --restore'`,
      )
    return { access, stage: () => stage(file, hub), [Symbol.asyncDispose]: dispose }
  } catch (error) {
    await dispose()
    throw error
  }
}

async function stage(file: string, hub: LocalHub): Promise<void> {
  const target = stagedBackupOf(hub.dataDir)
  // Root opens the backup, because the hub's user may not be able to read it.
  const content = (await open(file)).createReadStream()
  await asUser(provideDataFolder(hub), async () => {
    await writeFile(`${target}.draft`, content, { mode: 0o600, flush: true })
    await rename(`${target}.draft`, target)
  })
}
