import type { ZooKeeper } from '@conclave/client'
import { UsageError } from '@conclave/core'
import { TickClaims } from '@conclave/recipes'
import { clientOf } from './once-per-cluster.ts'

/** node-cron joins the task's name and the scheduled time. */
const KEY = /^(.+):(\d{4}-\d\d-\d\dT[\d:.]+Z)$/s

/** What node-cron takes as its `RunCoordinator`. */
export interface CronCoordinator {
  shouldRun(key: string): Promise<boolean>
  onComplete(key: string): void
}

/**
 * Makes each tick of node-cron's `distributed` tasks run on one replica, by the rules of `oncePerCluster`. Pass the result to
 * `setRunCoordinator`, or as the option `runCoordinator`. Throws `UsageError`.
 */
export function cronCoordinator(connection: ZooKeeper | { readonly zk: ZooKeeper }): CronCoordinator {
  const zk = clientOf('cronCoordinator', connection)
  const jobs = new Map<string, TickClaims>()
  const running = new Map<string, () => void>()
  return {
    async shouldRun(key: string): Promise<boolean> {
      const [, name, time] = KEY.exec(key) ?? []
      if (name === undefined)
        throw new UsageError(`'${key}' is not a key of node-cron, which has the form NAME:TIME`)
      // A task's name may be any text.
      if (!jobs.has(name)) jobs.set(name, new TickClaims(zk, encodeURIComponent(name)))
      const finish = await jobs.get(name)!.claim(Date.parse(time!))
      if (finish !== undefined) running.set(key, finish)
      return finish !== undefined
    },
    onComplete(key: string): void {
      running.get(key)?.()
      running.delete(key)
    },
  }
}
