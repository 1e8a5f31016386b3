// An application with the URL of a hub has a `HubConnection`: a ZooKeeper client for its recipes, a `Seat`, and `HubRequests`.
// `HubCluster` offers the cluster on top of it. Its queues are the ordinary client on a `HubRoute`.

import { closedClusterError, hubOf, ZooKeeper, type HubDialer } from '@conclave/client'
import { AGENT_LINK_VARIABLE, agentVariable, deferred, orAborted, reportToAgent } from '@conclave/core'
import { limited } from '@conclave/recipes'
import type { ResolvedConnection } from '../../connect/options.ts'
import { ownHostProcess } from '../../base/death/local-witness.ts'
import { refuseOldHub } from './ask-hub-health.ts'
import { HubRequests } from './hub-requests.ts'
import { HubValues } from './hub-values.ts'
import { Seat } from './seat.ts'

export class HubConnection {
  readonly zk: ZooKeeper
  readonly dialer: HubDialer
  readonly seat: Seat
  readonly requests: HubRequests
  readonly values: HubValues
  readonly options: ResolvedConnection

  private constructor(zk: ZooKeeper, options: ResolvedConnection) {
    const { layout, platform, outageMs, logger } = options
    this.zk = zk
    this.options = options
    this.dialer = hubOf(zk)!
    this.seat = new Seat({ dialer: this.dialer, cluster: layout.cluster, platform })
    this.requests = new HubRequests(zk, layout.cluster, outageMs)
    this.values = new HubValues(this.requests, platform.clock)
    this.seat.events.on('taken', () => this.#tellAgent())
    this.seat.events.on('trouble', reason => logger.log('warn', reason))
    this.seat.events.on('refused', error => {
      logger.log('error', 'the hub refuses this process', { reason: error.message })
      this.requests.close(error)
    })
  }

  static async open(options: ResolvedConnection, establishTimeoutMs?: number): Promise<HubConnection> {
    const { connect, session, outageMs, platform, signal } = options
    const startMs = platform.clock.nowMs()
    const zk = await ZooKeeper.connect(connect, {
      ...session,
      establishTimeoutMs: establishTimeoutMs ?? outageMs,
    })
    const hub = new HubConnection(zk, options)
    const taken = deferred<void>()
    hub.seat.events.on('taken', taken.resolve)
    hub.seat.events.on('refused', taken.reject)
    try {
      const leftMs =
        establishTimeoutMs === undefined
          ? hub.requests.outageMs
          : Math.max(1, Math.ceil(establishTimeoutMs - (platform.clock.nowMs() - startMs)))
      const limits = { signal, timeoutMs: leftMs === Infinity ? undefined : leftMs }
      await limited(platform.clock, 'connecting to the hub', limits, async limit => {
        await orAborted(taken.promise, limit)
        await refuseOldHub(hub.dialer, limit)
      })
      return hub
    } catch (error) {
      await hub.close()
      throw error
    }
  }

  async close(): Promise<void> {
    this.requests.close(closedClusterError())
    await Promise.all([this.seat.close(), this.zk.close()])
  }

  /** An agent ends the session when this process dies, so that its tasks need not wait for the timeout. */
  #tellAgent(): void {
    const process = agentVariable(AGENT_LINK_VARIABLE) === undefined ? undefined : ownHostProcess()
    if (process === undefined) return
    reportToAgent({
      type: 'opened',
      ...this.seat.seated!.session,
      process: { ...process, start: process.start },
      servers: { endpoint: this.dialer.endpoint, connect: this.dialer.revealUrl(), options: {} },
    })
  }
}
