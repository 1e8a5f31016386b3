// The versions of a configuration are zxids, which begin again on new servers. A history with its saved numbers would hide each
// later version. So a restore gives every version a new zxid, in the saved order.

import type { Stat } from '@conclave/protocol'
import { HISTORY_ROOT, renumberedVersion } from '@conclave/recipes'
import { ignoring } from '../../../base/znodes/ignoring.ts'
import { inParallel } from '../../../base/znodes/in-parallel.ts'
import { listPaths } from '../../../base/znodes/requests.ts'
import { digestOf, type TreeSource, type TreeZnode } from './tree-znode.ts'

/** Call this after the value's znode and the znode at `path` have their saved data again. */
export async function restoreHistory(
  { zk, saved, dataOf, write, signal }: TreeSource,
  path: string,
  versions: readonly TreeZnode[],
): Promise<void> {
  const value = saved.get(path.slice(HISTORY_ROOT.length))
  const mark = await dataOf(path)
  const append = async (version: TreeZnode, zxid: bigint): Promise<void> => {
    const { path: to, data } = renumberedVersion(version.path, await dataOf(version.path), zxid)!
    await zk.create(to, data, { acl: version.acl, signal })
  }
  await inParallel(await listPaths(zk, path), async child => {
    const found = await zk.getData(child, { signal }).catch(ignoring('NO_NODE'))
    if (renumberedVersion(child, found?.data ?? null, 0n) !== undefined)
      await write({ op: 'delete', path: child })
  })
  const isCurrent = (version: TreeZnode): boolean =>
    value !== undefined && BigInt(`0x${version.path.slice(path.length + 1)}`) === BigInt(value.mzxid)
  const hasValue = (value?.digest ?? '') !== ''
  const current = hasValue ? versions.find(isCurrent) : undefined
  const older = versions.filter(version => version !== current).sort((a, b) => (a.path < b.path ? -1 : 1))
  // The servers execute the writes of a session in order.
  const stats = await Promise.all(older.map(() => zk.setData(path, mark, { signal })))
  await inParallel([...older.entries()], ([at, version]) => append(version, stats[at]!.mzxid))
  const present = hasValue ? await zk.getData(value!.path, { signal }).catch(ignoring('NO_NODE')) : undefined
  // Leave a value alone if an application has changed it meanwhile. Its version is then already the newest.
  if (present === undefined || digestOf(present.data) !== value!.digest) return
  // The mark names the author of the value only if one transaction has written both.
  const isMarked = saved.get(path)!.mzxid === value!.mzxid
  const [written] = await write(
    { op: 'setData', path: value!.path, data: present.data, expectedVersion: present.stat.version },
    ...(isMarked ? [{ op: 'setData', path, data: mark } as const] : []),
  )
  if (current !== undefined) await append(current, (written as { readonly stat: Stat }).stat.mzxid)
}
