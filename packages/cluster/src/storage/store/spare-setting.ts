// Only the setting tells where the objects of a cluster are. So each change also writes a copy to a spare znode.

import type { TransactionOp } from '@conclave/client'
import { codeOf } from '@conclave/core'
import { CHANGED, MISSING, type Damage } from '../../base/znodes/damage.ts'
import { ignoring } from '../../base/znodes/ignoring.ts'
import type { ClusterZnodes } from '../../base/znodes/layout.ts'
import { putOp, isWritten } from '../../base/znodes/requests.ts'
import { decodeSetting } from './store-setting.ts'

/** Returns the write of the spare, for the transaction that writes the setting. */
export async function spareOp({ zk, layout }: ClusterZnodes, data: Uint8Array): Promise<TransactionOp> {
  const path = layout.storeSpare
  return { op: (await zk.exists(path)) === null ? 'create' : 'setData', path, data }
}

export async function settingDamage(source: ClusterZnodes): Promise<Damage[]> {
  const [setting, spare] = await readBoth(source)
  if (setting.problem === undefined || (setting.problem === MISSING && spare.problem === MISSING)) return []
  const lost =
    spare.problem === undefined
      ? 'nothing, because the cluster has a copy'
      : "all objects of the store, unless you restore a backup after 'conclave store set URL --abandon'"
  return [{ path: source.layout.store, problem: setting.problem, lost }]
}

/** If only one of both znodes is intact, copies it to the other. Resolves to the path of that other znode. */
export async function healSetting(source: ClusterZnodes): Promise<string | undefined> {
  for (;;) {
    const both = await readBoth(source)
    const intact = both.find(({ problem }) => problem === undefined)
    const broken = both.find(({ problem }) => problem !== undefined)
    if (intact === undefined || broken === undefined) return undefined
    const { path, version } = broken
    const check = { op: 'check', path: intact.path, expectedVersion: intact.version! } as const
    if (!(await isWritten(source.zk.multi([check, putOp(path, intact.data, version)])))) continue
    // Create the child `storedValues` again, which was lost with the setting. At worst, that costs a sweep that finds
    // nothing.
    if (version === undefined && path === source.layout.store)
      await source.zk.ensurePath(source.layout.storedValues)
    return path
  }
}

interface Copy {
  readonly path: string
  readonly data: Uint8Array | null
  /** Absent if the znode is missing. */
  readonly version?: number
  readonly problem?: string
}

/** Reads the spare first. One transaction creates both znodes, so a spare without a setting proves a loss. */
async function readBoth({ zk, layout }: ClusterZnodes): Promise<[setting: Copy, spare: Copy]> {
  const read = async (path: string): Promise<Copy> => {
    const znode = await zk.getData(path).catch(ignoring('NO_NODE'))
    if (znode === undefined) return { path, data: null, problem: MISSING }
    const copy = { path, data: znode.data, version: znode.stat.version }
    try {
      decodeSetting(znode.data, path)
    } catch (error) {
      if (codeOf(error) === 'STORE_UNUSABLE') return { ...copy, problem: CHANGED }
    }
    return copy
  }
  const [spare, setting] = await Promise.all([read(layout.storeSpare), read(layout.store)])
  return [setting, spare]
}
