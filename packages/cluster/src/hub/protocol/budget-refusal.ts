import type { Outcome } from '@conclave/core'
import { OverloadedError } from '../../base/tasks/overloaded-error.ts'

/** The hub has no memory for a request, and has not read it. So any request is safe to repeat after this error. */
export function budgetRefusal(outcome?: Outcome): OverloadedError {
  return Object.assign(new OverloadedError('for its memory, the hub has', outcome), { isOverBudget: true })
}

export function isBudgetRefusal(error: unknown): error is OverloadedError {
  return error instanceof OverloadedError && 'isOverBudget' in error
}
