import { TypedEmitter } from '@conclave/core'
import {
  ClusterObserver,
  type ClusterObserverEvents,
  type ClusterObserverOptions,
} from '../../operations/observe/cluster-observer.ts'
import type { ClusterStatus } from '../../operations/observe/status.ts'
import type { HubRequests } from './hub-requests.ts'

type NamedEvent = {
  [Name in keyof ClusterObserverEvents]: [Name, ClusterObserverEvents[Name]]
}[keyof ClusterObserverEvents]

/** Repeats the events of the hub's observer. */
export class HubObserver extends ClusterObserver {
  readonly #requests: HubRequests
  readonly #events = new TypedEmitter<ClusterObserverEvents>()
  readonly #closing = new AbortController()
  #status!: ClusterStatus

  constructor(options: ClusterObserverOptions, requests: HubRequests) {
    super(options)
    this.#requests = requests
  }

  override get status(): ClusterStatus {
    return this.#status
  }

  override on<Name extends keyof ClusterObserverEvents>(
    name: Name,
    listener: (event: ClusterObserverEvents[Name]) => void,
  ): () => void {
    return this.#events.on(name, listener)
  }

  override async start(): Promise<void> {
    this.#status = await this.#requests.ask('status', [])
    const onItem = ([name, event]: NamedEvent): void => {
      if (name === 'status') this.#status = event
      this.#events.emit(name, event)
    }
    // It ends only with this observer, or with the connection.
    this.#requests
      .ask('observe', [], { signal: this.#closing.signal, isPatient: true, onItem })
      .catch(() => {})
  }

  override close(): Promise<void> {
    this.#closing.abort()
    return super.close()
  }
}
