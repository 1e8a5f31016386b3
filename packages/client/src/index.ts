export {
  Permission,
  OPEN_ACL,
  READ_ACL,
  CREATOR_ALL_ACL,
  type Acl,
  type ClientInfo,
  type CreateMode,
  type Stat,
} from '@conclave/protocol'
export * from './client.ts'
export * from './session/ask-server.ts'
export * from './session/close-session.ts'
export * from './session/connect-setting.ts'
export * from './session/connect-string.ts'
export * from './session/connection-state.ts'
export { protectedName } from './helpers/create-protected.ts'
export { isPresent } from './helpers/is-present.ts'
export { listShared, oncePerList } from './helpers/shared-listing.ts'
export type { Data } from './data.ts'
export * from './errors.ts'
export {
  SrvHostProvider,
  StaticHostProvider,
  type ConnectTarget,
  type HostProvider,
  type LookupPlatform,
} from './session/host-provider.ts'
export {
  type ClientMetrics,
  type OperationMetrics,
  type RequestDiagnostics,
  type RequestStartDiagnostics,
  type StateDiagnostics,
} from './metrics.ts'
export { MultiError, type MultiResult, type TransactionOp } from './requests/multi.ts'
export type { MultiReadOp, MultiReadResult } from './requests/multi-read.ts'
export {
  ANY_VERSION,
  type CreateOptions,
  type ReadLevel,
  type ReadOptions,
  type Reconfiguration,
  type RequestOptions,
  type WatchSelection,
  type WriteOptions,
} from './operations.ts'
export type { AuthInfo, ConnectOptions } from './options.ts'
export type {
  PersistentWatch,
  PersistentWatchEvent,
  PersistentWatchOptions,
} from './watches/persistent-watch.ts'
export type { ClientEvents, Stall } from './session/session.ts'
export type { OpenedSession } from './session/report-sessions.ts'
export { answerChallenge, type SaslCredentials } from './session/sasl-digest-md5.ts'
export * from './server-errors.ts'
export { sheddable, type SheddableCall } from './shedding/load-shedder.ts'
export { outsideRequests } from './shedding/request-context.ts'
export { exitOnSignal } from './shutdown/exit-on-signal.ts'
export { LEASE_MARGIN_PART } from './proof/session-deadline.ts'
export { checkDuration, shutdownOf } from './shutdown/shutdown.ts'
export * from './transfer/export-tree.ts'
export * from './transfer/import-tree.ts'
export { isInterimAcl } from './transfer/interim-acls.ts'
export { counterOf } from './transfer/sequence-counters.ts'
export type { WalkedZnode, WalkOptions } from './helpers/walk.ts'
export type { WatchedEvent, Watcher } from './watches/watched-event.ts'
export * from './hub/handshake.ts'
export * from './hub/hub-dialer.ts'
export * from './hub/hub-url.ts'
export { Tunnel } from './hub/tunnel.ts'
export type { TunnelStream } from './hub/tunnel-stream.ts'
export { verifyWatched } from './watches/watch-verifier.ts'
