import {
  AddWatchMode,
  AddWatchRequest,
  ErrorCode,
  EventType,
  Permission,
  ProtocolError,
  SetWatches2Request,
  SetWatchesRequest,
  WatcherType,
  WatchesRequest,
} from '@conclave/protocol'
import { refuse, TOO_MANY_WATCHES } from '../limits.ts'
import { isAllowed } from '../state/access.ts'
import { WatchMode } from '../state/watch-manager.ts'
import type { BodylessOperation, LongOperation, LongRun, ReadOperation, ReadScope } from './read-operation.ts'

/** The zxid of events that no transaction has caused. */
const NO_ZXID = -1
/** This many watches take about 0.1 ms. */
const SET_AT_ONCE = 128

export const addWatch: ReadOperation = (scope, reader, writer) => {
  const { path, mode } = AddWatchRequest.read(reader)
  if (mode !== AddWatchMode.persistent && mode !== AddWatchMode.persistentRecursive) {
    return ErrorCode.marshallingError
  }
  if (!scope.tree.addPersistentWatch(path, scope.watcher, mode === AddWatchMode.persistentRecursive)) {
    return refuse(scope.requester, ErrorCode.quotaExceeded, TOO_MANY_WATCHES)
  }
  writer.int32(0)
  return ErrorCode.ok
}

/** Returns the modes of data watches and of child watches for a `WatcherType`. */
function modesOf(type: number): { data: number; children: number } | undefined {
  switch (type) {
    case WatcherType.children:
      return { data: 0, children: WatchMode.standard }
    case WatcherType.data:
      return { data: WatchMode.standard, children: 0 }
    case WatcherType.any:
      return { data: WatchMode.any, children: WatchMode.any }
    case WatcherType.persistent:
      return { data: WatchMode.persistent, children: WatchMode.persistent }
    case WatcherType.persistentRecursive:
      return { data: WatchMode.recursive, children: 0 }
    default:
      return undefined
  }
}

export const checkWatches: BodylessOperation = (scope, reader) => {
  const { path, type } = WatchesRequest.read(reader)
  const modes = modesOf(type)
  if (modes === undefined) return ErrorCode.marshallingError
  const { dataWatches, childWatches } = scope.tree
  const found =
    dataWatches.has(path, scope.watcher, modes.data) || childWatches.has(path, scope.watcher, modes.children)
  return found ? ErrorCode.ok : ErrorCode.noWatcher
}

export const removeWatches: BodylessOperation = (scope, reader) => {
  const { path, type } = WatchesRequest.read(reader)
  const modes = modesOf(type)
  if (modes === undefined) return ErrorCode.marshallingError
  const { dataWatches, childWatches } = scope.tree
  const ofChildren = childWatches.remove(path, scope.watcher, modes.children)
  const ofData = dataWatches.remove(path, scope.watcher, modes.data)
  return ofChildren || ofData ? ErrorCode.ok : ErrorCode.noWatcher
}

export const setWatches: LongOperation = (scope, reader) =>
  settingWatches(scope, SetWatchesRequest.read(reader))

export const setWatches2: LongOperation = (scope, reader) =>
  settingWatches(scope, SetWatches2Request.read(reader))

/**
 * Restores the watches of a client that has reconnected. If a znode has changed since `relativeZxid`, the
 * client gets the event at once. A client that may no longer read the znode gets no event, and keeps the
 * watch.
 */
function* settingWatches(
  scope: ReadScope,
  request: SetWatchesRequest & Partial<SetWatches2Request>,
): LongRun {
  const { tree, watcher, identities } = scope
  const { relativeZxid, dataWatches, existWatches, childWatches } = request
  const { persistentWatches = [], persistentRecursiveWatches = [] } = request
  const eventSince = (kind: 'data' | 'exist' | 'child', path: string): number | undefined => {
    const znode = tree.get(path)
    if (znode === undefined) return kind === 'exist' ? undefined : EventType.nodeDeleted
    if (!isAllowed(znode.acl.acl, Permission.read, identities)) return undefined
    if (kind === 'exist') return EventType.nodeCreated
    if (kind === 'data') return znode.mzxid > relativeZxid ? EventType.nodeDataChanged : undefined
    return znode.pzxid > relativeZxid ? EventType.nodeChildrenChanged : undefined
  }
  let count = 0
  for (const [kind, paths] of [
    ['data', dataWatches],
    ['exist', existWatches],
    ['child', childWatches],
  ] as const) {
    const watches = kind === 'child' ? tree.childWatches : tree.dataWatches
    for (const path of paths) {
      const eventType = eventSince(kind, path)
      if (eventType !== undefined) watcher.onWatchEvent(eventType, path, NO_ZXID, [])
      else if (!watches.add(path, watcher, WatchMode.standard)) throw tooManyWatches(scope)
      if (++count % SET_AT_ONCE === 0) yield
    }
  }
  for (const [isRecursive, paths] of [
    [false, persistentWatches],
    [true, persistentRecursiveWatches],
  ] as const) {
    for (const path of paths) {
      if (!tree.addPersistentWatch(path, watcher, isRecursive)) throw tooManyWatches(scope)
      if (++count % SET_AT_ONCE === 0) yield
    }
  }
  return () => {}
}

/** Clients ignore an error in the reply to `setWatches` and would miss events, so the connection is closed. */
function tooManyWatches({ requester }: ReadScope): ProtocolError {
  requester.logRefusal(TOO_MANY_WATCHES)
  return new ProtocolError(TOO_MANY_WATCHES)
}
