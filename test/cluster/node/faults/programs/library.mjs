// What the programs use of a built clone. The query of this module's URL names the clone's folder `packages`.

const packages = new URL(import.meta.url).searchParams.get('packages')
const load = name => import(`${packages}/${name}/dist/bundle.js`)

export const { connectCluster, consoleLogger, cron, joinCluster, ZooKeeper } = await load('conclave')
export const { isTransient } = await load('client')
export const { checkBackup } = await load('cluster')
export const { deferred, nodeClock, sleep } = await load('core')
export const { LeaderElection, Lock, ReadWriteLock, Schedule, Semaphore } = await load('recipes')
