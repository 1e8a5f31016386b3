import type { Recipe } from '@conclave/cluster'
import type { App } from './app.ts'

/** An app as its agent runs it. */
export interface PlannedApp {
  readonly name: string
  readonly recipe: Recipe & {
    readonly [Key in 'command' | 'folder' | 'conventions']-?: NonNullable<Recipe[Key]>
  }
  readonly settings: App['settings']
  /** Why it cannot start now. */
  readonly obstacle: string | undefined
  /** See `PortPlan.advice`. */
  readonly advice: string | undefined
}
