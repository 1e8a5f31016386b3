import type { Change, LogRecord, SessionSettings } from './change.ts'
import { Draft } from './draft.ts'
import { DONE, full, STORE_LIMITS, writeKey, type KeyWrite, type Outcome } from './key-writes.ts'
import type { StoreState } from './store-state.ts'
import { transact, type Operation, type TransactionOutcome } from './transaction.ts'

export type Command =
  | KeyWrite
  | { readonly type: 'transaction'; readonly operations: readonly Operation[] }
  | { readonly type: 'open'; readonly session: SessionSettings }
  /** With `renewals`, the session ends only if it was renewed exactly this often. */
  | { readonly type: 'end'; readonly id: string; readonly renewals?: number | undefined }

export type Verdict = Outcome | TransactionOutcome

/** The changes are valid only as the direct successors of the state's index. Without any, the state must be current. */
export interface Decision {
  readonly changes: readonly Change[]
  readonly verdict: Verdict
}

export function decide(
  state: StoreState,
  command: Command,
  nowMs: number,
  restoreAgeMs = Infinity,
): Decision {
  if (command.type === 'open') {
    if (state.sessions.size < STORE_LIMITS.maxSessions) return { changes: [command], verdict: DONE }
    return {
      changes: [],
      verdict: full(`there are ${STORE_LIMITS.maxSessions} sessions, which is the limit`),
    }
  }
  if (command.type === 'end') {
    const session = state.sessions.get(command.id)
    if (session === undefined) return { changes: [], verdict: DONE }
    const { id, behavior, lockDelayMs } = session
    return { changes: [{ type: 'end', id, behavior, lockDelayMs, keys: state.keysOf(id) }], verdict: DONE }
  }
  const draft = new Draft(state, restoreAgeMs)
  const verdict =
    command.type === 'transaction'
      ? transact(draft, command.operations, nowMs)
      : writeKey(draft, command, nowMs)
  return { changes: verdict.type === 'rolledBack' ? [] : draft.changes, verdict }
}

/** The records that append the changes to the state's log. */
export function recordsOf(state: StoreState, changes: readonly Change[]): LogRecord[] {
  const span = changes.length > 1 ? ([state.index + 1, state.index + changes.length] as const) : undefined
  return changes.map((change, n) => ({ change, drops: n === 0 ? state.garbage(changes.length) : [], span }))
}
