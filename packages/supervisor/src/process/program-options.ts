import type { HealthOptions } from '@conclave/discovery'
import type { HealerOptions } from '../machines/healer-machine.ts'
import type { Recipe } from '../machines/release.ts'
import type { OpenStablePort, StablePortOptions } from '../proxy/stable-port.ts'
import type { OutputTap } from './labelled-output.ts'
import type { NodeCommand, NodeProgram } from './node-process.ts'

/** What to run, and how. `AgentSettings` documents each option. */
export type ProgramOptions = (NodeProgram | NodeCommand) & {
  readonly name?: string | undefined
  readonly graceMs?: number | undefined
  readonly healing?: HealerOptions | undefined
  readonly health?: ((replica: CheckedReplica) => HealthOptions | Promise<HealthOptions>) | undefined
  readonly leaderTrial?: 'drain' | 'serve' | 'off' | undefined
  readonly failOpen?: boolean | undefined
  readonly rollback?: boolean | undefined
  readonly startOffline?: boolean | undefined
  readonly ports?: readonly [first: number, last: number] | undefined
  readonly overlap?: boolean | undefined
  readonly maxMemoryBytes?: number | undefined
  readonly listen?: StablePortOptions | undefined
  readonly openStablePort?: OpenStablePort | undefined
  readonly recipes?: RecipeSource | undefined
  readonly tapOutput?: ((replica: TappedReplica) => OutputTap) | undefined
}

/** @internal */
export interface TappedReplica {
  readonly place: number
  readonly pid: number | undefined
  /** It starts from the last good release, so it is not a restart's new replica. */
  readonly isLastGood?: boolean | undefined
}

/** The options that may change while replicas run. Of `listen`, only `uncountedPaths` counts. */
export type LiveOptions = Pick<
  ProgramOptions,
  'graceMs' | 'healing' | 'health' | 'leaderTrial' | 'failOpen' | 'overlap' | 'maxMemoryBytes' | 'listen'
>

interface CheckedReplica {
  readonly place: number
  readonly port: number
  readonly findHost: () => Promise<string | undefined>
  /** The folder of a pinned release. */
  readonly folder: string | undefined
}

/** @internal */
export interface RecipeSource {
  readonly first: Recipe
  /** Set if the files on disk are unusable, so `first` comes from the last good release. It gives the reason. */
  readonly problem?: string | undefined
  /**
   * Reads the files again, and rejects if they are broken. `relocate` gets the real path of each file, and returns the path to read
   * instead.
   */
  read(options: {
    readonly relocate: (path: string) => string
    readonly warn: (warning: string) => void
    /** Set if a restart will run the result. Other reads must change nothing. */
    readonly isForRestart?: boolean
  }): Promise<Recipe>
  /** Called when a caller's restart reaches this agent, before `read`. The result gets the outcome, and a failure before its rollback. */
  onRestart?(apply: ApplyOrder | undefined): (isCommitted: boolean) => void
}

/** Asks the agent of an ecosystem file to apply the whole file, instead of only an app's recipe. @internal */
export interface ApplyOrder {
  /** Whether to end the apps that have left the file. */
  readonly prunes: boolean
}
