import type { HealerOptions } from './healer-machine.ts'

/** The options of an agent that its decisions depend on. */
export interface SupervisorSettings {
  /** `false`: the program is a module with an IPC channel. */
  readonly isCommand: boolean
  readonly hasStablePort: boolean
  /** See `AgentSettings.leaderTrial`. */
  readonly leaderTrial?: 'drain' | 'serve' | 'off' | undefined
  /** See `AgentSettings.failOpen`. */
  readonly failOpen: boolean
  /** See `AgentSettings.rollback`. */
  readonly rollback: boolean
  /** See `AgentSettings.startOffline`. */
  readonly startOffline?: boolean | undefined
  /** How many replicas can have a port at the same time. */
  readonly maxReplicas: number
  readonly graceMs?: number | undefined
  readonly overlap?: boolean | undefined
  readonly maxMemoryBytes?: number | undefined
  readonly healing?: HealerOptions | undefined
}

/** The settings that may change while replicas run. Of `healing`, only the two timeouts count. */
export type LiveSettings = Pick<
  SupervisorSettings,
  'leaderTrial' | 'failOpen' | 'graceMs' | 'overlap' | 'maxMemoryBytes' | 'healing'
>
