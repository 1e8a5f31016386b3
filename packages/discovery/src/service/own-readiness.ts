import { agentVerdict, onAgentVerdict, type AgentVerdict } from '@conclave/core'
import {
  DEFAULT_INTERVAL_MS,
  onCheckWith,
  type Health,
  type HealthOptions,
} from '../health/health-monitor.ts'
import type { Registration } from '../registration.ts'
import type { Readiness } from './handover-machine.ts'

/** Stands in for the check interval if an agent without a check finds the replica unready, as after refused connections. */
const UNCHECKED_INTERVAL_MS = 1_000

/** Combines the health check of a registration with the verdict of the agent. */
export class OwnReadiness {
  readonly #registration: Pick<Registration, 'health'>
  readonly #options: HealthOptions | undefined

  constructor(registration: Pick<Registration, 'health'>, options: HealthOptions | undefined) {
    this.#registration = registration
    this.#options = options
  }

  get current(): Readiness {
    return readinessOf(
      this.#registration.health,
      this.#options?.intervalMs ?? DEFAULT_INTERVAL_MS,
      agentVerdict(),
    )
  }

  /** Calls the listener whenever `current` may have changed. Returns a function that removes the listener. */
  onChange(listener: () => void): () => void {
    const offVerdict = onAgentVerdict(listener)
    const offCheck = this.#options && onCheckWith(this.#options, listener)
    return () => {
      offVerdict()
      offCheck?.()
    }
  }
}

/** One failed check makes a replica unready, although the registry lists it until `failuresToRemove`. */
export function readinessOf(
  health: Health,
  intervalMs: number,
  verdict: AgentVerdict | undefined,
): Readiness {
  const failingIntervalsMs: number[] = []
  if (health.problem !== undefined) failingIntervalsMs.push(intervalMs)
  if (verdict?.isVouched === false) failingIntervalsMs.push(verdict.checkIntervalMs ?? UNCHECKED_INTERVAL_MS)
  if (failingIntervalsMs.length > 0) return { state: 'unready', intervalMs: Math.min(...failingIntervalsMs) }
  if (!health.isHealthy) return { state: 'recovering' }
  return { state: verdict?.state === 'trial' ? 'trial' : 'ready' }
}
