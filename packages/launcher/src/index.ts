// Every command and every program of a user loads this entry point. So what needs `@conclave/server` or a library at once belongs
// in `apache.ts`.

export { defaultDataFolder } from './default-data-folder.ts'
export { defaultStoreOf } from './default-store.ts'
export { EmbeddedEngine } from './embedded-engine.ts'
export { EmbeddedServerError } from './embedded-server-error.ts'
export { readServerAddress } from './embedded/address.ts'
export { askServer, type Asked } from './embedded/ask.ts'
export { awaitClaim } from './embedded/claim.ts'
export { describeServer, findOwnServer, findServer, type FoundServer } from './embedded/find.ts'
export {
  checkServerFolder,
  closeServerFolder,
  makeServerFolder,
  PEER_FOLDER,
  serverFile,
  unusableFolder,
} from './embedded/folder.ts'
export { lockData } from './embedded/lock.ts'
export { checkOwnership } from './embedded/ownership.ts'
export { savedSettings, saveSettings, type StartSettings } from './embedded/settings.ts'
export { checkNoServer, checkSettings, startServer } from './embedded/start.ts'
export { serverStatus, type ServerStatus } from './embedded/status.ts'
export { checkStoppable, stopServer } from './embedded/stop.ts'
export { adopt, OLD_DATA, type CreateEnsemble } from './ensemble/adopt.ts'
export { RELEASE_ARCHIVE, ZOOKEEPER_VERSION } from './ensemble/apache/pinned.ts'
export { dataFilesIn, hasWrites, removeEmptyFiles } from './ensemble/data-files.ts'
export { reportsFailedWrite } from './ensemble/failed-writes.ts'
export { folderOfServer, readServers, whileClaimed } from './ensemble/folder.ts'
export { planHeap, type HeapPlan } from './ensemble/heap.ts'
export { DEFAULT_SIZE, LocalEnsemble } from './ensemble/local-ensemble.ts'
export { hasLeader, majorityOf, type ServerState } from './ensemble/local-servers.ts'
export { productionServers, SECURE_CLIENT_PORT } from './ensemble/production-servers.ts'
export { findProcess, killProcess, launch, startProcess } from './ensemble/server-process.ts'
export { prepareVoters } from './ensemble/voters.ts'
export { connectStringOf, hubZooCfg, type EnsembleServer } from './ensemble/zoo-cfg.ts'
export { newAuth } from './password.ts'
export { openZooKeeperPort, type PortTrust, type ZooKeeperPort } from './zookeeper-port/zookeeper-port.ts'
