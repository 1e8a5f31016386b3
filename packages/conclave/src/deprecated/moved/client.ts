// Earlier releases listed these names in `conclave` itself.

import * as client from '@conclave/client'
import type * as own from '@conclave/host/base/client-config'

/** @deprecated Import it from `conclave/client`. */
export const AbortedError: typeof client.AbortedError = client.AbortedError
/** @deprecated Import it from `conclave/client`. */
export type AbortedError = client.AbortedError
/** @deprecated Import it from `conclave/client`. */
export const ANY_VERSION: typeof client.ANY_VERSION = client.ANY_VERSION
/** @deprecated Import it from `conclave/client`. */
export const ApiError: typeof client.ApiError = client.ApiError
/** @deprecated Import it from `conclave/client`. */
export type ApiError = client.ApiError
/** @deprecated Import it from `conclave/client`. */
export type AskOptions = client.AskOptions
/** @deprecated Import it from `conclave/client`. */
export const askServer: typeof client.askServer = client.askServer
/** @deprecated Import it from `conclave/client`. */
export type AuthInfo = client.AuthInfo
/** @deprecated Import it from `conclave/client`. */
export const BadArgumentsError: typeof client.BadArgumentsError = client.BadArgumentsError
/** @deprecated Import it from `conclave/client`. */
export type BadArgumentsError = client.BadArgumentsError
/** @deprecated Import it from `conclave/client`. */
export const ClientClosedError: typeof client.ClientClosedError = client.ClientClosedError
/** @deprecated Import it from `conclave/client`. */
export type ClientClosedError = client.ClientClosedError
/** @deprecated Import it from `conclave/client`. */
export type ClientConfig = own.ClientConfig
/** @deprecated Import it from `conclave/client`. */
export type ClientEvents = client.ClientEvents
/** @deprecated Import it from `conclave/client`. */
export type ClientMetrics = client.ClientMetrics
/** @deprecated Import it from `conclave/client`. */
export const closeSession: typeof client.closeSession = client.closeSession
/** @deprecated Import it from `conclave/client`. */
export type ConnectionState = client.ConnectionState
/** @deprecated Import it from `conclave/client`. */
export type ConnectString = client.ConnectString
/** @deprecated Import it from `conclave/client`. */
export type ConnectTarget = client.ConnectTarget
/** @deprecated Import it from `conclave/client`. */
export type CreateMode = client.CreateMode
/** @deprecated Import it from `conclave/client`. */
export type CreateOptions = client.CreateOptions
/** @deprecated Import it from `conclave/client`. */
export const CREATOR_ALL_ACL: typeof client.CREATOR_ALL_ACL = client.CREATOR_ALL_ACL
/** @deprecated Import it from `conclave/client`. */
export type Data = client.Data
/** @deprecated Import it from `conclave/client`. */
export const DataInconsistencyError: typeof client.DataInconsistencyError = client.DataInconsistencyError
/** @deprecated Import it from `conclave/client`. */
export type DataInconsistencyError = client.DataInconsistencyError
/** @deprecated Import it from `conclave/client`. */
export const EphemeralOnLocalSessionError: typeof client.EphemeralOnLocalSessionError =
  client.EphemeralOnLocalSessionError
/** @deprecated Import it from `conclave/client`. */
export type EphemeralOnLocalSessionError = client.EphemeralOnLocalSessionError
/** @deprecated Import it from `conclave/client`. */
export type ErrorContext = client.ErrorContext
/** @deprecated Import it from `conclave/client`. */
export const exportTree: typeof client.exportTree = client.exportTree
/** @deprecated Import it from `conclave/client`. */
export type HostProvider = client.HostProvider
/** @deprecated Import it from `conclave/client`. */
export type ImportOptions = client.ImportOptions
/** @deprecated Import it from `conclave/client`. */
export type ImportSummary = client.ImportSummary
/** @deprecated Import it from `conclave/client`. */
export const importTree: typeof client.importTree = client.importTree
/** @deprecated Import it from `conclave/client`. */
export const InvalidAclError: typeof client.InvalidAclError = client.InvalidAclError
/** @deprecated Import it from `conclave/client`. */
export type InvalidAclError = client.InvalidAclError
/** @deprecated Import it from `conclave/client`. */
export const isTransient: typeof client.isTransient = client.isTransient
/** @deprecated Import it from `conclave/client`. */
export type LookupPlatform = client.LookupPlatform
/** @deprecated Import it from `conclave/client`. */
export const MarshallingError: typeof client.MarshallingError = client.MarshallingError
/** @deprecated Import it from `conclave/client`. */
export type MarshallingError = client.MarshallingError
/** @deprecated Import it from `conclave/client`. */
export const MultiError: typeof client.MultiError = client.MultiError
/** @deprecated Import it from `conclave/client`. */
export type MultiError = client.MultiError
/** @deprecated Import it from `conclave/client`. */
export type MultiReadOp = client.MultiReadOp
/** @deprecated Import it from `conclave/client`. */
export type MultiReadResult = client.MultiReadResult
/** @deprecated Import it from `conclave/client`. */
export type MultiResult = client.MultiResult
/** @deprecated Import it from `conclave/client`. */
export const NewConfigNoQuorumError: typeof client.NewConfigNoQuorumError = client.NewConfigNoQuorumError
/** @deprecated Import it from `conclave/client`. */
export type NewConfigNoQuorumError = client.NewConfigNoQuorumError
/** @deprecated Import it from `conclave/client`. */
export const NoChildrenForEphemeralsError: typeof client.NoChildrenForEphemeralsError =
  client.NoChildrenForEphemeralsError
/** @deprecated Import it from `conclave/client`. */
export type NoChildrenForEphemeralsError = client.NoChildrenForEphemeralsError
/** @deprecated Import it from `conclave/client`. */
export const NotEmptyError: typeof client.NotEmptyError = client.NotEmptyError
/** @deprecated Import it from `conclave/client`. */
export type NotEmptyError = client.NotEmptyError
/** @deprecated Import it from `conclave/client`. */
export const NotReadOnlyError: typeof client.NotReadOnlyError = client.NotReadOnlyError
/** @deprecated Import it from `conclave/client`. */
export type NotReadOnlyError = client.NotReadOnlyError
/** @deprecated Import it from `conclave/client`. */
export const NoWatcherError: typeof client.NoWatcherError = client.NoWatcherError
/** @deprecated Import it from `conclave/client`. */
export type NoWatcherError = client.NoWatcherError
/** @deprecated Import it from `conclave/client`. */
export const OPEN_ACL: typeof client.OPEN_ACL = client.OPEN_ACL
/** @deprecated Import it from `conclave/client`. */
export type OperationMetrics = client.OperationMetrics
/** @deprecated Import it from `conclave/client`. */
export const OperationTimeoutError: typeof client.OperationTimeoutError = client.OperationTimeoutError
/** @deprecated Import it from `conclave/client`. */
export type OperationTimeoutError = client.OperationTimeoutError
/** @deprecated Import it from `conclave/client`. */
export const parseConnectString: typeof client.parseConnectString = client.parseConnectString
/** @deprecated Import it from `conclave/client`. */
export const Permission: typeof client.Permission = client.Permission
/** @deprecated Import it from `conclave/client`. */
export type PersistentWatch = client.PersistentWatch
/** @deprecated Import it from `conclave/client`. */
export type PersistentWatchEvent = client.PersistentWatchEvent
/** @deprecated Import it from `conclave/client`. */
export type PersistentWatchOptions = client.PersistentWatchOptions
/** @deprecated Import it from `conclave/client`. */
export const QuotaExceededError: typeof client.QuotaExceededError = client.QuotaExceededError
/** @deprecated Import it from `conclave/client`. */
export type QuotaExceededError = client.QuotaExceededError
/** @deprecated Import it from `conclave/client`. */
export const READ_ACL: typeof client.READ_ACL = client.READ_ACL
/** @deprecated Import it from `conclave/client`. */
export type ReadLevel = client.ReadLevel
/** @deprecated Import it from `conclave/client`. */
export type ReadOptions = client.ReadOptions
/** @deprecated Import it from `conclave/client`. */
export const ReconfigDisabledError: typeof client.ReconfigDisabledError = client.ReconfigDisabledError
/** @deprecated Import it from `conclave/client`. */
export type ReconfigDisabledError = client.ReconfigDisabledError
/** @deprecated Import it from `conclave/client`. */
export const ReconfigInProgressError: typeof client.ReconfigInProgressError = client.ReconfigInProgressError
/** @deprecated Import it from `conclave/client`. */
export type ReconfigInProgressError = client.ReconfigInProgressError
/** @deprecated Import it from `conclave/client`. */
export type Reconfiguration = client.Reconfiguration
/** @deprecated Import it from `conclave/client`. */
export type RequestDiagnostics = client.RequestDiagnostics
/** @deprecated Import it from `conclave/client`. */
export type RequestOptions = client.RequestOptions
/** @deprecated Import it from `conclave/client`. */
export type RequestStartDiagnostics = client.RequestStartDiagnostics
/** @deprecated Import it from `conclave/client`. */
export const RequestTimeoutError: typeof client.RequestTimeoutError = client.RequestTimeoutError
/** @deprecated Import it from `conclave/client`. */
export type RequestTimeoutError = client.RequestTimeoutError
/** @deprecated Import it from `conclave/client`. */
export const RequestTooLargeError: typeof client.RequestTooLargeError = client.RequestTooLargeError
/** @deprecated Import it from `conclave/client`. */
export type RequestTooLargeError = client.RequestTooLargeError
/** @deprecated Import it from `conclave/client`. */
export const RuntimeInconsistencyError: typeof client.RuntimeInconsistencyError =
  client.RuntimeInconsistencyError
/** @deprecated Import it from `conclave/client`. */
export type RuntimeInconsistencyError = client.RuntimeInconsistencyError
/** @deprecated Import it from `conclave/client`. */
export type SaslCredentials = client.SaslCredentials
/** @deprecated Import it from `conclave/client`. */
export const SaslRequiredError: typeof client.SaslRequiredError = client.SaslRequiredError
/** @deprecated Import it from `conclave/client`. */
export type SaslRequiredError = client.SaslRequiredError
/** @deprecated Import it from `conclave/client`. */
export type SessionCredentials = client.SessionCredentials
/** @deprecated Import it from `conclave/client`. */
export type SessionInfo = client.SessionInfo
/** @deprecated Import it from `conclave/client`. */
export const SessionMovedError: typeof client.SessionMovedError = client.SessionMovedError
/** @deprecated Import it from `conclave/client`. */
export type SessionMovedError = client.SessionMovedError
/** @deprecated Import it from `conclave/client`. */
export const SrvHostProvider: typeof client.SrvHostProvider = client.SrvHostProvider
/** @deprecated Import it from `conclave/client`. */
export type SrvHostProvider = client.SrvHostProvider
/** @deprecated Import it from `conclave/client`. */
export type Stall = client.Stall
/** @deprecated Import it from `conclave/client`. */
export type StateChange = client.StateChange
/** @deprecated Import it from `conclave/client`. */
export type StateDiagnostics = client.StateDiagnostics
/** @deprecated Import it from `conclave/client`. */
export const StaticHostProvider: typeof client.StaticHostProvider = client.StaticHostProvider
/** @deprecated Import it from `conclave/client`. */
export type StaticHostProvider = client.StaticHostProvider
/** @deprecated Import it from `conclave/client`. */
export const SystemError: typeof client.SystemError = client.SystemError
/** @deprecated Import it from `conclave/client`. */
export type SystemError = client.SystemError
/** @deprecated Import it from `conclave/client`. */
export const ThrottledError: typeof client.ThrottledError = client.ThrottledError
/** @deprecated Import it from `conclave/client`. */
export type ThrottledError = client.ThrottledError
/** @deprecated Import it from `conclave/client`. */
export type TransactionOp = client.TransactionOp
/** @deprecated Import it from `conclave/client`. */
export const UnimplementedError: typeof client.UnimplementedError = client.UnimplementedError
/** @deprecated Import it from `conclave/client`. */
export type UnimplementedError = client.UnimplementedError
/** @deprecated Import it from `conclave/client`. */
export const UnknownServerError: typeof client.UnknownServerError = client.UnknownServerError
/** @deprecated Import it from `conclave/client`. */
export type UnknownServerError = client.UnknownServerError
/** @deprecated Import it from `conclave/client`. */
export const UnreadableReplyError: typeof client.UnreadableReplyError = client.UnreadableReplyError
/** @deprecated Import it from `conclave/client`. */
export type UnreadableReplyError = client.UnreadableReplyError
/** @deprecated Import it from `conclave/client`. */
export type WalkedZnode = client.WalkedZnode
/** @deprecated Import it from `conclave/client`. */
export type WalkOptions = client.WalkOptions
/** @deprecated Import it from `conclave/client`. */
export type Watcher = client.Watcher
/** @deprecated Import it from `conclave/client`. */
export type WatchSelection = client.WatchSelection
/** @deprecated Import it from `conclave/client`. */
export type WriteOptions = client.WriteOptions
