// Decides which apps get their ports back after a failed apply.

import type { Edit, Verdict } from './apply-events.ts'
import { sharePort } from './file-changes.ts'
import type { PlannedApp } from './planned-app.ts'

/** What an apply has changed so far. */
export interface Progress {
  readonly edit: Edit
  /** The apps that have ended early, as they ran. */
  readonly displaced: PlannedApp[]
  /** Whether each new agent has passed. */
  readonly launched: Map<string, boolean>
  /** The apps that no rollback may touch. */
  readonly final: Set<string>
}

export interface Exchange {
  readonly end: readonly PlannedApp[]
  readonly launch: readonly PlannedApp[]
}

/** `apps` have an agent. A failed new app keeps trying, unless it could take the port of another app. */
export function planRollback(progress: Progress, apps: readonly PlannedApp[]): Exchange {
  const { final, launched, edit } = progress
  const launch = returningOf(progress, apps)
  const isSettled = ({ name }: PlannedApp): boolean =>
    final.has(name) || (!launched.has(name) && edit.working.includes(name))
  const isFailedRival = (app: PlannedApp): boolean =>
    launched.get(app.name) === false && apps.some(other => other !== app && sharePort(other, app))
  return { launch, end: apps.filter(app => !isSettled(app) && (collides(app, launch) || isFailedRival(app))) }
}

/** If an old app cannot start, its successor starts again, provided that it has passed. A deployment may overwrite the old files. */
export function planSuccession(
  { launched }: Progress,
  rollback: Exchange,
  restored: readonly Verdict[],
): Exchange {
  const serving = restored.filter(({ state }) => state === 'ready' || state === 'fallback')
  const alive = rollback.launch.filter(old => serving.some(({ name }) => name === old.name))
  const dead = rollback.launch.filter(old => !alive.includes(old))
  const launch = rollback.end.filter(
    app => launched.get(app.name) === true && collides(app, dead) && !collides(app, alive),
  )
  return { launch, end: dead.filter(old => collides(old, launch)) }
}

/** Returns the displaced apps that can have their name and their port back. */
function returningOf(
  { displaced, final, launched, edit }: Progress,
  apps: readonly PlannedApp[],
): readonly PlannedApp[] {
  const hasWorked = ({ name }: PlannedApp): boolean => edit.working.includes(name)
  // An app that was only waiting for a port must not compete with the app that served that port.
  const servers = [...displaced, ...apps.filter(({ name }) => !launched.has(name))].filter(hasWorked)
  let back = displaced.filter(old => hasWorked(old) || !servers.some(app => sharePort(app, old)))
  let staying = apps.filter(({ name }) => final.has(name))
  // If an old version cannot return, its new version stays, and may block a further app.
  while (staying.length > 0) {
    const blockers = staying
    const blocked = back.filter(old => collides(old, blockers))
    back = back.filter(old => !blocked.includes(old))
    staying = apps.filter(({ name }) => blocked.some(old => old.name === name))
  }
  return back
}

function collides(app: PlannedApp, others: readonly PlannedApp[]): boolean {
  return others.some(other => other.name === app.name || sharePort(other, app))
}
