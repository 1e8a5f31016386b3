// What the writer and the checks of this release's additions share.

/** node-cron's key of a tick: the task's name and its scheduled time. */
export const CLAIMED_TICK = 'daily report:2020-01-01T03:00:00.000Z'

/** The command of the release's guides, which a unit keeps across an upgrade. */
export const OFFLINE_UP = 'up --defaults 0.10 --name web -n 1 -- node app.cjs'.split(' ')
