import {
  closeSync,
  existsSync,
  fchmodSync,
  fchownSync,
  fsyncSync,
  openSync,
  realpathSync,
  renameSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs'
import {
  codeOf,
  ConclaveError,
  messageOf,
  parseTokenFile,
  readTokenFile,
  UsageError,
  type TokenEntry,
} from '@conclave/core'

/** Replaces a file of tokens in one step. A missing file has no tokens. Throws `UsageError`, and then changes nothing. */
export function changeTokens(
  path: string,
  change: (tokens: readonly TokenEntry[]) => readonly TokenEntry[],
): void {
  const target = existsSync(path) ? realpathSync(path) : path
  // The draft is also the lock, so that a concurrent command cannot undo a revocation.
  const draft = `${target}.lock`
  const descriptor = openDraft(draft, path)
  try {
    const old = statSync(target, { throwIfNoEntry: false })
    const text = `${JSON.stringify({ tokens: change(old === undefined ? [] : readTokenFile(path)) }, null, 2)}\n`
    parseTokenFile(Buffer.from(text), path)
    writeFileSync(descriptor, text)
    if (old !== undefined) {
      // The gateway may run as another user, and must still be able to read the file.
      fchownSync(descriptor, old.uid, old.gid)
      fchmodSync(descriptor, old.mode)
    }
    fsyncSync(descriptor)
    renameSync(draft, target)
  } catch (error) {
    rmSync(draft, { force: true })
    throw error instanceof ConclaveError ? error : unwritable(path, error)
  } finally {
    closeSync(descriptor)
  }
}

function openDraft(draft: string, path: string): number {
  try {
    return openSync(draft, 'wx', 0o600)
  } catch (error) {
    if (codeOf(error) !== 'EEXIST') throw unwritable(path, error)
    throw new UsageError(`another command is changing ${path}; if none runs, delete ${draft}`, error)
  }
}

function unwritable(path: string, error: unknown): UsageError {
  return new UsageError(`cannot write ${path} (${codeOf(error) ?? messageOf(error)})`, error)
}
