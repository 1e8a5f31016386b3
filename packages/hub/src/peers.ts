// Commands read the settings and the folder of three hubs with these names, without loading a hub.

export { PeerFolder } from './peers/peer-folder.ts'
export { parsePeers, SECRET_VARIABLE } from './peers/peer-list.ts'
