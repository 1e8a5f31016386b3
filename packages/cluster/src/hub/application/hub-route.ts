import { abortAfter, messageOf, sleep, type BackoffOptions } from '@conclave/core'
import type { EventsOptions } from '../../jobs/job-events.ts'
import type {
  LeaderFinder,
  LeaderListener,
  LeaderState,
  QueueRoute,
} from '../../queues/client/queue-route.ts'
import type { TaskEvent } from '../../base/tasks/task-event.ts'
import type { ValueReference } from '../../storage/values/value-reference.ts'
import { queueRefusal } from '../protocol/scopes.ts'
import type { HubConnection } from './hub-connection.ts'
import { hubEvents } from './hub-events.ts'
import type { HubRequests } from './hub-requests.ts'

/** The caller has already timed out. */
const REASON_MS = 1_000
const PREPARE_RETRY_DELAY_MS = 1_000

/** The route of an application whose hub writes the znodes for it, and passes its link on to the leader. */
export class HubRoute implements QueueRoute {
  readonly hasInbox = false
  readonly outageMs: number
  /** A silent link is never replaced. A tunnel has heartbeats of its own, and may be slow. */
  readonly silenceMs = Infinity
  /** A hub announces no new leader, and an attempt needs no handshake. */
  readonly backoff: BackoffOptions = { baseMs: 20, maxMs: 250 }
  readonly #connection: HubConnection
  readonly #requests: HubRequests

  constructor(connection: HubConnection) {
    this.#connection = connection
    this.#requests = connection.requests
    this.outageMs = connection.requests.outageMs
  }

  get trouble(): string | undefined {
    return this.#connection.seat.trouble
  }

  refusalOf(act: Parameters<QueueRoute['refusalOf']>[0]): Error | undefined {
    return queueRefusal(this.#connection.dialer.grant!, act)
  }

  putValue(owner: string, text: string, signal: AbortSignal): Promise<ValueReference> {
    return this.#connection.values.put(owner, text, { signal })
  }

  get sessionId(): bigint {
    return this.#connection.seat.sessionId
  }

  get isSessionSafe(): boolean {
    return this.#connection.seat.leftMs > 0
  }

  hasQueues(): Promise<boolean> {
    return this.#requests.ask('queues.exist', [])
  }

  prepare(signal: AbortSignal): Promise<void> {
    return this.#requests.ask('queues.prepare', [], { signal, isPatient: true })
  }

  /** The link follows the seat, so that no frame reaches a cluster that was restored unnoticed. */
  findLeader(listener: LeaderListener): LeaderFinder {
    const { seat, dialer } = this.#connection
    const closing = new AbortController()
    const ends = [
      seat.events.on('taken', () => listener.onAddress()),
      seat.events.on('replaced', () => listener.onLost(false)),
      seat.events.on('replaced', () => void this.#prepareAgain(closing.signal)),
      (): void => closing.abort(),
    ]
    return {
      get address() {
        return seat.isTaken ? { nodeId: 'hub', endpoint: dialer.endpoint } : undefined
      },
      start: () => Promise.resolve({ connect: () => dialer.open('link') }),
      close: () => Promise.resolve(ends.forEach(end => end())),
    }
  }

  /** A hub with an empty disk accepts no link until the znodes of the queues exist. A running restore refuses to create them. */
  async #prepareAgain(signal: AbortSignal): Promise<void> {
    const { platform, logger } = this.#connection.options
    while (!signal.aborted) {
      try {
        return await this.prepare(signal)
      } catch (error) {
        logger.log('debug', 'cannot prepare the queues', { reason: messageOf(error) })
      }
      await sleep(platform.clock, PREPARE_RETRY_DELAY_MS, signal).catch(() => {})
    }
  }

  register(count: number, signal: AbortSignal): ReturnType<QueueRoute['register']> {
    return this.#requests.ask('queues.register', [count], { signal, isPatient: true })
  }

  beginUpload(owner: string, signal: AbortSignal): Promise<bigint | undefined> {
    return this.#requests.ask('queues.upload', [owner], { signal, isPatient: true })
  }

  release(name: number | string): void {
    this.#requests.ask('queues.release', [name], { isPatient: true }).catch(() => {})
  }

  readValue(reference: ValueReference, signal: AbortSignal): Promise<unknown> {
    return this.#connection.values.parse(reference.owner!, reference, signal)
  }

  events(
    id: string,
    untilOver: (signal: AbortSignal) => Promise<unknown>,
    options: EventsOptions,
  ): AsyncIterable<TaskEvent> {
    async function* input(signal: AbortSignal): AsyncGenerator<string> {
      await untilOver(signal)
      yield 'over'
    }
    return hubEvents(this.#requests, 'task.events', id, options, { input })
  }

  async whyUnserved(leader: LeaderState | undefined): Promise<string | undefined> {
    const { seat, options } = this.#connection
    if (seat.trouble !== undefined || leader?.isOpen === true) return seat.trouble
    const signal = abortAfter(options.platform.clock, REASON_MS)
    return this.#requests.ask('queues.unserved', [], { signal }).catch(() => undefined)
  }
}
