// Earlier releases exported these names from `conclave` itself. Never add a name here.

import type { ConnectOptions, ConnectTarget } from '@conclave/client'
import * as core from '@conclave/core'
import * as protocol from '@conclave/protocol'
import { ZooKeeper } from '@conclave/host/connect/connect'

export * from './client.ts'
export * from './cluster.ts'
export * from './core.ts'
export * from './discovery.ts'
export * from './moved/client.ts'
export * from './moved/cluster.ts'
export * from './moved/core.ts'
export * from './moved/discovery.ts'
export * from './moved/protocol.ts'
export * from './moved/recipes.ts'
export * from './moved/server.ts'
export * from './protocol.ts'
export * from './recipes.ts'
export { DEBIAN_CLASS_PATH } from './server.ts'

/** @deprecated Use `ZooKeeper.connect`. */
export function connect(target?: ConnectTarget, options?: ConnectOptions): Promise<ZooKeeper> {
  return ZooKeeper.connect(target, options)
}

/** @deprecated Import it from `conclave/core`. */
export const Backoff: typeof core.Backoff = core.Backoff
/** @deprecated Import it from `conclave/core`. */
export type Backoff = core.Backoff
/** @deprecated Import it from `conclave/core`. */
export type BackoffOptions = core.BackoffOptions
/** @deprecated Import it from `conclave/core`. */
export const formatEndpoint: typeof core.formatEndpoint = core.formatEndpoint
/** @deprecated Import it from `conclave/core`. */
export const KeyRing: typeof core.KeyRing = core.KeyRing
/** @deprecated Import it from `conclave/core`. */
export type KeyRing = core.KeyRing
/** @deprecated Import it from `conclave/core`. */
export const Lifecycle: typeof core.Lifecycle = core.Lifecycle
/** @deprecated Import it from `conclave/core`. */
export type Lifecycle = core.Lifecycle
/** @deprecated Import it from `conclave/core`. */
export type LifecycleState = core.LifecycleState
/** @deprecated Import it from `conclave/core`. */
export const messageOf: typeof core.messageOf = core.messageOf
/** @deprecated Import it from `conclave/core`. */
export type NamedKey = core.NamedKey
/** @deprecated Import it from `conclave/core`. */
export const sleep: typeof core.sleep = core.sleep
/** @deprecated Import it from `conclave/core`. */
export const TypedEmitter: typeof core.TypedEmitter = core.TypedEmitter
/** @deprecated Import it from `conclave/core`. */
export type TypedEmitter<Events extends object> = core.TypedEmitter<Events>
/** @deprecated Import it from `conclave/core`. */
export const withFields: typeof core.withFields = core.withFields

/** @deprecated Import it from `conclave/protocol`. */
export const AclList: typeof protocol.AclList = protocol.AclList
/** @deprecated Import it from `conclave/protocol`. */
export const addWatch: typeof protocol.addWatch = protocol.addWatch
/** @deprecated Import it from `conclave/protocol`. */
export const AddWatchMode: typeof protocol.AddWatchMode = protocol.AddWatchMode
/** @deprecated Import it from `conclave/protocol`. */
export const AddWatchRequest: typeof protocol.AddWatchRequest = protocol.AddWatchRequest
/** @deprecated Import it from `conclave/protocol`. */
export type AddWatchRequest = protocol.AddWatchRequest
/** @deprecated Import it from `conclave/protocol`. */
export const auth: typeof protocol.auth = protocol.auth
/** @deprecated Import it from `conclave/protocol`. */
export const AuthRequest: typeof protocol.AuthRequest = protocol.AuthRequest
/** @deprecated Import it from `conclave/protocol`. */
export type AuthRequest = protocol.AuthRequest
/** @deprecated Import it from `conclave/protocol`. */
export const check: typeof protocol.check = protocol.check
/** @deprecated Import it from `conclave/protocol`. */
export const checkWatches: typeof protocol.checkWatches = protocol.checkWatches
/** @deprecated Import it from `conclave/protocol`. */
export type Codec<T> = protocol.Codec<T>
/** @deprecated Import it from `conclave/protocol`. */
export const compareSequences: typeof protocol.compareSequences = protocol.compareSequences
/** @deprecated Import it from `conclave/protocol`. */
export const ConnectRequest: typeof protocol.ConnectRequest = protocol.ConnectRequest
/** @deprecated Import it from `conclave/protocol`. */
export type ConnectRequest = protocol.ConnectRequest
/** @deprecated Import it from `conclave/protocol`. */
export const ConnectResponse: typeof protocol.ConnectResponse = protocol.ConnectResponse
/** @deprecated Import it from `conclave/protocol`. */
export type ConnectResponse = protocol.ConnectResponse
/** @deprecated Import it from `conclave/protocol`. */
export const create: typeof protocol.create = protocol.create
/** @deprecated Import it from `conclave/protocol`. */
export const create2: typeof protocol.create2 = protocol.create2
/** @deprecated Import it from `conclave/protocol`. */
export const Create2Response: typeof protocol.Create2Response = protocol.Create2Response
/** @deprecated Import it from `conclave/protocol`. */
export type Create2Response = protocol.Create2Response
/** @deprecated Import it from `conclave/protocol`. */
export const createContainer: typeof protocol.createContainer = protocol.createContainer
/** @deprecated Import it from `conclave/protocol`. */
export const createModeFromFlags: typeof protocol.createModeFromFlags = protocol.createModeFromFlags
/** @deprecated Import it from `conclave/protocol`. */
export const createModeToFlags: typeof protocol.createModeToFlags = protocol.createModeToFlags
/** @deprecated Import it from `conclave/protocol`. */
export const CreateRequest: typeof protocol.CreateRequest = protocol.CreateRequest
/** @deprecated Import it from `conclave/protocol`. */
export type CreateRequest = protocol.CreateRequest
/** @deprecated Import it from `conclave/protocol`. */
export const createTtl: typeof protocol.createTtl = protocol.createTtl
/** @deprecated Import it from `conclave/protocol`. */
export const CreateTtlRequest: typeof protocol.CreateTtlRequest = protocol.CreateTtlRequest
/** @deprecated Import it from `conclave/protocol`. */
export type CreateTtlRequest = protocol.CreateTtlRequest
/** @deprecated Import it from `conclave/protocol`. */
export const DEFAULT_MAX_FRAME_BYTES: typeof protocol.DEFAULT_MAX_FRAME_BYTES =
  protocol.DEFAULT_MAX_FRAME_BYTES
/** @deprecated Import it from `conclave/protocol`. */
export const deleteNode: typeof protocol.deleteNode = protocol.deleteNode
/** @deprecated Import it from `conclave/protocol`. */
export const Empty: typeof protocol.Empty = protocol.Empty
/** @deprecated Import it from `conclave/protocol`. */
export const ErrorCode: typeof protocol.ErrorCode = protocol.ErrorCode
/** @deprecated Import it from `conclave/protocol`. */
export const errorCodeName: typeof protocol.errorCodeName = protocol.errorCodeName
/** @deprecated Import it from `conclave/protocol`. */
export type ErrorCodeName = protocol.ErrorCodeName
/** @deprecated Import it from `conclave/protocol`. */
export const ErrorResponse: typeof protocol.ErrorResponse = protocol.ErrorResponse
/** @deprecated Import it from `conclave/protocol`. */
export type ErrorResponse = protocol.ErrorResponse
/** @deprecated Import it from `conclave/protocol`. */
export const EventType: typeof protocol.EventType = protocol.EventType
/** @deprecated Import it from `conclave/protocol`. */
export const exists: typeof protocol.exists = protocol.exists
/** @deprecated Import it from `conclave/protocol`. */
export const FrameDecoder: typeof protocol.FrameDecoder = protocol.FrameDecoder
/** @deprecated Import it from `conclave/protocol`. */
export type FrameDecoder = protocol.FrameDecoder
/** @deprecated Import it from `conclave/protocol`. */
export const getAcl: typeof protocol.getAcl = protocol.getAcl
/** @deprecated Import it from `conclave/protocol`. */
export const GetAclResponse: typeof protocol.GetAclResponse = protocol.GetAclResponse
/** @deprecated Import it from `conclave/protocol`. */
export type GetAclResponse = protocol.GetAclResponse
/** @deprecated Import it from `conclave/protocol`. */
export const getAllChildrenNumber: typeof protocol.getAllChildrenNumber = protocol.getAllChildrenNumber
/** @deprecated Import it from `conclave/protocol`. */
export const GetAllChildrenNumberResponse: typeof protocol.GetAllChildrenNumberResponse =
  protocol.GetAllChildrenNumberResponse
/** @deprecated Import it from `conclave/protocol`. */
export type GetAllChildrenNumberResponse = protocol.GetAllChildrenNumberResponse
/** @deprecated Import it from `conclave/protocol`. */
export const getChildren: typeof protocol.getChildren = protocol.getChildren
/** @deprecated Import it from `conclave/protocol`. */
export const getChildren2: typeof protocol.getChildren2 = protocol.getChildren2
/** @deprecated Import it from `conclave/protocol`. */
export const GetChildren2Response: typeof protocol.GetChildren2Response = protocol.GetChildren2Response
/** @deprecated Import it from `conclave/protocol`. */
export type GetChildren2Response = protocol.GetChildren2Response
/** @deprecated Import it from `conclave/protocol`. */
export const GetChildrenResponse: typeof protocol.GetChildrenResponse = protocol.GetChildrenResponse
/** @deprecated Import it from `conclave/protocol`. */
export type GetChildrenResponse = protocol.GetChildrenResponse
/** @deprecated Import it from `conclave/protocol`. */
export const getData: typeof protocol.getData = protocol.getData
/** @deprecated Import it from `conclave/protocol`. */
export const GetDataResponse: typeof protocol.GetDataResponse = protocol.GetDataResponse
/** @deprecated Import it from `conclave/protocol`. */
export type GetDataResponse = protocol.GetDataResponse
/** @deprecated Import it from `conclave/protocol`. */
export const getEphemerals: typeof protocol.getEphemerals = protocol.getEphemerals
/** @deprecated Import it from `conclave/protocol`. */
export const GetEphemeralsResponse: typeof protocol.GetEphemeralsResponse = protocol.GetEphemeralsResponse
/** @deprecated Import it from `conclave/protocol`. */
export type GetEphemeralsResponse = protocol.GetEphemeralsResponse
/** @deprecated Import it from `conclave/protocol`. */
export const hasTtl: typeof protocol.hasTtl = protocol.hasTtl
/** @deprecated Import it from `conclave/protocol`. */
export const IncompleteError: typeof protocol.IncompleteError = protocol.IncompleteError
/** @deprecated Import it from `conclave/protocol`. */
export type IncompleteError = protocol.IncompleteError
/** @deprecated Import it from `conclave/protocol`. */
export const isCreateMode: typeof protocol.isCreateMode = protocol.isCreateMode
/** @deprecated Import it from `conclave/protocol`. */
export const isEphemeral: typeof protocol.isEphemeral = protocol.isEphemeral
/** @deprecated Import it from `conclave/protocol`. */
export const isSequential: typeof protocol.isSequential = protocol.isSequential
/** @deprecated Import it from `conclave/protocol`. */
export const JuteReader: typeof protocol.JuteReader = protocol.JuteReader
/** @deprecated Import it from `conclave/protocol`. */
export type JuteReader = protocol.JuteReader
/** @deprecated Import it from `conclave/protocol`. */
export const JuteWriter: typeof protocol.JuteWriter = protocol.JuteWriter
/** @deprecated Import it from `conclave/protocol`. */
export type JuteWriter = protocol.JuteWriter
/** @deprecated Import it from `conclave/protocol`. */
export const KeeperState: typeof protocol.KeeperState = protocol.KeeperState
/** @deprecated Import it from `conclave/protocol`. */
export const multi: typeof protocol.multi = protocol.multi
/** @deprecated Import it from `conclave/protocol`. */
export type MultiOp = protocol.MultiOp
/** @deprecated Import it from `conclave/protocol`. */
export const multiRead: typeof protocol.multiRead = protocol.multiRead
/** @deprecated Import it from `conclave/protocol`. */
export const MultiRequest: typeof protocol.MultiRequest = protocol.MultiRequest
/** @deprecated Import it from `conclave/protocol`. */
export type MultiRequest = protocol.MultiRequest
/** @deprecated Import it from `conclave/protocol`. */
export const MultiResponse: typeof protocol.MultiResponse = protocol.MultiResponse
/** @deprecated Import it from `conclave/protocol`. */
export type MultiResponse = protocol.MultiResponse
/** @deprecated Import it from `conclave/protocol`. */
export const OpCode: typeof protocol.OpCode = protocol.OpCode
/** @deprecated Import it from `conclave/protocol`. */
export type OpCodeName = protocol.OpCodeName
/** @deprecated Import it from `conclave/protocol`. */
export type Operation<Request, Response> = protocol.Operation<Request, Response>
/** @deprecated Import it from `conclave/protocol`. */
export const OverflowError: typeof protocol.OverflowError = protocol.OverflowError
/** @deprecated Import it from `conclave/protocol`. */
export type OverflowError = protocol.OverflowError
/** @deprecated Import it from `conclave/protocol`. */
export const pathProblem: typeof protocol.pathProblem = protocol.pathProblem
/** @deprecated Import it from `conclave/protocol`. */
export const PathRecord: typeof protocol.PathRecord = protocol.PathRecord
/** @deprecated Import it from `conclave/protocol`. */
export type PathRecord = protocol.PathRecord
/** @deprecated Import it from `conclave/protocol`. */
export const PathVersionRequest: typeof protocol.PathVersionRequest = protocol.PathVersionRequest
/** @deprecated Import it from `conclave/protocol`. */
export type PathVersionRequest = protocol.PathVersionRequest
/** @deprecated Import it from `conclave/protocol`. */
export const PathWatchRequest: typeof protocol.PathWatchRequest = protocol.PathWatchRequest
/** @deprecated Import it from `conclave/protocol`. */
export type PathWatchRequest = protocol.PathWatchRequest
/** @deprecated Import it from `conclave/protocol`. */
export const ping: typeof protocol.ping = protocol.ping
/** @deprecated Import it from `conclave/protocol`. */
export const reconfig: typeof protocol.reconfig = protocol.reconfig
/** @deprecated Import it from `conclave/protocol`. */
export const ReconfigRequest: typeof protocol.ReconfigRequest = protocol.ReconfigRequest
/** @deprecated Import it from `conclave/protocol`. */
export type ReconfigRequest = protocol.ReconfigRequest
/** @deprecated Import it from `conclave/protocol`. */
export const removeWatches: typeof protocol.removeWatches = protocol.removeWatches
/** @deprecated Import it from `conclave/protocol`. */
export const ReplyHeader: typeof protocol.ReplyHeader = protocol.ReplyHeader
/** @deprecated Import it from `conclave/protocol`. */
export type ReplyHeader = protocol.ReplyHeader
/** @deprecated Import it from `conclave/protocol`. */
export const RequestHeader: typeof protocol.RequestHeader = protocol.RequestHeader
/** @deprecated Import it from `conclave/protocol`. */
export type RequestHeader = protocol.RequestHeader
/** @deprecated Import it from `conclave/protocol`. */
export const sasl: typeof protocol.sasl = protocol.sasl
/** @deprecated Import it from `conclave/protocol`. */
export const SaslToken: typeof protocol.SaslToken = protocol.SaslToken
/** @deprecated Import it from `conclave/protocol`. */
export type SaslToken = protocol.SaslToken
/** @deprecated Import it from `conclave/protocol`. */
export const sequenceOf: typeof protocol.sequenceOf = protocol.sequenceOf
/** @deprecated Import it from `conclave/protocol`. */
export const setAcl: typeof protocol.setAcl = protocol.setAcl
/** @deprecated Import it from `conclave/protocol`. */
export const SetAclRequest: typeof protocol.SetAclRequest = protocol.SetAclRequest
/** @deprecated Import it from `conclave/protocol`. */
export type SetAclRequest = protocol.SetAclRequest
/** @deprecated Import it from `conclave/protocol`. */
export const setData: typeof protocol.setData = protocol.setData
/** @deprecated Import it from `conclave/protocol`. */
export const SetDataRequest: typeof protocol.SetDataRequest = protocol.SetDataRequest
/** @deprecated Import it from `conclave/protocol`. */
export type SetDataRequest = protocol.SetDataRequest
/** @deprecated Import it from `conclave/protocol`. */
export const setWatches: typeof protocol.setWatches = protocol.setWatches
/** @deprecated Import it from `conclave/protocol`. */
export const setWatches2: typeof protocol.setWatches2 = protocol.setWatches2
/** @deprecated Import it from `conclave/protocol`. */
export const SetWatches2Request: typeof protocol.SetWatches2Request = protocol.SetWatches2Request
/** @deprecated Import it from `conclave/protocol`. */
export type SetWatches2Request = protocol.SetWatches2Request
/** @deprecated Import it from `conclave/protocol`. */
export const SetWatchesRequest: typeof protocol.SetWatchesRequest = protocol.SetWatchesRequest
/** @deprecated Import it from `conclave/protocol`. */
export type SetWatchesRequest = protocol.SetWatchesRequest
/** @deprecated Import it from `conclave/protocol`. */
export const SpecialXid: typeof protocol.SpecialXid = protocol.SpecialXid
/** @deprecated Import it from `conclave/protocol`. */
export const StatResponse: typeof protocol.StatResponse = protocol.StatResponse
/** @deprecated Import it from `conclave/protocol`. */
export type StatResponse = protocol.StatResponse
/** @deprecated Import it from `conclave/protocol`. */
export const sync: typeof protocol.sync = protocol.sync
/** @deprecated Import it from `conclave/protocol`. */
export const WatcherEvent: typeof protocol.WatcherEvent = protocol.WatcherEvent
/** @deprecated Import it from `conclave/protocol`. */
export type WatcherEvent = protocol.WatcherEvent
/** @deprecated Import it from `conclave/protocol`. */
export const WatcherType: typeof protocol.WatcherType = protocol.WatcherType
/** @deprecated Import it from `conclave/protocol`. */
export const WatchesRequest: typeof protocol.WatchesRequest = protocol.WatchesRequest
/** @deprecated Import it from `conclave/protocol`. */
export type WatchesRequest = protocol.WatchesRequest
/** @deprecated Import it from `conclave/protocol`. */
export const whoAmI: typeof protocol.whoAmI = protocol.whoAmI
/** @deprecated Import it from `conclave/protocol`. */
export const WhoAmIResponse: typeof protocol.WhoAmIResponse = protocol.WhoAmIResponse
/** @deprecated Import it from `conclave/protocol`. */
export type WhoAmIResponse = protocol.WhoAmIResponse
