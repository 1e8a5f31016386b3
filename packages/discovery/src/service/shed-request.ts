import type { SheddableCall } from '@conclave/client'
import { ServiceUnavailableError } from '../errors.ts'

/** How a service's calls are shed. They stop only between attempts, and `ServiceRequest.withOutcome` accounts for earlier attempts. */
export const SHED_REQUEST: Pick<SheddableCall, 'abortOutcome' | 'errorOf'> = {
  abortOutcome: 'not-applied',
  errorOf: (message, outcome) => new ServiceUnavailableError(message, { outcome }),
}
