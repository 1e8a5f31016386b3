// The defaults that `startAgent`, `up` and ecosystem files share. Each applies only where it can work.

import type { AgentOptions, CommandAgentOptions } from '@conclave/cluster'
import { userDataFolder } from '@conclave/core'

export const DEFAULT_CONNECTED_PATH = '/.conclave/connected'

type Settings = Partial<Pick<AgentOptions & CommandAgentOptions, 'command' | 'outageMs' | Defaulted>>
type Defaulted = 'rollback' | 'startOffline' | 'listen'

/** Returns the options of `startAgent` that have a default, with their final values. */
export function agentDefaultsOf(options: Settings): Pick<Settings, Defaulted> {
  const { command, outageMs, listen } = options
  const hasCommand = command !== undefined
  return {
    rollback: options.rollback ?? hasCommand,
    // An offline start ignores `outageMs`, and waits for the servers without a limit.
    startOffline: options.startOffline ?? (hasCommand && outageMs === undefined && canSavePlan()),
    listen: listen && { ...listen, connectedPath: listen.connectedPath ?? DEFAULT_CONNECTED_PATH },
  }
}

/** An agent that starts offline keeps its plan in the user's data folder. Containers often run as a user without one. */
export function canSavePlan(): boolean {
  try {
    userDataFolder()
    return true
  } catch {
    return false
  }
}
