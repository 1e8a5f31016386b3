// What the writer and the checks of this release's additions share.

/** Above the size at which a value leaves its znode. */
export const LARGE = 'v'.repeat(270_000)
/** Above the size at which a topic's batch gets a znode of its own. */
export const LONG_MESSAGE = 'm'.repeat(3_000)

export const OFFLINE_UP = 'up --name web -n 1 --start-offline -- node app.cjs'.split(' ')
