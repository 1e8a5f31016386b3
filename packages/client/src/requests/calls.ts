import {
  addWatch,
  checkWatches,
  closeSession,
  create2,
  createContainer,
  createTtl,
  deleteNode,
  exists,
  getAcl,
  getAllChildrenNumber,
  getChildren2,
  getData,
  getEphemerals,
  multi,
  multiRead,
  reconfig,
  removeWatches,
  setAcl,
  setData,
  setWatches,
  sync,
  whoAmI,
  type AddWatchRequest,
  type ClientInfo,
  type Create2Response,
  type CreateRequest,
  type CreateTtlRequest,
  type ErrorResponse,
  type GetAclResponse,
  type GetAllChildrenNumberResponse,
  type GetChildren2Response,
  type GetDataResponse,
  type GetEphemeralsResponse,
  type MultiRequest,
  type MultiResponse,
  type Operation,
  type PathRecord,
  type PathVersionRequest,
  type PathWatchRequest,
  type ReconfigRequest,
  type SetAclRequest,
  type SetDataRequest,
  type SetWatchesRequest,
  type Stat,
  type StatResponse,
  type WatchesRequest,
  type WhoAmIResponse,
} from '@conclave/protocol'
import type { Chroot } from '../chroot.ts'
import { toMultiReadResults, type MultiReadResult } from './multi-read.ts'
import { toMultiResults, type MultiResult } from './multi.ts'
import type { OneShotKind } from '../watches/watch-registry.ts'

/** How the client uses one operation of the protocol. */
export interface Call<Request = unknown, Response = unknown, Result = unknown> {
  /** The name of the client's method, for errors. */
  readonly name: string
  readonly operation: Operation<Request, Response>
  /** The operation is idempotent, so the client sends it again after a lost connection. */
  readonly repeatable: boolean
  /** The operation is repeatable, but writes. After a lost connection, its outcome is unknown. */
  readonly isWrite?: true
  /** The kind of watch that the operation can set. */
  readonly watch?: OneShotKind
  /** Converts the reply for the caller. May throw. */
  result(response: Response, chroot: Chroot): Result
  /** The result for `noNode`, and the kind of watch that is then set. Without it, `noNode` is an error. */
  readonly absent?: { readonly result: Result; readonly watch: OneShotKind }
  /** A repeated request succeeds with `noNode`, because the first one may have deleted the znode. */
  readonly isDoneByAbsence?: true
  /** The client sends it on its own, like a ping. Metrics and diagnostics leave it out. */
  readonly isBackground?: true
  /** It may free a lock or another resource, so it is never shed. */
  readonly isRelease?: true
}

/** The znode with the ensemble's configuration. It is outside of any chroot, and by default everybody may read it. */
export const CONFIG_PATH = '/zookeeper/config'

const nothing = (): void => {}

export const createCall: Call<CreateRequest, Create2Response, Create2Response> = {
  name: 'create',
  operation: create2,
  repeatable: false,
  result: withoutChroot,
}

export const createContainerCall: Call<CreateRequest, Create2Response, Create2Response> = {
  name: 'create',
  operation: createContainer,
  repeatable: false,
  result: withoutChroot,
}

export const createTtlCall: Call<CreateTtlRequest, Create2Response, Create2Response> = {
  name: 'create',
  operation: createTtl,
  repeatable: false,
  result: withoutChroot,
}

function withoutChroot(response: Create2Response, chroot: Chroot): Create2Response {
  const path = chroot.strip(response.path)
  return path === response.path ? response : { path, stat: response.stat }
}

export const deleteCall: Call<PathVersionRequest, void, void> = {
  name: 'delete',
  operation: deleteNode,
  isRelease: true,
  repeatable: false,
  result: nothing,
}

export const setDataCall: Call<SetDataRequest, StatResponse, Stat> = {
  name: 'setData',
  operation: setData,
  repeatable: false,
  result: response => response.stat,
}

/** Without an expected version, these writes are idempotent. */
export const repeatableDeleteCall: typeof deleteCall = {
  ...deleteCall,
  repeatable: true,
  isWrite: true,
  isDoneByAbsence: true,
}

export const repeatableSetDataCall: typeof setDataCall = { ...setDataCall, repeatable: true, isWrite: true }

export const multiCall: Call<MultiRequest, MultiResponse, MultiResult[]> = {
  name: 'multi',
  operation: multi,
  repeatable: false,
  result: toMultiResults,
}

/** Repeatable, because it contains only checks. */
export const barrierCall: Call<MultiRequest, MultiResponse, MultiResult[]> = {
  ...multiCall,
  repeatable: true,
}

export const existsCall: Call<PathWatchRequest, StatResponse, Stat | null> = {
  name: 'exists',
  operation: exists,
  repeatable: true,
  watch: 'data',
  result: response => response.stat,
  absent: { result: null, watch: 'exist' },
}

export const getDataCall: Call<PathWatchRequest, GetDataResponse, GetDataResponse> = {
  name: 'getData',
  operation: getData,
  repeatable: true,
  watch: 'data',
  result: response => response,
}

export const getChildrenCall: Call<PathWatchRequest, GetChildren2Response, GetChildren2Response> = {
  name: 'getChildren',
  operation: getChildren2,
  repeatable: true,
  watch: 'child',
  result: response => response,
}

export const multiReadCall: Call<MultiRequest, MultiResponse, MultiReadResult[]> = {
  name: 'multiRead',
  operation: multiRead,
  repeatable: true,
  result: toMultiReadResults,
}

export const getAclCall: Call<PathRecord, GetAclResponse, GetAclResponse> = {
  name: 'getAcl',
  operation: getAcl,
  repeatable: true,
  result: response => response,
}

export const setAclCall: Call<SetAclRequest, StatResponse, Stat> = {
  name: 'setAcl',
  operation: setAcl,
  repeatable: false,
  result: response => response.stat,
}

export const repeatableSetAclCall: typeof setAclCall = { ...setAclCall, repeatable: true, isWrite: true }

export const whoAmICall: Call<void, WhoAmIResponse, readonly ClientInfo[]> = {
  name: 'whoAmI',
  operation: whoAmI,
  repeatable: true,
  result: response => response.clientInfo,
}

export const getEphemeralsCall: Call<PathRecord, GetEphemeralsResponse, string[]> = {
  name: 'getEphemerals',
  operation: getEphemerals,
  repeatable: true,
  result: ({ ephemerals }, chroot) => ephemerals.map(path => chroot.strip(path)),
}

export const getAllChildrenNumberCall: Call<PathRecord, GetAllChildrenNumberResponse, number> = {
  name: 'getAllChildrenNumber',
  operation: getAllChildrenNumber,
  repeatable: true,
  result: response => response.totalNumber,
}

export const checkWatchesCall: Call<WatchesRequest, void, void> = {
  name: 'checkWatches',
  operation: checkWatches,
  repeatable: true,
  result: nothing,
}

export const backgroundExistsCall: typeof existsCall = { ...existsCall, isBackground: true }
export const backgroundCheckWatchesCall: typeof checkWatchesCall = { ...checkWatchesCall, isBackground: true }

/** Repeatable, because two equal watches at a path are one watch. */
export const addWatchCall: Call<AddWatchRequest, ErrorResponse, void> = {
  name: 'watch',
  operation: addWatch,
  repeatable: true,
  result: nothing,
}

/** The server reports what has changed since `relativeZxid`, as events before the reply. */
export const reportChangesCall: Call<SetWatchesRequest, void, void> = {
  name: 'watch',
  operation: setWatches,
  repeatable: true,
  result: nothing,
}

/** Not repeatable, because the second request would find no watch. */
export const removeWatchesCall: Call<WatchesRequest, void, void> = {
  name: 'removeWatches',
  operation: removeWatches,
  isRelease: true,
  repeatable: false,
  result: nothing,
}

export const reconfigCall: Call<ReconfigRequest, GetDataResponse, GetDataResponse> = {
  name: 'reconfig',
  operation: reconfig,
  repeatable: false,
  result: response => response,
}

export const syncCall: Call<PathRecord, PathRecord, void> = {
  name: 'sync',
  operation: sync,
  repeatable: true,
  result: nothing,
}

/** Repeated until a server answers, or no longer knows the session. */
export const closeSessionCall: Call<void, void, void> = {
  name: 'close',
  operation: closeSession,
  isRelease: true,
  repeatable: true,
  result: nothing,
}
