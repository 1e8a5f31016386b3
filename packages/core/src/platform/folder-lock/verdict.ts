import type { KernelAnswer } from './kernel-lock.ts'
import { sharesPids, type Site } from './site.ts'

/**
 * What is proven about the process that wrote a lock file.
 *
 * - `here`: it runs, and its pid is valid for this process.
 * - `elsewhere`: it runs in another container or on another machine.
 * - `gone`: it has ended, or the folder is a copy of its folder.
 * - `unknown`: nothing proves either.
 */
export type Verdict = 'here' | 'elsewhere' | 'gone' | 'unknown'

export interface Evidence {
  readonly ours: Site
  readonly theirs: Site
  readonly kernelLock: KernelAnswer
  /** Whether this process sees a process with the owner's pid and start time. */
  readonly isPidRunning: boolean
  /** Whether the lock file is older than the boot of this machine. */
  readonly predatesBoot: boolean
}

/** Silence never counts as evidence, so the verdict holds for an owner that is frozen for any time. */
export function verdictOf({ ours, theirs, kernelLock, isPidRunning, predatesBoot }: Evidence): Verdict {
  const isPidValid = sharesPids(ours, theirs)
  if (kernelLock === 'held') return isPidValid ? 'here' : 'elsewhere'
  const isLocalDisk = ours.isLocalDisk && theirs.isLocalDisk
  const areBootsKnown = ours.boot !== undefined && theirs.boot !== undefined
  if (areBootsKnown && ours.boot !== theirs.boot) {
    // A file server also frees the locks of a machine that is only cut off.
    const hasRebooted = ours.machine !== undefined && ours.machine === theirs.machine && predatesBoot
    return isLocalDisk || hasRebooted ? 'gone' : 'unknown'
  }
  // Two mounts of one network folder need not see each other's locks.
  const isSameMount = (areBootsKnown || isPidValid) && ours.device === theirs.device
  if (kernelLock === 'free' && (isLocalDisk || isSameMount)) return 'gone'
  // FUSE and SMB can give one folder a new inode number at any time.
  const areInodesStable = isLocalDisk || ours.system !== 'linux'
  if (isSameMount && areInodesStable && ours.inode !== theirs.inode) return 'gone'
  if (isPidValid) return isPidRunning ? 'here' : 'gone'
  return 'unknown'
}
