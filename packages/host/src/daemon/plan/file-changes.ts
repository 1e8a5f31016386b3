// Compares the apps that run with those of the edited file.

import { isDeepStrictEqual } from 'node:util'
import type { PlannedApp } from './planned-app.ts'

export interface FileChanges {
  readonly added: readonly PlannedApp[]
  /** These apps keep their agent, and get a rolling restart. */
  readonly kept: readonly PlannedApp[]
  /** These apps need a new agent, so their replicas stop first. */
  readonly replaced: readonly PlannedApp[]
  /** These apps run, but have left the file. */
  readonly removed: readonly PlannedApp[]
}

/** An agent takes these settings only at its start. */
const FIXED = [
  'listen',
  'trustProxy',
  'maxPending',
  'maxConnections',
  'idleTimeout',
  'connectedPath',
  'port',
  'rollback',
] as const
const CONNECT = 'CONCLAVE_CONNECT'
/** No restart applies these. `startOffline` is not worth the downtime of a new agent. */
const NEED_DOWN: readonly string[] = [CONNECT, 'startOffline']

const NAMES_IN_FILE: Readonly<Record<string, string>> = {
  nodes: 'instances',
  listen: 'PORT or conclave.listen',
  watch: 'watch',
  ignoreWatch: 'ignore_watch',
  logs: 'logging',
  maxMemory: 'max_memory_restart',
  drainTimeout: 'kill_timeout',
  startTimeout: 'listen_timeout or conclave.startTimeout',
  [CONNECT]: CONNECT,
}

export function changesOf(
  running: readonly PlannedApp[],
  next: readonly PlannedApp[],
  stopped: readonly string[] = [],
): FileChanges {
  // A stopped app neither holds nor takes its own port.
  const listens = ({ name, settings }: PlannedApp): boolean =>
    settings.listen !== undefined || !stopped.includes(name)
  const runningAs = ({ name }: PlannedApp): PlannedApp | undefined => running.find(app => app.name === name)
  const known = next.filter(runningAs)
  const kept: PlannedApp[] = []
  // Restarts follow the file's order, so an app can leave its port only to an app that restarts later.
  for (const app of known.toReversed()) {
    const old = runningAs(app)!
    const isInTheWay =
      listens(old) &&
      !sharePort(old, app) &&
      next.some(other => listens(other) && sharePort(old, other) && !kept.includes(other))
    if (!isInTheWay && !needsNewAgent(old, app)) kept.unshift(app)
  }
  return {
    added: next.filter(app => !runningAs(app)),
    kept,
    replaced: known.filter(app => !kept.includes(app)),
    removed: running.filter(({ name }) => !next.some(app => app.name === name)),
  }
}

/** An unchanged stable port must stay open, so its app keeps the agent, whatever else has changed. */
export function needsNewAgent(running: PlannedApp, next: PlannedApp): boolean {
  const changed = changedSettings(running, next)
  return changed.includes('listen') || (running.settings.listen === undefined && changed.some(isFixed))
}

/** Returns the app as its running agent can follow it. */
export function withFixedSettings(running: PlannedApp, next: PlannedApp): PlannedApp {
  const fixed = Object.fromEntries(
    [...FIXED, 'startOffline' as const].map(name => [name, running.settings[name]]),
  )
  return { ...next, settings: { ...next.settings, ...fixed } }
}

/** Returns one warning for each edit that a restart leaves out. `command` applies the file on this host. */
export function describeSkippedEdits(
  running: PlannedApp,
  next: PlannedApp,
  { command, isApplying }: { readonly command: string; readonly isApplying: boolean },
): readonly string[] {
  const isReplaced = needsNewAgent(running, next)
  return changedSettings(running, next)
    .filter(name => !isApplying || isFixed(name) || NEED_DOWN.includes(name))
    .map(name => {
      const needsDown = NEED_DOWN.includes(name) || (isFixed(name) && !isReplaced)
      const advice = needsDown
        ? "a new agent: run 'conclave down', and 'conclave up' again"
        : `'${command}' on that host`
      return `the changed ${NAMES_IN_FILE[name] ?? `conclave.${name}`} of ${running.name} needs ${advice}`
    })
}

/** The port that clients know, if the file names it. */
export function publicPortOf({ settings, recipe }: PlannedApp): number | undefined {
  const own = recipe.conventions.port === 'own' ? Number(recipe.variables['PORT']) : undefined
  return settings.listen?.port ?? (own || undefined)
}

export function sharePort(a: PlannedApp, b: PlannedApp): boolean {
  return publicPortOf(a) !== undefined && publicPortOf(a) === publicPortOf(b)
}

function isFixed(name: string): boolean {
  return FIXED.some(each => each === name)
}

function changedSettings(a: PlannedApp, b: PlannedApp): readonly string[] {
  const valuesOf = ({ settings, recipe }: PlannedApp): Record<string, unknown> => ({
    ...settings,
    connectedPath: settings.connectedPath || undefined,
    [CONNECT]: recipe.variables[CONNECT],
  })
  const [before, after] = [valuesOf(a), valuesOf(b)]
  return Object.keys({ ...before, ...after }).filter(name => !isDeepStrictEqual(before[name], after[name]))
}
