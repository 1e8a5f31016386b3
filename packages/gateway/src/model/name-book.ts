import { ReplicaDirectory, type ClusterStatus } from '@conclave/cluster'
import type { ReplicaName } from '../contract/view.ts'

/** A crash loop adds aliases for ever, and every client gets the whole list after each change. */
export const MAX_GONE_ALIASES = 400

/** Keeps the names of the replicas. The timeline mentions replicas that have exited, so their names stay for a while. */
export class NameBook {
  /** By alias. The aliases that have gone come first, the oldest first. */
  #names: ReadonlyMap<string, ReplicaName> = new Map()

  get names(): Record<string, ReplicaName> {
    return Object.fromEntries(this.#names)
  }

  onStatus(status: Pick<ClusterStatus, 'agents' | 'workers'>): void {
    const { aliases } = new ReplicaDirectory(status)
    const gone = [...this.#names].filter(([alias]) => !aliases.has(alias)).slice(-MAX_GONE_ALIASES)
    const names = new Map(gone)
    for (const [alias, { name, shortName, copy }] of aliases)
      names.set(alias, { name, shortName, place: copy.place })
    this.#names = names
  }
}
