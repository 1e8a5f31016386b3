import {
  baseName,
  ErrorCode,
  PathRecord,
  PathWatchRequest,
  Permission,
  type JuteWriter,
} from '@conclave/protocol'
import { TOO_MANY_WATCHES } from '../limits.ts'
import { isAllowed } from '../state/access.ts'
import { WatchMode, type WatchManager } from '../state/watch-manager.ts'
import { writeStat, type Znode } from '../state/znode.ts'
import type { LongOperation, LongRun, ReadOperation, ReadScope } from './read-operation.ts'

/** Returns the znode if the client may read it. Otherwise returns the error code. */
export function readable(scope: ReadScope, path: string): Znode | number {
  const znode = scope.tree.get(path)
  if (znode === undefined) return ErrorCode.noNode
  return isAllowed(znode.acl.acl, Permission.read, scope.identities) ? znode : ErrorCode.noAuth
}

/** Writes the names of a znode's children as a vector. */
export function writeChildren(writer: JuteWriter, znode: Znode): void {
  writer.int32(znode.childCount)
  if (znode.children !== undefined) for (const child of znode.children) writer.string(baseName(child))
}

/** Adds the watch even if the znode does not exist, to report its creation. */
export const exists: ReadOperation = (scope, reader, writer) => {
  const { path, watch } = PathWatchRequest.read(reader)
  if (path.includes('\0')) return ErrorCode.badArguments
  const znode = readable(scope, path)
  if (znode === ErrorCode.noAuth) return znode
  if (watch && !watchOnce(scope.tree.dataWatches, scope, path)) return ErrorCode.quotaExceeded
  if (typeof znode === 'number') return znode
  writeStat(writer, znode)
  return ErrorCode.ok
}

export const getData: ReadOperation = (scope, reader, writer) => {
  const { path, watch } = PathWatchRequest.read(reader)
  const znode = readable(scope, path)
  if (typeof znode === 'number') return znode
  if (watch && !watchOnce(scope.tree.dataWatches, scope, path)) return ErrorCode.quotaExceeded
  writer.sharedBytes(scope.tree.dataOf(znode))
  writeStat(writer, znode)
  return ErrorCode.ok
}

function getChildrenOperation(withStat: boolean): ReadOperation {
  return (scope, reader, writer) => {
    const { path, watch } = PathWatchRequest.read(reader)
    const znode = readable(scope, path)
    if (typeof znode === 'number') return znode
    if (watch && !watchOnce(scope.tree.childWatches, scope, path)) return ErrorCode.quotaExceeded
    writeChildren(writer, znode)
    if (withStat) writeStat(writer, znode)
    return ErrorCode.ok
  }
}

/** Returns `false` if the connection has too many watches. */
function watchOnce(watches: WatchManager, { watcher, requester }: ReadScope, path: string): boolean {
  if (watches.add(path, watcher, WatchMode.standard)) return true
  requester.logRefusal(TOO_MANY_WATCHES)
  return false
}

export const getChildren = getChildrenOperation(false)
export const getChildren2 = getChildrenOperation(true)

/** Counts all descendants of a znode. */
export const getAllChildrenNumber: LongOperation = (scope, reader) => {
  const { path } = PathRecord.read(reader)
  const znode = readable(scope, path)
  return typeof znode === 'number' ? znode : counting(scope, path)
}

function* counting({ tree }: ReadScope, path: string): LongRun {
  const count = yield* tree.countBelow(path)
  return writer => writer.int32(count)
}
