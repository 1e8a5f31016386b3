import { createHash } from 'node:crypto'
import { readFileSync, readlinkSync, statfsSync, statSync } from 'node:fs'
import { hostname } from 'node:os'

/** Where a process runs, and how it sees a folder. A field is absent if the system does not reveal it. @internal */
export interface Site {
  readonly host: string
  readonly system: string
  /** The boot id, which all containers of one running kernel share. */
  readonly boot?: string | undefined
  /** Outlasts a reboot. Absent in containers, because all containers of an image may have the same machine id. */
  readonly machine?: string | undefined
  readonly pidNamespace?: string | undefined
  readonly networkNamespace?: string | undefined
  /** With `inode`, this identifies the folder under any path, and distinguishes it from its copies. */
  readonly device?: string | undefined
  readonly inode?: string | undefined
  /** Whether only one kernel at a time can mount the folder's file system. */
  readonly isLocalDisk: boolean
}

/** The kernel gives its first pid namespace this number. Processes there see those of all containers. */
export const HOST_PID_NAMESPACE = 'pid:[4026531836]'

/** The types of statfs(2). Any other file system may be shared, such as NFS, SMB, Ceph, 9p and all that use FUSE. */
const LOCAL_FILE_SYSTEMS: Readonly<Record<string, number>> = {
  bcachefs: 0xca451a4e,
  btrfs: 0x9123683e,
  ecryptfs: 0xf15f,
  exfat: 0x2011bab0,
  ext: 0xef53,
  f2fs: 0xf2f52010,
  fat: 0x4d44,
  jfs: 0x3153464a,
  ntfs3: 0x7366746e,
  overlay: 0x794c7630,
  ramfs: 0x858458f6,
  tmpfs: 0x01021994,
  ubifs: 0x24051905,
  xfs: 0x58465342,
  zfs: 0x2fc12fc1,
}

/** Returns the site of this process. @internal */
export function siteOf(folder: string): Site {
  const stats = ifRevealed(() => statSync(folder, { bigint: true }))
  const type = ifRevealed(() => Number(BigInt.asUintN(32, statfsSync(folder, { bigint: true }).type)))
  const pidNamespace = ifLinux(() => readlinkSync('/proc/self/ns/pid'))
  return {
    host: hostname(),
    system: process.platform,
    boot: ifLinux(() => readFileSync('/proc/sys/kernel/random/boot_id', 'latin1').trim()),
    machine: pidNamespace === HOST_PID_NAMESPACE ? ifRevealed(machineMark) : undefined,
    pidNamespace,
    networkNamespace: ifLinux(() => readlinkSync('/proc/self/ns/net')),
    device: stats?.dev.toString(),
    inode: stats?.ino.toString(),
    isLocalDisk: process.platform === 'linux' && Object.values(LOCAL_FILE_SYSTEMS).includes(type ?? 0),
  }
}

/** Whether a pid means the same process at both sites. @internal */
export function sharesPids(a: Site, b: Site): boolean {
  if (a.system !== b.system || a.boot !== b.boot || a.pidNamespace !== b.pidNamespace) return false
  // Virtual machines that were restored from one snapshot share their boot id, but no local disk.
  if (a.boot !== undefined && a.isLocalDisk && b.isLocalDisk) return true
  // A Mac changes its name with its network.
  return a.host === b.host || (a.system === 'darwin' && isSameFolder(a, b))
}

/** Meaningful only for two sites on one kernel. @internal */
export function isSameFolder(a: Site, b: Site): boolean {
  return a.device === b.device && a.inode === b.inode
}

/** The machine id is confidential, so only its hash is stored. */
function machineMark(): string | undefined {
  const id = readFileSync('/etc/machine-id', 'latin1').trim()
  return id === '' ? undefined : createHash('sha256').update(`conclave ${id} ${hostname()}`).digest('hex')
}

/** On Windows, `/proc` would be a folder of the current drive. */
function ifLinux(read: () => string): string | undefined {
  return process.platform === 'linux' ? ifRevealed(read) : undefined
}

export function ifRevealed<Fact>(read: () => Fact): Fact | undefined {
  try {
    return read()
  } catch {
    return undefined
  }
}
