import type { ZooKeeper } from '@conclave/client'
import { ClosedError } from '@conclave/core'
import { LeaderElection, type Leader } from '@conclave/recipes'
import type { Address, ServiceRequest } from '../provider/service-request.ts'
import { decodeAddress } from './leader-address.ts'
import { TermRoute } from './term-route.ts'

/** Takes the address of a new leader. The returned function tells whether its instance is lost. */
type WatchLoss = (address: Address) => () => boolean

/** Follows the leader of a service, and sends requests to it. */
export class LeaderRoute {
  readonly #zk: ZooKeeper
  readonly #path: string
  readonly #name: string
  readonly #watchLoss: WatchLoss
  #leader: Leader | null = null
  /** Set while the election is followed. After a failure, the next request starts afresh. */
  #route: TermRoute | undefined

  constructor(zk: ZooKeeper, path: string, name: string, watchLoss: WatchLoss) {
    this.#zk = zk
    this.#path = path
    this.#name = name
    this.#watchLoss = watchLoss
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
      const address = leader === null ? undefined : decodeAddress(leader.data)
      const isLost = address && this.#watchLoss(address)
      route.setHolder(leader === null ? undefined : { address, isReplaced, isLost })
    }
    throw new ClosedError(`the connection of the service ${this.#name}`)
  }
}
