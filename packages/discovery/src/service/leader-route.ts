import type { ZooKeeper } from '@conclave/client'
import { ClosedError } from '@conclave/core'
import { LeaderElection, type Leader } from '@conclave/recipes'
import type { ServiceRequest } from '../provider/service-request.ts'
import { decodeAddress } from './leader-address.ts'
import { TermRoute } from './term-route.ts'

/** Follows the leader of a service, and sends requests to it. */
export class LeaderRoute {
  readonly #zk: ZooKeeper
  readonly #path: string
  readonly #name: string
  #leader: Leader | null = null
  /** Set while the election is followed. After a failure, the next request starts afresh. */
  #route: TermRoute | undefined

  constructor(zk: ZooKeeper, path: string, name: string) {
    this.#zk = zk
    this.#path = path
    this.#name = name
  }

  fetch(request: ServiceRequest): Promise<Response> {
    if (this.#route !== undefined) return this.#route.fetch(request)
    const route = new TermRoute(this.#zk, {
      path: this.#path,
      serviceName: this.#name,
      title: `the leader of ${this.#name}`,
      holder: 'its leader',
      whenVacant: 'it has no leader',
      whenDeclined: 'its last leader is resigning',
    })
    this.#route = route
    this.#follow(route).catch((error: unknown) => {
      this.#route = undefined
      this.#leader = null
      route.fail(error)
    })
    return route.fetch(request)
  }

  async #follow(route: TermRoute): Promise<never> {
    for await (const leader of new LeaderElection(this.#zk, this.#path).observe()) {
      this.#leader = leader
      const isReplaced = (): boolean =>
        this.#leader !== null && this.#leader.fencingToken !== leader?.fencingToken
      route.setHolder(leader === null ? undefined : { address: decodeAddress(leader.data), isReplaced })
    }
    throw new ClosedError(`the connection of the service ${this.#name}`)
  }
}
