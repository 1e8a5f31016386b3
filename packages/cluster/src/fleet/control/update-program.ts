import { ignoring } from '../../base/znodes/ignoring.ts'
import type { ClusterZnodes } from '../../base/znodes/layout.ts'
import { decodeProgram, programPath, type ProgramRecord } from '../records/program-records.ts'
import { encodeRecord } from '../../base/znodes/record-format.ts'
import { untilAnswered } from '../../base/znodes/until-answered.ts'

/**
 * Changes the record of a named program. `undefined` stands for no record. `change` must be idempotent, because it runs again
 * after a concurrent write or a lost reply.
 */
export async function updateProgram(
  { zk, layout }: ClusterZnodes,
  name: string,
  change: (record: ProgramRecord | undefined) => ProgramRecord | undefined,
  signal?: AbortSignal,
): Promise<void> {
  const path = programPath(layout, name)
  const write = async (): Promise<true> => {
    await zk.sync(layout.root)
    const znode = await zk.getData(path).catch(ignoring('NO_NODE'))
    const record = change(znode && decodeProgram(znode.data, path))
    if (znode !== undefined) {
      const unchanged = { expectedVersion: znode.stat.version }
      await (record === undefined
        ? zk.delete(path, unchanged)
        : zk.setData(path, encodeRecord(record), unchanged))
    } else if (record !== undefined) {
      await zk.ensurePath(layout.fleet)
      await zk.create(path, encodeRecord(record))
    }
    return true
  }
  let isWritten: true | undefined
  while (!isWritten)
    isWritten = await untilAnswered(zk, write, signal).catch(
      ignoring('BAD_VERSION', 'NODE_EXISTS', 'NO_NODE'),
    )
}
