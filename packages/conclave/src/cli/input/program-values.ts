import { definedOf } from '@conclave/core'
import type { LocalAgentOptions } from '../../api/local-cluster/local-cluster.ts'
import type { NodeValues } from './node-options.ts'
import { stablePortOf, type ListenValues } from './listen-options.ts'

/** The settings of one program, from the flags of `up` or from an ecosystem file. */
export interface ProgramValues
  extends ListenValues, Pick<NodeValues, 'port' | 'check' | 'checkInterval' | 'drainTimeout'> {
  /** In megabytes. */
  readonly maxMemory?: number
  readonly startTimeout?: number
  readonly freezeTimeout?: number
  readonly overlap: boolean
  readonly leaderTrial?: LocalAgentOptions['leaderTrial']
  readonly failOpen?: boolean
  readonly rollback?: boolean
}

/** Throws `UsageError`. */
export function agentOptionsOf(
  values: Partial<ProgramValues>,
  hasProgram: boolean,
): Partial<LocalAgentOptions> {
  const { maxMemory, port: ports } = values
  const listen = stablePortOf(values, hasProgram)
  return {
    listen: listen && { ...listen, uncountedPaths: (values.check ?? []).flatMap(pathOfCheck) },
    maxMemoryBytes: maxMemory && Math.ceil(maxMemory * 2 ** 20),
    healing: definedOf({ startTimeoutMs: values.startTimeout, maxSilenceMs: values.freezeTimeout }),
    overlap: values.overlap === false ? false : undefined,
    leaderTrial: values.leaderTrial,
    failOpen: values.failOpen,
    rollback: values.rollback,
    ports: ports?.[0] === 0 ? undefined : ports,
    drainTimeoutMs: values.drainTimeout,
    checks: values.check,
    checkIntervalMs: values.checkInterval,
  }
}

/** A load balancer often calls the path of an HTTP check too. The root path is real traffic, even if the check uses it. */
function pathOfCheck(check: string): readonly string[] {
  return /^https?:\/\/[^/?#]*(\/[^?#]+)/.exec(check)?.slice(1) ?? []
}
