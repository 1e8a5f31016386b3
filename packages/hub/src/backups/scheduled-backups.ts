import type { BackupInfo, Cluster } from '@conclave/cluster'
import { messageOf, orAborted, sleep, type Clock, type Logger } from '@conclave/core'
import type { BackupDestination } from './backup-destination.ts'
import { backupNameOf, planBackup, wholeBackups, type BackupRules } from './backup-plan.ts'

/** The pause after a failure, and between two looks at the wall clock. */
const LOOK_MS = 300_000
/** How often a hub looks whether it is in charge. */
const CHARGE_MS = 1_000

export interface BackupSchedule extends BackupRules {
  readonly place: BackupDestination
  /** Of several hubs, only the leader takes backups. */
  readonly isInCharge: () => boolean
  /** If set, a backup is due as soon as this holds, because hubs without a store cannot restore the earlier backups. */
  readonly hasLeftStore?: (() => Promise<boolean>) | undefined
  readonly hubId: string
  readonly clock: Clock
  readonly logger: Logger
  readonly backup: Cluster['backup']
  readonly onWhole: (info: BackupInfo) => Promise<void>
}

/** Resolves when the signal has aborted. */
export async function takeBackups(schedule: BackupSchedule, signal: AbortSignal): Promise<void> {
  const { clock, logger, everyMs } = schedule
  let { hasLeftStore } = schedule
  const look = async (): Promise<number> => {
    if (hasLeftStore === undefined) return backUpIfDue(schedule, signal)
    if (!(await orAborted(hasLeftStore(), signal).catch(() => false)))
      return Math.min(await backUpIfDue(schedule, signal), CHARGE_MS)
    // Wait for a new second, because backups are named after it.
    await sleep(clock, CHARGE_MS, signal)
    hasLeftStore = undefined
    return backUpIfDue(schedule, signal, true)
  }
  while (!signal.aborted) {
    const waitMs = await look().catch((error: unknown) => {
      if (!signal.aborted)
        logger.log('error', 'the scheduled backup has failed', { reason: messageOf(error) })
      return everyMs
    })
    await sleep(clock, Math.min(waitMs, LOOK_MS), signal).catch(() => {})
  }
}

/** Resolves to the time until the next look. */
async function backUpIfDue(schedule: BackupSchedule, signal: AbortSignal, isForced = false): Promise<number> {
  const { clock, logger, place, hubId, backup, onWhole, isInCharge } = schedule
  if (!isInCharge()) return CHARGE_MS
  const wallMs = clock.wallMs()
  const { dueAtMs, before, after } = planBackup(await place.list(signal), hubId, schedule, wallMs)
  if (wallMs < dueAtMs && !isForced) return dueAtMs - wallMs
  for (const name of before) await place.remove(name, signal)
  const { file, info } = await place.add({
    name: backupNameOf(hubId, wallMs),
    earlier: wholeBackups(await place.list(signal), hubId, wallMs),
    write: path => backup(path, { isDraft: true, signal }),
    logger,
    signal,
  })
  await onWhole(info)
  for (const name of after) await place.remove(name, signal)
  logger.log('info', 'the scheduled backup is whole', { file, bytes: info.bytes })
  const [path] = info.hiddenZnodes ?? []
  if (path !== undefined)
    logger.log('warn', 'the backup was not allowed to read some znodes', {
      count: info.hiddenZnodes!.length,
      path,
    })
  return 0
}
