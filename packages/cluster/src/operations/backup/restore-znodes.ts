import type { TransactionOp } from '@conclave/client'
import { NewerFormatError } from '@conclave/core'
import { parentPath } from '@conclave/protocol'
import { CorruptQueueError } from '../../queues/model/errors.ts'
import { decodeLines, encodeLines } from '../../queues/model/stored-lines.ts'
import type { BackupReader } from './backup-reader.ts'
import type { SavedZnode } from './backup-records.ts'
import type { ClusterRewrite } from './cluster-rewrite.ts'

/** A larger znode has a transaction of its own. */
const WRITE_BYTES = 256 * 1024
/** What an operation takes besides its path and its data, mostly for its access list. */
const OP_BYTES = 256

/** The leader orders jobs and the frames of the inbox by their `czxid`, so no two of them may share a transaction. */
const ORDERED = /^(?:jobs|queues\/inbox)\/[^/]+$/
const FRAME = /^queues\/inbox\/[^/]+$/
const INPUTS_OF_JOB = /^jobs\/[^/]+\/inputs$/

/** Writes the znodes of a backup below `root`, in the order of their creation. Those in `existing` only get their data. */
export async function restoreZnodes(
  backup: BackupReader,
  rewrite: ClusterRewrite,
  { root, existing }: { readonly root: string; readonly existing: ReadonlySet<string> },
): Promise<void> {
  const znodes = [...backup.znodes.values()].sort(
    (a, b) => Number(BigInt(a.czxid) - BigInt(b.czxid)) || a.path.length - b.path.length,
  )
  const written = new Set(existing)
  let ops: TransactionOp[] = []
  let bytes = 0
  for (const znode of znodes) {
    const path = `${root}/${znode.path}`
    // The leader had deleted the generation of this commit, so nothing needs it.
    if (!written.has(parentPath(path))) continue
    const data = withTime(znode, znode.isNull === true ? null : await backup.read(znode), backup)
    const size = OP_BYTES + Buffer.byteLength(path) + (data?.length ?? 0)
    if (ops.length > 0 && (bytes + size > WRITE_BYTES || ORDERED.test(znode.path))) {
      await rewrite.write(ops)
      ops = []
      bytes = 0
    }
    ops.push({ op: written.has(path) ? 'setData' : 'create', path, data })
    written.add(path)
    bytes += size
  }
  await rewrite.write(ops)
}

/** Delays and deadlines count from the creation of a znode. The new znode has another time, so its data keep the old one. */
function withTime({ path, ctime }: SavedZnode, data: Buffer | null, backup: BackupReader): Buffer | null {
  if (INPUTS_OF_JOB.test(path) && data === null)
    return Buffer.from(String(backup.znodes.get(parentPath(`/${path}`).slice(1))?.ctime ?? ctime))
  if (!FRAME.test(path)) return data
  try {
    const { header, lines } = decodeLines<object>(data, path)
    return encodeLines({ atMs: ctime, ...header }, lines)
  } catch (error) {
    if (error instanceof CorruptQueueError || error instanceof NewerFormatError) return data
    throw error
  }
}
