// Commands read the settings and the folder of three hubs with these names, without loading a hub.

export { PeerFolder } from './peers/peer-folder.ts'
export { findSelf, parsePeers, SECRET_VARIABLE, type Peer } from './peers/peer-list.ts'
