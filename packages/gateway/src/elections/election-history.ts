import type { ElectionState } from '@conclave/recipes'
import type { Election } from '../contract/elections.ts'

/** The span of the dashboard's timeline. */
const HISTORY_MS = 600_000
const MAX_TERMS = 20

export interface Observation {
  readonly state: ElectionState
  /** When the watch reported a change. The next leader often takes office before the read returns. */
  readonly changedAtMs: number
  readonly readAtMs: number
}

/** Adds an observation to what is known about an election. */
export function withObservation(
  known: Election | undefined,
  { state, changedAtMs, readAtMs }: Observation,
): Election {
  const { terms = [], leaderChanges = 0 } = known ?? {}
  if (state.leader?.path === known?.leader?.path) return { ...state, terms, leaderChanges }
  const ended = terms.map(term => ({ ...term, toMs: term.toMs ?? changedAtMs }))
  if (state.leader === null) return { ...state, terms: ended, leaderChanges }
  const previous = ended.at(-1)
  const term = {
    id: state.leader.id,
    fromMs: previous === undefined ? Math.min(readAtMs, state.sinceMs ?? readAtMs) : readAtMs,
    toMs: null,
    tookOverInMs: previous === undefined ? null : Math.max(0, readAtMs - previous.toMs),
  }
  return {
    ...state,
    terms: [...ended, term].slice(-MAX_TERMS),
    leaderChanges: leaderChanges + (previous === undefined ? 0 : 1),
  }
}

export function withRecentTerms(election: Election, nowMs: number): Election {
  return { ...election, terms: election.terms.filter(({ toMs }) => nowMs - (toMs ?? nowMs) < HISTORY_MS) }
}
