import type { ClusterClient } from '@conclave/cluster'

/** The result of a Terminus indicator. `state` is the connection's state, or `shutting_down`. */
export type ConclaveHealth<Key extends string> = Record<Key, { status: 'up' | 'down'; state: string }>

/** An indicator for `@nestjs/terminus`. Inject it, and pass one of its checks to `HealthCheckService.check`. */
export class ConclaveHealthIndicator {
  readonly #cluster: ClusterClient
  readonly #app: { readonly isShuttingDown: boolean }

  constructor(cluster: ClusterClient, app: { readonly isShuttingDown: boolean }) {
    this.#cluster = cluster
    this.#app = app
  }

  /** Down from the start of a shutdown. It stays up during a hub outage, which would take all replicas out of service at once. */
  isReady<Key extends string = 'conclave'>(key: Key = 'conclave' as Key): ConclaveHealth<Key> {
    return this.#check(key, state => state !== 'shutting_down' && state !== 'closed')
  }

  /** Like `isReady`, but also down while no server is connected. */
  isConnected<Key extends string = 'conclave'>(key: Key = 'conclave' as Key): ConclaveHealth<Key> {
    return this.#check(key, state => state === 'connected')
  }

  #check<Key extends string>(key: Key, isUp: (state: string) => boolean): ConclaveHealth<Key> {
    const state = this.#app.isShuttingDown ? 'shutting_down' : this.#cluster.zk.state
    return { [key]: { status: isUp(state) ? 'up' : 'down', state } } as ConclaveHealth<Key>
  }
}
