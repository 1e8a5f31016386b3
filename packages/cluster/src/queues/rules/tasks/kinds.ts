import { DEFAULT_ATTEMPTS, hasOneAttempt } from '../../../base/tasks/retry-rules.ts'
import type { RunOptions, TaskKind } from '../../../base/tasks/step-request.ts'
import type { Catalogue, KindEntry } from '../../ledger/catalogue/catalogue.ts'
import { kindIdOf } from '../../model/kind-id.ts'
import { MAX_KINDS, MAX_QUEUES, MAX_VARIANTS, TOO_MANY_QUEUES, TOO_MANY_KINDS } from '../../model/limits.ts'
import type { AdmissionState, LedgerState } from '../../state/queue-state.ts'

/** Beyond these numbers, the leader forgets the kinds without tasks, and their totals. */
const MANY_KINDS = MAX_KINDS / 2
const MANY_QUEUES = MAX_QUEUES / 2

/**
 * Returns the kind under which the ledger keeps such a task. Each kind slows down every dispatch and fold. So
 * tasks with many different options, such as timestamps as priorities, share one mixed kind.
 */
function storedKindOf(state: AdmissionState, given: TaskKind): TaskKind {
  const { catalogue } = state.ledger
  const { queue, task, needs, attempts, priority, timeoutMs, backoff } = given
  const isPlain = attempts === DEFAULT_ATTEMPTS && (priority ?? timeoutMs ?? backoff) === undefined
  if (isPlain || catalogue.variantsOf(given) < (catalogue.kinds.size < MANY_KINDS ? MAX_VARIANTS : 1))
    return given
  return { queue, task, needs, attempts: hasOneAttempt(given) ? 1 : DEFAULT_ATTEMPTS, isMixed: true }
}

/** Returns the entry for tasks with these options, if it exists. */
function findKind(state: AdmissionState, given: TaskKind): KindEntry | undefined {
  const { catalogue } = state.ledger
  return catalogue.findKind(kindIdOf(given)) ?? catalogue.findKind(kindIdOf(storedKindOf(state, given)))
}

/** Returns the options that a task must keep itself, because its kind lacks them. */
export function ownOptionsOf(entry: KindEntry, given: RunOptions): RunOptions | undefined {
  const { attempts, priority, timeoutMs, backoff } = given
  // All releases must agree on the id of a kind, so the jitter is no part of it.
  const hasOtherJitter = backoff?.jitter !== entry.kind.backoff?.jitter
  return entry.kind.isMixed || hasOtherJitter ? { attempts, priority, timeoutMs, backoff } : undefined
}

/** Finds or creates the kind for these options. Returns the reason if the cluster has too many kinds. */
export function internKind(state: AdmissionState, given: TaskKind, isForced = false): KindEntry | string {
  const known = findKind(state, given)
  if (known !== undefined) return known
  const { catalogue } = state.ledger
  const kind = storedKindOf(state, given)
  if (!isForced && catalogue.kinds.size >= MAX_KINDS) return TOO_MANY_KINDS
  const problem = isForced ? undefined : queueProblem(state, kind.queue)
  if (problem !== undefined) return problem
  const number = catalogue.nextKind
  state.log.write(['kind', number, kind])
  const entry = catalogue.kinds.get(number)!
  state.kinds.open(entry)
  return entry
}

/** Returns why the cluster cannot have this queue. */
export function queueProblem({ ledger: { catalogue } }: LedgerState, name: string): string | undefined {
  if (catalogue.queues.has(name) || catalogue.queues.size < MAX_QUEUES) return undefined
  return TOO_MANY_QUEUES
}

/** See `Usage.hasUnusedQueues`. */
export function couldForgetQueues({ ledger: { catalogue } }: LedgerState): boolean {
  if (catalogue.queues.size < MANY_QUEUES) return false
  const used = new Set(Array.from(catalogue.kinds.values(), ({ queue, tasks }) => tasks > 0 && queue))
  return [...catalogue.queues.values()].some(
    queue => !used.has(queue) && Object.keys(queue.stored).length === 0,
  )
}

/** Call this between groups of records. */
export function makeRoomForKinds(state: AdmissionState, given: readonly TaskKind[]): void {
  if (isCrowded(state.ledger.catalogue) && given.some(kind => findKind(state, kind) === undefined))
    forgetUnusedKinds(state)
}

function isCrowded({ kinds, queues }: Catalogue): boolean {
  return kinds.size >= MANY_KINDS || queues.size >= MANY_QUEUES
}

/** Call this between groups of records. */
export function forgetUnusedKinds(state: AdmissionState): void {
  const { catalogue } = state.ledger
  if (!isCrowded(catalogue)) return
  const unused = [...catalogue.kinds.values()].filter(({ tasks }) => tasks === 0)
  if (unused.length === 0) return
  state.log.write(['forgetUnused'])
  for (const kind of unused) state.kinds.close(kind)
}
