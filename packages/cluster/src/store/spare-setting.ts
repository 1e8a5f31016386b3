// Only the setting tells where the objects of a cluster are. So each change also writes a spare.

import type { TransactionOp, ZooKeeper } from '@conclave/client'
import { codeOf } from '@conclave/core'
import { CHANGED, MISSING, type Damage } from '../znodes/damage.ts'
import { ignoring } from '../znodes/ignoring.ts'
import type { ClusterLayout } from '../znodes/layout.ts'
import { decodeSetting } from './store-setting.ts'

interface Source {
  readonly zk: ZooKeeper
  readonly layout: ClusterLayout
}

/** Returns the write of the spare, for the transaction that writes the setting. */
export async function spareOp({ zk, layout }: Source, data: Uint8Array): Promise<TransactionOp> {
  const path = layout.storeSpare
  return { op: (await zk.exists(path)) === null ? 'create' : 'setData', path, data }
}

export async function settingDamage(source: Source): Promise<Damage[]> {
  const [setting, spare] = await readBoth(source)
  if (setting.problem === undefined || (setting.problem === MISSING && spare.problem === MISSING)) return []
  const lost =
    spare.problem === undefined
      ? 'nothing, because the cluster has a copy'
      : "all objects of the store, unless you restore a backup after 'conclave store set URL --abandon'"
  return [{ path: source.layout.store, problem: setting.problem, lost }]
}

/** If only one of both znodes is intact, copies it to the other. Resolves to the path of that other znode. */
export async function healSetting(source: Source): Promise<string | undefined> {
  for (;;) {
    const both = await readBoth(source)
    const intact = both.find(({ problem }) => problem === undefined)
    const broken = both.find(({ problem }) => problem !== undefined)
    if (intact === undefined || broken === undefined) return undefined
    const { path, version } = broken
    const { data } = intact
    try {
      await source.zk.multi([
        { op: 'check', path: intact.path, expectedVersion: intact.version },
        version === -1
          ? { op: 'create', path, data }
          : { op: 'setData', path, data, expectedVersion: version },
      ])
      // Its child was lost with it. A sweep or a check that finds no large value costs little.
      if (version === -1 && path === source.layout.store)
        await source.zk.ensurePath(source.layout.storedValues)
      return path
    } catch (error) {
      if (codeOf(error) !== 'BAD_VERSION' && codeOf(error) !== 'NODE_EXISTS') throw error
    }
  }
}

interface Copy {
  readonly path: string
  readonly data: Uint8Array | null
  /** -1 if the znode is missing. */
  readonly version: number
  readonly problem?: string
}

/** One transaction creates both, so the setting is read last. */
async function readBoth({ zk, layout }: Source): Promise<[setting: Copy, spare: Copy]> {
  const read = async (path: string): Promise<Copy> => {
    const znode = await zk.getData(path).catch(ignoring('NO_NODE'))
    if (znode === undefined) return { path, data: null, version: -1, problem: MISSING }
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
