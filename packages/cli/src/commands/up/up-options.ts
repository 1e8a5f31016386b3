import { UsageError } from '@conclave/core'
import type { Command } from 'commander'
import { canSavePlan, DEFAULT_CONNECTED_PATH } from '@conclave/host/connect/agent-defaults'
import type { ProgramValues } from '@conclave/host/daemon/plan/program-values'
import type { ConnectionValues } from '../../input/connection-options.ts'
import type { NodeValues } from '../../input/node-options.ts'
import type { DashboardTrust } from '../../input/trust-option.ts'

export interface UpOptions extends ConnectionValues, NodeValues, ProgramValues {
  readonly name?: string
  readonly dataDir?: string
  readonly nodes: number
  readonly watch?: boolean
  readonly startOffline?: boolean
  readonly detach?: true
  readonly systemd?: true
  readonly env?: string
  readonly only?: readonly string[]
  readonly dashboardTrust?: DashboardTrust
}

/** Adds the defaults of a program after `--`. Each app of an ecosystem file gets its own defaults. */
export function withDefaults(given: UpOptions, hasProgram: boolean): UpOptions {
  if (!hasProgram) return given
  const portDefaults = given.listen && { connectedPath: DEFAULT_CONNECTED_PATH }
  return { rollback: true, startOffline: canSavePlan(), ...portDefaults, ...given }
}

/** Returns `--connect` if it applies. Throws `UsageError` if the user gave `--data-dir` as well. */
export function connectOf({ connect, dataDir }: UpOptions, command: Command): string | undefined {
  if (dataDir === undefined || connect === undefined) return connect
  // An option wins over the environment.
  if (command.getOptionValueSource('connect') === 'env') return undefined
  throw new UsageError('--connect names the servers and --data-dir starts one: give only one of them')
}
