import type { StablePortOptions } from '@conclave/cluster'
import { definedOf, UsageError, type Endpoint } from '@conclave/core'
import type { LocalAgentOptions } from '../../local-cluster/local-cluster.ts'
import type { PortRange } from '../../base/port-range.ts'

interface ListenValues {
  readonly listen?: Endpoint
  readonly trustProxy?: boolean
  readonly maxPending?: number
  readonly maxConnections?: number
  readonly idleTimeout?: number
  readonly connectedPath?: string | false
}

/** The settings of one program, from the flags of `up` or from an ecosystem file. */
export interface ProgramValues extends ListenValues {
  readonly port?: PortRange
  readonly check: readonly string[]
  readonly checkInterval?: number
  readonly drainTimeout?: number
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

/** Throws `UsageError`. */
export function stablePortOf(values: ListenValues, hasProgram: boolean): StablePortOptions | undefined {
  const { listen, trustProxy, maxPending, maxConnections, idleTimeout } = values
  const connectedPath = values.connectedPath || undefined
  if (listen === undefined && (trustProxy ?? maxPending ?? maxConnections ?? idleTimeout) !== undefined)
    throw new UsageError('--trust-proxy, --max-pending, --max-connections and --idle-timeout need --listen')
  if (listen === undefined && connectedPath !== undefined)
    throw new UsageError('--connected-path needs --listen')
  if (listen !== undefined && !hasProgram)
    throw new UsageError('--listen needs a program that serves HTTP, after --')
  return (
    listen && {
      ...listen,
      trustProxy,
      maxPendingRequests: maxPending,
      maxConnections,
      idleTimeoutMs: idleTimeout,
      connectedPath,
    }
  )
}

/** A load balancer often calls the path of an HTTP check too. The root path is real traffic, even if the check uses it. */
function pathOfCheck(check: string): readonly string[] {
  return /^https?:\/\/[^/?#]*(\/[^?#]+)/.exec(check)?.slice(1) ?? []
}
