// The events and effects of `apply-machine.ts`.

import type { FileChanges } from './file-changes.ts'
import type { PlannedApp } from './planned-app.ts'

/** How the start of an app has ended. */
export interface Verdict {
  readonly name: string
  /** `fallback`: the app serves its last good release. `absent`: its agent could not be created. */
  readonly state: 'ready' | 'fallback' | 'failed' | 'absent'
  /** A sentence about the replicas that serve. */
  readonly summary?: string | undefined
  /** A sentence about the failure. Only a ready app has none. */
  readonly problem?: string | undefined
  readonly output?: string | undefined
}

export interface Report {
  readonly started: readonly Verdict[]
  readonly restored: readonly Verdict[]
  /** The removed apps that have ended for good. */
  readonly ended: readonly string[]
}

/** The file as a caller has read it. */
export interface Edit {
  readonly apps: readonly PlannedApp[]
  readonly prunes: boolean
  /** The names of the apps that serve at this moment. */
  readonly working: readonly string[]
  /** The names of the apps that `conclave stop` has stopped. */
  readonly stopped: readonly string[]
}

/** `caller` and `restart` are unique numbers. */
export type ApplyCall =
  | { readonly type: 'plan'; readonly caller: number; readonly edit: Edit }
  | { readonly type: 'start' | 'finish' | 'rollBack'; readonly caller: number }
  /** The restart of an app has read the file, and waits for the answer before it stops a replica. */
  | {
      readonly type: 'restart'
      readonly restart: number
      readonly name: string
      readonly edit: Edit
      readonly isLocal: boolean
    }

export type ApplyEvent =
  /** `up` has created these agents. */
  | { readonly type: 'opened'; readonly apps: readonly PlannedApp[] }
  /** Each call gets exactly one `answer` or `refuse`. */
  | { readonly type: 'called'; readonly id: number; readonly call: ApplyCall }
  | { readonly type: 'callerLeft'; readonly caller: number }
  /** Any restart has ended, also one without a call. `app` is what its agent runs from here on. */
  | { readonly type: 'committed'; readonly restart: number; readonly app: PlannedApp }
  | { readonly type: 'restartFailed'; readonly restart: number }
  /** The result of `replace` or `judge`. */
  | { readonly type: 'done'; readonly verdicts: readonly Verdict[] }
  | { readonly type: 'closed' }

/** The shell runs one task at a time, and answers with `done`. */
export type Task =
  /** Closes the agents of `end`, and only then starts and judges those of `launch`. */
  | { readonly type: 'replace'; readonly end: readonly string[]; readonly launch: readonly PlannedApp[] }
  | { readonly type: 'judge'; readonly names: readonly string[] }

export type Refusal = 'busy' | 'over' | 'closed'

export type ApplyEffect =
  | Task
  | { readonly type: 'answer'; readonly id: number; readonly changes: FileChanges; readonly report: Report }
  | { readonly type: 'refuse'; readonly id: number; readonly reason: Refusal }
  /** A rollback or a pruning has finished, whether or not a caller waits for it. */
  | { readonly type: 'concluded'; readonly report: Report }
