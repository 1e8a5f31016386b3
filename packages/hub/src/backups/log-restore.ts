import type { RestoreInfo } from '@conclave/cluster'
import type { Logger } from '@conclave/core'

const MAX_NAMED = 20

/** Says what `--restore` has left to the operator. */
export function logRestore(
  logger: Logger,
  { restoredZnodes, hiddenZnodes = [], lockTokens, ttlLocks, stoppedPrograms }: RestoreInfo,
): void {
  const { trees = [], blockedLocks = [], lowCounters = [] } = restoredZnodes ?? {}
  const warn = (message: string, paths: readonly string[]): void => {
    if (paths.length > 0)
      logger.log('warn', message, { count: paths.length, paths: paths.slice(0, MAX_NAMED).join(' ') })
  }
  if (restoredZnodes === undefined)
    logger.log('warn', 'the backup has no configuration and no other znodes of applications')
  if (lockTokens === 'refused')
    logger.log(
      'warn',
      "the fencing tokens of locks may have fallen: run 'conclave zk raise-tokens' as the super user",
    )
  if (ttlLocks !== undefined)
    logger.log(
      'warn',
      ttlLocks === 'blocked'
        ? "each lock with a time to live is blocked for that time: when all earlier holders have stopped, run 'conclave locks unblock'"
        : 'an access list has refused the block of locks, so a lock with a time to live can get a second holder',
    )
  if (stoppedPrograms !== undefined)
    logger.log(
      'warn',
      "some programs were stopped at the backup, but their agents will run them: see 'conclave stop'",
      { programs: stoppedPrograms.join(' ') },
    )
  warn('the backup was not allowed to read some znodes', hiddenZnodes)
  warn(
    "some znodes differ from the backup, and stay: 'conclave restore --force --replace-znodes' sets them back",
    trees.filter(({ action }) => action === 'kept').map(({ path }) => path),
  )
  warn(
    "some locks were held at the backup, and are blocked for their time to live: see 'conclave locks'",
    blockedLocks,
  )
  warn('the sequential children of some znodes will repeat numbers', lowCounters)
  for (const { path, refusal } of trees)
    if (refusal !== undefined) logger.log('error', 'some znodes are not restored', { path, reason: refusal })
}
