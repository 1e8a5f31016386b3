import { DEFAULT_STORE_HOLD_MS, extendStoreHold, OpCode, STORE_HOLD_NAME, type Txn } from '@conclave/protocol'
import { nextVersion } from '../ops/versions.ts'
import type { DataTree } from '../state/data-tree.ts'

/** Returns the writes that hold the stores of Conclave's clusters, for a snapshot that follows. */
export function storeHolds(tree: DataTree, wallMs: number): Txn[] {
  return [...(tree.get('/conclave')?.children ?? [])].flatMap((cluster): Txn[] => {
    const path = `${cluster}/${STORE_HOLD_NAME}`
    const znode = tree.get(path)
    if (znode === undefined) return []
    const data = extendStoreHold(tree.dataOf(znode), wallMs + DEFAULT_STORE_HOLD_MS)
    return [{ type: OpCode.setData, path, data, version: nextVersion(znode.version) }]
  })
}
