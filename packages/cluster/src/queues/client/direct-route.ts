import { NoAuthError, NoNodeError } from '@conclave/client'
import type { BackoffOptions } from '@conclave/core'
import { NodeCache } from '@conclave/recipes'
import { taskEvents } from '../../jobs/job-events.ts'
import type { TaskEvent } from '../../base/tasks/task-event.ts'
import { ownerNameOf } from '../../storage/values/queued-owner.ts'
import { ValueClient } from '../../storage/values/value-client.ts'
import type { ValueReference } from '../../storage/values/value-reference.ts'
import { numberAt, reserveNumbers } from '../../base/znodes/counter.ts'
import { ignoring } from '../../base/znodes/ignoring.ts'
import { onDataLost } from '../../base/znodes/lost-data.ts'
import { untilAnswered } from '../../base/znodes/until-answered.ts'
import { decodeLeaderAddress } from '../model/leader-address.ts'
import type { QueueSource } from './leader-connection.ts'
import type { LeaderFinder, LeaderListener, LeaderState, QueueRoute } from './queue-route.ts'
import { ensureQueues } from './registration.ts'
import { whyUnserved } from './unserved.ts'

/** The route of a process that has access to the znodes of its cluster. */
export class DirectRoute implements QueueRoute {
  readonly hasInbox = true
  readonly outageMs = undefined
  /** A link is replaced after this much silence, because its leader may be frozen. */
  readonly silenceMs = 3_000
  readonly backoff: BackoffOptions = { baseMs: 20, maxMs: 2_000 }
  readonly trouble = undefined
  readonly #source: QueueSource

  constructor(source: QueueSource) {
    this.#source = source
  }

  get sessionId(): bigint | undefined {
    const { zk } = this.#source
    return zk.state === 'lost' ? undefined : zk.sessionId
  }

  get isSessionSafe(): boolean {
    return this.#source.zk.sessionDeadlineMs > this.#source.platform.clock.nowMs()
  }

  refusalOf(): undefined {
    return undefined
  }

  async hasQueues(): Promise<boolean> {
    return (await this.#source.zk.exists(this.#source.layout.queues.root)) !== null
  }

  prepare(): Promise<void> {
    return ensureQueues(this.#source)
  }

  findLeader(listener: LeaderListener): LeaderFinder {
    const { zk, layout, network } = this.#source
    const keeper = new NodeCache(zk, layout.queues.keeper)
    onDataLost(keeper, () => listener.onLost(keeper.current === undefined))
    for (const name of ['added', 'changed'] as const) keeper.on(name, () => listener.onAddress())
    // A restore empties the address, and deletes the znodes of all producers.
    keeper.on('changed', ({ data }) => data === null && listener.onLost(false))
    return {
      get address() {
        return decodeLeaderAddress(keeper.current)
      },
      start: async () => (await Promise.all([network.open(), keeper.start()]))[0],
      close: () => keeper.close(),
    }
  }

  register(count: number, signal: AbortSignal): ReturnType<QueueRoute['register']> {
    const { zk, layout } = this.#source
    const register = async (): ReturnType<QueueRoute['register']> => {
      // Only a write tells the time of the servers.
      const { mtime } = await zk.setData(layout.queues.producers, null)
      const producer = await reserveNumbers(zk, layout, { count, floor: numberAt(mtime) })
      await zk.create(layout.queues.producer(producer), String(count), { mode: 'ephemeral' })
      return { producer, sessionId: zk.session.sessionId }
    }
    const orCreate = async (error: unknown): ReturnType<QueueRoute['register']> => {
      // Near the end of a restore, the folder exists, but takes no producer yet.
      if (!(error instanceof NoNodeError || error instanceof NoAuthError)) throw error
      await this.prepare()
      return register()
    }
    return untilAnswered(zk, () => register().catch(orCreate), signal)
  }

  beginUpload(owner: string, signal: AbortSignal): Promise<bigint | undefined> {
    const { zk, layout } = this.#source
    const path = layout.queues.producer(ownerNameOf(owner))
    const create = async (): Promise<bigint | undefined> => {
      await this.prepare()
      signal.throwIfAborted()
      const created = await zk.create(path, null, { mode: 'ephemeral' }).catch(ignoring('NODE_EXISTS'))
      return (created?.stat ?? (await zk.exists(path)))?.ephemeralOwner
    }
    return untilAnswered(zk, create, signal)
  }

  /** The znode ends with its session at the latest. */
  release(name: number | string): void {
    const { zk, layout } = this.#source
    untilAnswered(zk, () => zk.delete(layout.queues.producer(name))).catch(() => {})
  }

  readValue(reference: ValueReference, signal: AbortSignal): Promise<unknown> {
    return new ValueClient(this.#source).parse(reference.owner!, reference, signal)
  }

  events(...question: Parameters<QueueRoute['events']>): AsyncIterable<TaskEvent> {
    return taskEvents(this.#source, ...question)
  }

  whyUnserved(connection: LeaderState | undefined): Promise<string | undefined> {
    return whyUnserved(this.#source, connection)
  }
}
