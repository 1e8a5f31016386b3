import type { ZooKeeper } from '@conclave/client'
import { LeaderElection, type Candidate } from '@conclave/recipes'
import { WatchedInstances } from '../cache/watched-instances.ts'
import type { Address } from '../provider/service-request.ts'
import { decodeAddress, encodeAddress, isMarkedUnready } from './leader-address.ts'

export interface ServicePaths {
  readonly election: string
  readonly instances: string
}

export interface ReadyCandidate {
  readonly path: string
  readonly address: Address
}

/** Follows which candidates wait behind a leader and are ready. It keeps its watches until `signal` aborts. */
export class ReadyCandidates {
  readonly #zk: ZooKeeper
  readonly #ownPath: string
  /** The addresses of the instances that are up and no fallback, by instance ID. */
  readonly #listed = new Map<string, string>()
  #isListKnown = false
  #candidates: readonly Candidate[] | undefined

  constructor(zk: ZooKeeper, ownPath: string) {
    this.#zk = zk
    this.#ownPath = ownPath
  }

  /** `undefined` while they are unknown. Without a server, they are unknown. */
  get current(): readonly ReadyCandidate[] | undefined {
    if (this.#zk.state !== 'connected' || !this.#isListKnown) return undefined
    const listed = new Set(this.#listed.values())
    return this.#candidates?.flatMap(({ path, data }) => {
      const address = decodeAddress(data)
      if (path === this.#ownPath || address === undefined) return []
      return listed.has(encodeAddress(address)) && !isMarkedUnready(data) ? { path, address } : []
    })
  }

  /** Whatever this client may not read counts as empty, so the leader stays. */
  follow(paths: ServicePaths, signal: AbortSignal, onChange: () => void): void {
    const instances = new WatchedInstances(this.#zk, paths.instances)
    const offState = this.#zk.on('state', onChange)
    signal.addEventListener('abort', () => {
      offState()
      void instances.close()
    })
    void instances
      .start((id, instance) => {
        if (instance?.status === 'up' && !instance.isFallback) this.#listed.set(id, encodeAddress(instance))
        else this.#listed.delete(id)
        onChange()
      }, {})
      .catch(() => this.#listed.clear())
      .then(() => {
        this.#isListKnown = true
        onChange()
      })
    void this.#followElection(paths.election, signal, onChange)
  }

  async #followElection(path: string, signal: AbortSignal, onChange: () => void): Promise<void> {
    try {
      for await (const candidates of new LeaderElection(this.#zk, path).observeCandidates({ signal })) {
        this.#candidates = candidates
        onChange()
      }
    } catch {
      this.#candidates = []
      onChange()
    }
  }
}
