import { UsageError } from '@conclave/core'
import type { Command } from 'commander'
import type { DefaultsVersion } from '@conclave/host/defaults/versions'
import { canSavePlan } from '@conclave/host/defaults/default-options'
import type { ProgramValues } from '@conclave/host/daemon/plan/program-values'
import { defaultValuesOf } from '../../input/default-flags.ts'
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

/** The flags as the user has given them. */
export interface UpFlags extends UpOptions {
  readonly defaults?: DefaultsVersion
}

/** Replaces `--defaults` with its values, so that the version reaches no replica. Each app of an ecosystem file gets its own values. */
export function withDefaults({ defaults, ...given }: UpFlags, hasProgram: boolean): UpOptions {
  if (!hasProgram) return given
  const conditions = { program: true, savedPlan: canSavePlan(), stablePort: given.listen !== undefined }
  return { ...defaultValuesOf(defaults, conditions), ...given }
}

/** Returns `--connect` if it applies. Throws `UsageError` if the user gave `--data-dir` as well. */
export function connectOf({ connect, dataDir }: UpOptions, command: Command): string | undefined {
  if (dataDir === undefined || connect === undefined) return connect
  // An option wins over the environment.
  if (command.getOptionValueSource('connect') === 'env') return undefined
  throw new UsageError('--connect names the servers and --data-dir starts one: give only one of them')
}
