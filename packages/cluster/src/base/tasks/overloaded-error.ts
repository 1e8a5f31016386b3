import { ConclaveError, type Outcome } from '@conclave/core'

/** The called nodes, or the caller itself, have reached their limit of calls or adds in flight. */
export class OverloadedError extends ConclaveError {
  override readonly name = 'OverloadedError'
  constructor(who: string, outcome: Outcome = 'not-applied') {
    super(`${who} too many open calls: call later, or submit a job`, {
      code: 'OVERLOADED',
      outcome,
      retryable: true,
    })
  }
}
