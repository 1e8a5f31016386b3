// Earlier releases listed these names in `conclave` itself.

import * as server from '@conclave/server'

/** @deprecated Import it from `conclave/server`. */
export const EmbeddedServer: typeof server.EmbeddedServer = server.EmbeddedServer
/** @deprecated Import it from `conclave/server`. */
export type EmbeddedServer = server.EmbeddedServer
/** @deprecated Import it from `conclave/server`. */
export const findZooKeeper: typeof server.findZooKeeper = server.findZooKeeper
/** @deprecated Import it from `conclave/server`. */
export type ZooKeeperInstallation = server.ZooKeeperInstallation
