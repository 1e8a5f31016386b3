import { expect, test } from 'vitest'
import type { Site } from '../../src/platform/folder-lock/site.ts'
import { verdictOf, type Evidence, type Verdict } from '../../src/platform/folder-lock/verdict.ts'

const DISK: Site = {
  host: 'a',
  system: 'linux',
  boot: '1',
  pidNamespace: '1',
  device: '1',
  inode: '1',
  isLocalDisk: true,
}
const NFS: Site = { ...DISK, isLocalDisk: false }
const HOST: Site = { ...NFS, machine: '1' }
const MAC: Site = { host: 'a', system: 'darwin', device: '1', inode: '1', isLocalDisk: false }
const WINDOWS: Site = { ...MAC, system: 'win32' }
const HELD = { kernelLock: 'held', isPidRunning: true } as const
const ONLY_PID = { kernelLock: 'unknown', isPidRunning: true } as const
const NOTHING = { kernelLock: 'unknown' } as const

test.each<[string, Verdict, Site, Partial<Site>, Partial<Evidence>]>([
  ['a process of this container', 'here', DISK, {}, HELD],
  ['a process from before a change of the host name', 'here', DISK, { host: 'b' }, HELD],
  ['a container with the same pid and start time', 'elsewhere', DISK, { pidNamespace: '2' }, HELD],
  ['a killed container', 'gone', DISK, { pidNamespace: '2' }, { isPidRunning: true }],
  ['a container whose lock cannot be examined', 'unknown', DISK, { pidNamespace: '2' }, NOTHING],
  ['the owner of the original', 'gone', DISK, { inode: '2' }, ONLY_PID],
  ['the last owner of a moved disk', 'gone', DISK, { boot: '2', host: 'b' }, NOTHING],
  ['a client of a disk that this machine exports', 'unknown', DISK, { boot: '2', isLocalDisk: false }, {}],
  ['a killed container on the same mount of NFS', 'gone', NFS, { pidNamespace: '2' }, {}],
  ['a container on another mount of NFS', 'unknown', NFS, { pidNamespace: '2', device: '2' }, {}],
  ['a machine with a lock of NFS', 'elsewhere', NFS, { boot: '2' }, HELD],
  ['a pod of the same name on another machine', 'unknown', NFS, { boot: '2' }, { predatesBoot: true }],
  ['this machine before its reboot, on NFS', 'gone', HOST, { boot: '2' }, { predatesBoot: true }],
  ['a clone that ran beside this machine', 'unknown', HOST, { boot: '2' }, {}],
  ['a live process of a Mac', 'here', MAC, {}, ONLY_PID],
  ['a dead process of a renamed Mac', 'gone', MAC, { host: 'b' }, NOTHING],
  ['a container on a Mac', 'unknown', MAC, NFS, NOTHING],
  ['a dead process of Windows', 'gone', WINDOWS, {}, NOTHING],
  ['another machine with Windows', 'unknown', WINDOWS, { host: 'b' }, NOTHING],
])('folder lock - %s is %s', (_who, verdict, ours, difference, seen) => {
  const theirs = { ...ours, ...difference }
  expect(
    verdictOf({ ours, theirs, kernelLock: 'free', isPidRunning: false, predatesBoot: false, ...seen }),
  ).toBe(verdict)
})
