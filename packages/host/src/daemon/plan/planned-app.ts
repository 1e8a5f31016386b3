import type { Recipe } from '@conclave/cluster'
import type { LogSettings } from '../logs/log-settings.ts'
import type { ProgramValues } from './program-values.ts'

/** An ecosystem file after its evaluation. */
export interface Ecosystem {
  readonly apps: readonly PlannedApp[]
  readonly warnings: readonly string[]
  /** The environment after the evaluation, including what the file has set itself. */
  readonly variables: NodeJS.ProcessEnv
}

/** These belong to the agent instead of a release, so only `restart FILE` changes them. */
export interface AppSettings extends Partial<ProgramValues> {
  readonly nodes: number
  readonly logs?: LogSettings | undefined
  readonly startOffline?: boolean | undefined
  /** Paths relative to the app's folder. */
  readonly watch?: readonly string[] | undefined
  /** Paths and glob patterns, relative to the app's folder. */
  readonly ignoreWatch?: readonly string[] | undefined
}

/** An app as its agent runs it. */
export interface PlannedApp {
  readonly name: string
  readonly recipe: Recipe & {
    readonly [Key in 'command' | 'folder' | 'conventions']-?: NonNullable<Recipe[Key]>
  }
  readonly settings: AppSettings
  /** Why it cannot start now. */
  readonly obstacle: string | undefined
  /** What to change about its port if it does not start. */
  readonly advice: string | undefined
}
