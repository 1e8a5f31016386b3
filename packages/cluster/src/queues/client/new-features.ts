import { FIRST_RELEASE_WITH } from '../../base/members/releases.ts'
import { hasDeadline, type TaskKind, type TaskPlacing } from '../../base/tasks/step-request.ts'
import type { Command } from '../model/messages.ts'

/** An add or a command. */
export type Act = { readonly kind: TaskKind; readonly placing: TaskPlacing | undefined } | Command

interface Entry {
  readonly what: Act
}

/** Something that older leaders would ignore. */
export interface NewFeature {
  /** The format version of the queues that it needs. */
  readonly format: number
  readonly release: string
  /** The name in messages. It is a plural, and begins the sentence. */
  readonly name: string
}

export const OWN_IDS: NewFeature = { format: 2, release: FIRST_RELEASE_WITH.queueFormat2, name: 'own ids' }
export const DEADLINES: NewFeature = {
  format: 3,
  release: FIRST_RELEASE_WITH.queueFormat3,
  name: 'expiresInMs and expiresAt',
}
const FAILURE_TASKS: NewFeature = {
  format: 3,
  release: FIRST_RELEASE_WITH.queueFormat3,
  name: 'failure tasks',
}

/** Returns the newest feature that the entry uses. */
export function featureOf({ what }: Entry): NewFeature | undefined {
  if ('kind' in what && hasDeadline(what.placing)) return DEADLINES
  if ('kind' in what) return what.placing?.ownId === undefined ? undefined : OWN_IDS
  if (what.type === 'configure') return what.changes.failureTask ? FAILURE_TASKS : undefined
  return typeof what.id === 'string' ? OWN_IDS : undefined
}

/** Returns the format version that these entries need, and at least `least`. */
export function formatOf(entries: readonly Entry[], least: number): number {
  return entries.reduce((format, entry) => Math.max(format, featureOf(entry)?.format ?? 1), least)
}
