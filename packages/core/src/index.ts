export * from './abort.ts'
export * from './adapt-logger.ts'
export * from './assert.ts'
export * from './async-queue.ts'
export * from './backoff.ts'
export * from './cancellation.ts'
export * from './check-options.ts'
export { checkRetired, isRetired, withoutRetired, type RetiredOptions } from './retired-options.ts'
export * from './clock.ts'
export * from './deferred.ts'
export { definedOf, type Defined } from './defined-of.ts'
export * from './disk.ts'
export * from './errors.ts'
export * from './format-version.ts'
export * from './json.ts'
export * from './json-changes.ts'
export * from './key-ring.ts'
export * from './lifecycle.ts'
export * from './limit-logger.ts'
export * from './logger.ts'
export * from './machine.ts'
export * from './machine-runner.ts'
export * from './network.ts'
export * from './platform.ts'
export * from './release.ts'
export { AccessControl } from './platform/access/access-control.ts'
export * from './platform/access/access-policy.ts'
export { OwnerCheck } from './platform/access/owner-check.ts'
export type { ServerCertificate, TlsFiles } from './platform/access/server-certificate.ts'
export { socketTableOf, unmapped } from './platform/access/socket-tables.ts'
export {
  hashOfToken,
  parseTokenFile,
  readTokenFile,
  TOKEN_SCOPES,
  weaknessOf,
  type Grant,
  type TokenEntry,
  type TokenScope,
} from './platform/access/token-file.ts'
export * from './platform/agent/agent-link.ts'
export type * from './platform/agent/agent-messages.ts'
export * from './platform/agent/process-family.ts'
export * from './platform/agent/process-groups.ts'
export { membersOfGroup } from './platform/agent/process-list.ts'
export { cpuMsOf } from './platform/agent/process-usage.ts'
export * from './platform/agent/sealed-lines.ts'
export * from './platform/agent/working-folder.ts'
export { mapPacked } from './map-packed.ts'
export { BufferPool } from './buffer-pool.ts'
export {
  actingAs,
  actingDuring,
  AUDIT_MESSAGE,
  currentActor,
  logAudit,
  type AuditEntry,
} from './platform/audit.ts'
export * from './platform/blocking-file.ts'
export * from './platform/console-logger.ts'
export * from './platform/warn-aloud.ts'
export { FolderLock } from './platform/folder-lock/folder-lock.ts'
export {
  explainOwner,
  findFolderOwner,
  placeOfOwner,
  type FolderOwner,
} from './platform/folder-lock/owners.ts'
export { isSameFolder, sharesPids, siteOf, type Site } from './platform/folder-lock/site.ts'
export { oldGenerationBytes, oldSpaceFlagMb, youngGenerationBytes } from './platform/heap-size.ts'
export * from './platform/memory-gauge.ts'
export { availableMemory } from './platform/memory-limit.ts'
export * from './platform/node-clock.ts'
export * from './platform/node-disk.ts'
export { startListening as listenWith } from './platform/node-listener.ts'
export { nodeNames } from './platform/node-names.ts'
export * from './platform/node-network.ts'
export * from './platform/node-platform.ts'
export * from './platform/node-random.ts'
export * from './platform/expand-home.ts'
export * from './platform/pid-scope.ts'
export { answerProbe, serveProbes, type Probes } from './platform/probes.ts'
export * from './platform/process-identity.ts'
export * from './platform/shipped-file.ts'
export * from './platform/stop-signal.ts'
export * from './platform/freeze-watcher.ts'
export { preferredGroups } from './platform/tls-groups.ts'
export * from './platform/tls-network.ts'
export { userDataFolder } from './platform/user-data-folder.ts'
export * from './platform/warn-once.ts'
export * from './random.ts'
export * from './similar-name.ts'
export * from './text/base64.ts'
export * from './text/escape.ts'
export * from './text/limits.ts'
export * from './text/parse-time.ts'
export * from './text/quantities.ts'
export * from './text/read-json.ts'
export * from './text/read-text.ts'
export * from './text/replica-name.ts'
export * from './turns.ts'
export * from './typed-emitter.ts'
export * from './weak-follower.ts'
export * from './young-map.ts'
