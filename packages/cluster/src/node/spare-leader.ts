import type { ZooKeeper } from '@conclave/client'
import { messageOf, sleep } from '@conclave/core'
import type { Stat } from '@conclave/protocol'
import type { ResolvedConnection } from '../connect/options.ts'
import type { LeaderOnDemand } from '../queues/client/queue-route.ts'
import { untilAnswered } from '../base/znodes/until-answered.ts'
import type { StartNode } from './handlers/handler-node.ts'
import { HandlerWorkers } from './handlers/handler-workers.ts'

const LOOK_MS = 250
/** The next request of a burst finds the leader still there. */
const LINGER_MS = 3_000

/**
 * Lets a process lead while it has requests and no node runs. It leaves soon afterwards, because a cluster with a node treats
 * waiting calls and results differently.
 */
export class SpareLeader implements LeaderOnDemand {
  readonly #zk: ZooKeeper
  readonly #connection: ResolvedConnection
  readonly #startNode: StartNode
  readonly #closing = new AbortController()
  #requests = 0
  #neededUntilMs = -Infinity
  #running: Promise<void> | undefined

  constructor(zk: ZooKeeper, connection: ResolvedConnection, startNode: StartNode) {
    this.#zk = zk
    this.#connection = connection
    this.#startNode = startNode
  }

  need(isLinked: boolean): Disposable {
    this.#requests++
    this.#running ??= this.#run(isLinked ? LOOK_MS : 0)
    return {
      [Symbol.dispose]: () => {
        this.#requests--
        this.#neededUntilMs = this.#zk.platform.clock.nowMs() + LINGER_MS
      },
    }
  }

  async close(): Promise<void> {
    this.#closing.abort()
    await this.#running
  }

  async #run(firstLookMs: number): Promise<void> {
    const { layout, logger, platform } = this.#connection
    const { signal } = this.#closing
    const readLine = (): Promise<Stat | null> => this.#zk.exists(layout.election)
    try {
      for (
        await sleep(platform.clock, firstLookMs, signal);
        this.#requests > 0;
        await sleep(platform.clock, LOOK_MS, signal)
      )
        if (((await untilAnswered(this.#zk, readLine, signal))?.numChildren ?? 0) === 0)
          await this.#lead(signal)
    } catch (error) {
      // The requests still wait for another node.
      if (!signal.aborted)
        logger.log('warn', 'no node runs, and this process cannot lead', { reason: messageOf(error) })
    }
    this.#running = undefined
  }

  async #lead(signal: AbortSignal): Promise<void> {
    const { clock } = this.#connection.platform
    const workers = new HandlerWorkers(this.#connection, this.#startNode)
    try {
      await workers.lead({})
      await sleep(clock, LINGER_MS, signal)
      while (this.#requests > 0 || clock.nowMs() < this.#neededUntilMs) await sleep(clock, LOOK_MS, signal)
    } finally {
      await workers.close({})
    }
  }
}
