import type { AuditEntry } from '@conclave/core'
import { clip } from '../../../base/tasks/attempt-log.ts'
import type { Row } from '../../ledger/structures/columns.ts'
import type { ActionInfo } from '../../model/history.ts'
import type { QueueChanges } from '../../model/queue-settings.ts'
import type { LogState } from '../../state/queue-state.ts'

const MAX_TEXT_BYTES = 300

/** Adds what a person has done to the history of a task. Call this before the record that has the effect. */
export function noteAction(
  state: LogState,
  row: Row,
  { action, by, detail }: Pick<ActionInfo, 'action' | 'by' | 'detail'>,
): void {
  const texts = { by: by && clip(by, MAX_TEXT_BYTES), detail: detail && clip(detail, MAX_TEXT_BYTES) }
  const atMs = Math.floor(state.ports.now())
  state.log.write(['note', state.tasks.ids[row]!, { type: 'action', action, atMs, ...texts }])
}

/** Logs the command of a person when it is durable. Call this once for each command, after its records. */
export function audit(state: LogState, entry: AuditEntry): void {
  state.effects.whenDurable({ type: 'audit', entry })
}

export function auditSettings(
  state: LogState,
  { queue, changes, by }: { readonly queue: string; readonly changes: QueueChanges; readonly by: string },
): void {
  const who = { by, subject: queue }
  const names = Object.entries(changes).flatMap(([name, value]) => (value === undefined ? [] : name))
  if (names.join() !== 'isPaused') audit(state, { ...who, action: 'queue.configure', changes })
  else audit(state, { ...who, action: changes.isPaused === true ? 'queue.pause' : 'queue.resume' })
}
