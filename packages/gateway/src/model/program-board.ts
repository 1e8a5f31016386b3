import {
  describeRelease,
  replicaConditionOf,
  withNumberedReplicas,
  type ClusterStatus,
} from '@conclave/cluster'
import type { ProgramView, TrafficTrend } from '../contract/programs.ts'
import { TrafficHistory } from './traffic-history.ts'

/** Every client gets the whole list after each change. */
const MAX_EVENTS = 50

/** Keeps the programs of the latest status, and derives their history from the changes. */
export class ProgramBoard {
  views: ProgramView[] = []
  /** By the name of the program. */
  #traffic: ReadonlyMap<string | null, TrafficHistory> = new Map()
  /** The copies that were up in the last status. */
  #upCopies: ReadonlySet<string> | undefined

  /** An unknown program has had no traffic. */
  trafficOf(program: string | null, nowMs: number): TrafficTrend {
    return (this.#traffic.get(program) ?? new TrafficHistory()).read(nowMs)
  }

  onStatus({ programs = [], agents }: ClusterStatus, atMs: number): void {
    const upCopies = new Set<string>()
    this.#traffic = new Map(
      programs.map(({ name }) => [name, this.#traffic.get(name) ?? new TrafficHistory()]),
    )
    for (const program of programs) this.#traffic.get(program.name)!.add(program, atMs)
    this.views = programs.map(program => {
      const own = agents.filter(agent => (agent.program ?? null) === program.name)
      const isPlainNodes = program.name === null && !own.some(({ runsService }) => runsService)
      if (isPlainNodes) return { ...program, isPlainNodes, copies: [], events: [] }
      const copies = own.flatMap(({ host, copies }) => copies.map(copy => ({ ...copy, host })))
      const up = copies.filter(({ state }) => state === 'up').map(({ host, pid }) => `${host} ${pid}`)
      for (const key of up) upCopies.add(key)
      const last = this.views.find(({ name }) => name === program.name)
      const events = [...(last?.events ?? [])]
      if (last !== undefined && program.failures > last.failures) events.push({ atMs, kind: 'failed' })
      if (up.some(key => this.#upCopies?.has(key) === false)) events.push({ atMs, kind: 'ready' })
      return {
        ...program,
        isPlainNodes,
        namedFailure: program.lastFailure && withNumberedReplicas(program.name, program.lastFailure),
        copies: copies.map(copy => ({
          name: copy.name,
          place: copy.place,
          state: copy.state,
          condition: replicaConditionOf(copy),
          host: copy.host,
          release: copy.release && describeRelease(copy.release),
          isLeading: copy.leads !== undefined,
          leads: copy.leads,
        })),
        events: events.slice(-MAX_EVENTS),
      }
    })
    this.#upCopies = upCopies
  }
}
