export type { AgentEvents, AgentNode } from './agent-events.ts'
export { USAGE_EXIT_CODE, type NodeExit } from './machines/ending.ts'
export {
  canJudge,
  describeComparison,
  describeRise,
  describeShare,
  findDoubt,
  MIN_OUTCOMES,
  risenSources,
  warnsOfFailures,
  type Comparison,
} from './machines/failure-rule.ts'
export { percentileOf, sumLatencies, type Latencies } from './machines/latencies.ts'
export type { BakeReport } from './machines/release-events.ts'
export { MAX_PAUSE_MS } from './machines/release-judge.ts'
export {
  describeSource,
  NO_OUTCOMES,
  REQUESTS,
  sumTallies,
  type Tallies,
  type Tally,
} from './machines/tallies.ts'
export {
  sumRequests,
  TRAFFIC_WINDOW_MS,
  type HostTraffic,
  type RequestTally,
} from './machines/traffic-meter.ts'
export type { HealerDecision, HealerOptions } from './machines/healer-machine.ts'
export type { Conventions, Recipe } from './machines/release.ts'
export * from './machines/status.ts'
export { portOpener } from './port-opener.ts'
export { AGENT_ENVIRONMENT_VARIABLE, wrapAgentMessage } from './process/channel-messages.ts'
export type { OutputTap } from './process/labelled-output.ts'
export { isCommand, type NodeCommand, type NodeProgram } from './process/node-process.ts'
export type { ApplyOrder, RecipeSource, TappedReplica } from './process/program-options.ts'
export { lastGoodFolderOf } from './process/release-memory.ts'
export type { LeftSessions } from './process/replica-sessions.ts'
export { checkStablePort, type OpenStablePort, type StablePortOptions } from './proxy/stable-port.ts'
export type * from './contract.ts'
export { Supervisor } from './supervisor.ts'
export { stateFolder, writeStateFile } from './process/state-file.ts'
