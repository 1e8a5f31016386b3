import { ConclaveError, explainOwner, FolderLock, nodeClock, nodePlatform, sleep } from '@conclave/core'
import { makeServerFolder, unusableFolder } from './folder.ts'

const POLL_MS = 100

/** Longer than a hand-over of sessions and the start of an ensemble may take together. */
const MAX_WAIT_MS = 120_000

/** Takes the lock that a server takes on its folder. Throws if a server has the folder, or may have it. @internal */
export async function lockData(folder: string): Promise<FolderLock> {
  const lock = await FolderLock.acquire(nodePlatform, folder)
  if (lock instanceof FolderLock) return lock
  throw new ConclaveError(explainOwner(folder, lock), { code: 'SERVER_RUNS' })
}

/** Waits until no other command creates or starts an ensemble in the folder. Creates the folder if necessary. */
export async function lockEnsemble(folder: string, signal: AbortSignal): Promise<FolderLock> {
  await makeServerFolder(folder)
  const deadlineMs = nodeClock.nowMs() + MAX_WAIT_MS
  for (;;) {
    const lock = await FolderLock.acquire(nodePlatform, folder, 'ensemble').catch((error: unknown) => {
      throw unusableFolder(folder, error)
    })
    if (lock instanceof FolderLock) return lock
    if (lock.verdict === 'unknown' || nodeClock.nowMs() > deadlineMs) {
      throw new ConclaveError(explainOwner(folder, lock, 'command'), { code: 'ENSEMBLE_START' })
    }
    await sleep(nodeClock, POLL_MS, signal)
  }
}
