import { deferred, nodeClock } from '@conclave/core'
import { publicPortOf, sharePort } from '../plan/file-changes.ts'
import type { PlannedApp } from '../plan/planned-app.ts'
import type { AppRun } from './app-run.ts'

/** How long a rejected replica may take to exit, besides its drain timeout. A failed rollback would keep it forever. */
const EXIT_TIMEOUT_MS = 10_000

/**
 * A failed restart is reported before its rollback, so a rejected replica may still listen on the port of `next`. Call this before
 * the trial. The result waits until the trial's replicas have exited. It is absent if there is nothing to wait for.
 */
export function watchTrial(
  { app, local: { agent } }: AppRun,
  next: PlannedApp,
): (() => Promise<void>) | undefined {
  if (publicPortOf(next) === undefined || sharePort(app, next) || app.settings.rollback === false)
    return undefined
  const pidsOf = (): number[] =>
    agent.nodes().flatMap(({ pid, state }) => (state === 'down' ? [] : (pid ?? [])))
  const old = pidsOf()
  return async () => {
    const rejected = new Set(pidsOf().filter(pid => !old.includes(pid)))
    if (rejected.size === 0) return
    const exited = deferred<void>()
    const drainMs = Math.max(app.settings.drainTimeout ?? 0, next.settings.drainTimeout ?? 0)
    const timer = nodeClock.setTimer(drainMs + EXIT_TIMEOUT_MS, () => exited.resolve(), { unref: true })
    const off = agent.on('exited', ({ pid }) => {
      rejected.delete(pid!)
      if (rejected.size === 0) exited.resolve()
    })
    await exited.promise
    timer.cancel()
    off()
  }
}
