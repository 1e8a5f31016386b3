import type { Ending } from './outcome.ts'
import type { TaskError } from './task-error.ts'

/** The entries of its journal that have made an attempt fail, by name. Only the attempt can see that. */
export interface FailureCauses {
  /** The next attempt repeats these. */
  readonly unhandled: readonly string[]
  /** `retry()` repeats these too. */
  readonly others: readonly string[]
}

/** The causes travel in the error, so that a worker keeps both until they are durable. */
export function withCauses(ending: Ending, causes: FailureCauses): Ending {
  return { end: ending.end, json: JSON.stringify({ ...(JSON.parse(ending.json) as TaskError), causes }) }
}

/** Returns the `TaskError` as JSON, and what `withCauses` has added to it. */
export function splitCauses(json: string): { readonly error: string; readonly causes?: FailureCauses } {
  if (!json.includes('"causes":')) return { error: json }
  const { causes, ...error } = JSON.parse(json) as TaskError & { readonly causes?: FailureCauses }
  return causes === undefined ? { error: json } : { error: JSON.stringify(error), causes }
}
