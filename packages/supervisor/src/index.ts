export type { AgentEvents, AgentNode } from './agent-events.ts'
export { USAGE_EXIT_CODE, type NodeExit } from './machines/ending.ts'
export { CRASH_LOOP_FAILURES } from './machines/failure-history.ts'
export type { HealerDecision, HealerOptions } from './machines/healer-machine.ts'
export type { Conventions, Recipe } from './machines/release.ts'
export * from './machines/status.ts'
export { portOpener } from './port-opener.ts'
export { AGENT_ENVIRONMENT_VARIABLE, wrapAgentMessage } from './process/channel-messages.ts'
export type { OutputTap } from './process/labelled-output.ts'
export { isCommand, type NodeCommand, type NodeProgram } from './process/node-process.ts'
export type { RecipeSource } from './process/program-options.ts'
export type { LeftSessions } from './process/replica-sessions.ts'
export {
  checkStablePort,
  type OpenStablePort,
  type StablePortOptions,
  type StablePort,
} from './proxy/stable-port.ts'
export { ReleaseFiles } from './process/release-files.ts'
export { findListener, ReplicaPorts } from './process/replica-ports.ts'
export { MEMORY_INTERVAL_MS, USAGE_INTERVAL_MS, UsageMeter } from './process/usage-meter.ts'
export { Replicas } from './replicas.ts'
