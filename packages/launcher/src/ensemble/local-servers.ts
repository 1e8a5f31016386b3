import type { EnsembleServer } from './zoo-cfg.ts'

/** How many ports each server of an ensemble needs. */
export const PORTS_PER_SERVER = 3

const LOCAL_HOST = '127.0.0.1'

/** Distributes free ports to the servers of an ensemble on this machine. The clients' ports are the first ones. */
export function localServers(ports: readonly number[]): readonly EnsembleServer[] {
  const size = ports.length / PORTS_PER_SERVER
  return ports.slice(0, size).map((clientPort, i) => ({
    id: i + 1,
    host: LOCAL_HOST,
    clientPort,
    quorumPort: ports[size + i]!,
    electionPort: ports[2 * size + i]!,
  }))
}

/** Whether the servers run on this machine. A folder can also name production servers. */
export function isLocal(servers: readonly EnsembleServer[]): boolean {
  return servers.every(({ host }) => host === LOCAL_HOST)
}

/** The state of one server: plain data, ready for JSON. @internal */
export interface ServerState {
  readonly id: number
  readonly address: string
  /** `notServing`: the process runs, but does not serve clients, because it is starting or has no majority. */
  readonly role: 'leader' | 'follower' | 'notServing' | 'stopped'
  readonly pid?: number
}

/** Finds the role in the answer to `srvr`. */
export function roleIn(answer: string): 'leader' | 'follower' | 'notServing' {
  const mode = /^Mode: (leader|follower)$/m.exec(answer)?.[1]
  return (mode as 'leader' | 'follower' | undefined) ?? 'notServing'
}

/** Whether clients can connect. @internal */
export function hasLeader(states: readonly ServerState[]): boolean {
  return states.some(({ role }) => role === 'leader')
}

/** How many servers an ensemble of this size needs to serve clients. @internal */
export function majorityOf(size: number): number {
  return Math.floor(size / 2) + 1
}

/**
 * Whether a start is complete: every running server serves, or cannot serve because too few run. `false` also means that the
 * running servers have not elected a leader yet.
 */
export function isSettled(states: readonly ServerState[]): boolean {
  const running = states.filter(({ role }) => role !== 'stopped')
  if (running.length < majorityOf(states.length)) return true
  return running.every(({ role }) => role !== 'notServing') && hasLeader(running)
}
