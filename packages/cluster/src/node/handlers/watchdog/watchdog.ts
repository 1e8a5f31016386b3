// The worker of a hub runs in the application's thread, so a handler that blocks also silences its link. A small thread watches
// for that. It then closes a gate, and opens a link in the worker's name (`deputy.ts`). That link names the tasks that have begun
// (`claims.ts`), so the leader keeps those, and takes all others back. The worker opens a new link when it wakes.

import { once } from 'node:events'
import { MessageChannel, Worker as Thread, type MessagePort } from 'node:worker_threads'
import {
  nodeClock,
  realClock,
  shippedFile,
  type Connection,
  type Endpoint,
  type Listener,
  type Logger,
  type Probes,
  type Timer,
} from '@conclave/core'
import type { HubConnection } from '../../../hub/application/hub-connection.ts'
import { FilteredLink } from '../../../base/link/filtered-link.ts'
import type { LinkEnd, UnstartedLink } from '../../../base/link/link.ts'
import type {
  GreetingAnswer,
  LeaderMessage,
  PoolIntroduction,
  WorkerIntroduction,
  WorkerMessage,
} from '../../../base/link/messages.ts'
import type { LeaseState } from '../../../run/permit/lease-state.ts'
import type { StartGate } from '../../../run/thread/attempt-host.ts'
import { receiveError, type SentError } from '../port-calls.ts'
import { BegunAttempts } from './begun-attempts.ts'
import { SharedState } from './shared-state.ts'
import type { ToWatchdog, WatchdogData } from './watchdog-messages.ts'

const BEAT_MS = 100

export interface WatchdogOptions {
  readonly hub: HubConnection
  readonly nodeId: string
  readonly lease: LeaseState
  readonly logger: Logger
  readonly onFailure: (error: Error) => void
}

/** The application's side of its watchdog. */
export class Watchdog {
  /** Called after a block, while the worker has no link, and before any task begins. */
  onBlocked: ((forMs: number) => void) | undefined
  /** Resolves when the thread needs no more files, or has ended. */
  readonly loaded: Promise<unknown>
  readonly #options: WatchdogOptions
  readonly #state = new SharedState()
  readonly #begun = new BegunAttempts(message => this.#tell(message))
  readonly #maxBlockedMs = new Map<string, number>()
  readonly #links = new Set<LinkEnd>()
  readonly #port: MessagePort
  readonly #thread: Thread
  readonly #stopListening: () => void
  #introduction: WorkerIntroduction | undefined
  #probes: Probes | undefined
  #timer: Timer | undefined

  /** Throws `UsageError`. */
  constructor(options: WatchdogOptions) {
    const { hub, nodeId, onFailure } = options
    const program = shippedFile(
      'the watchdog of workers',
      () => new URL('../../../../dist/bundle-watchdog-thread.cjs', import.meta.url),
    )
    const { port1, port2: port } = new MessageChannel()
    const workerData: WatchdogData = {
      url: hub.dialer.revealUrl(),
      grant: hub.dialer.grant,
      cluster: hub.options.layout.cluster,
      nodeId,
      state: this.#state.buffer,
      lease: options.lease.buffer,
      port,
    }
    this.#options = options
    this.#port = port1
    // The application's loaders, preloaded modules and debugger are not meant for this thread.
    this.#thread = new Thread(program, {
      workerData,
      transferList: [port],
      execArgv: [],
      env: {},
      resourceLimits: { maxYoungGenerationSizeMb: 2 },
    })
    this.#thread.on('error', onFailure)
    this.loaded = new Promise(resolve => this.#thread.once('message', resolve).once('exit', resolve))
    const tellSession = (): void =>
      this.#tell({ type: 'notes', notes: { session: hub.seat.seated!.session } })
    this.#stopListening = hub.seat.events.on('taken', tellSession)
    tellSession()
    this.#beat()
  }

  /** For how long the seat's session cannot expire, by the watchdog's renewals. */
  get leftMs(): number {
    return this.#state.seatUntilMs - nodeClock.wallMs()
  }

  /** Returns the function that the pool's host must ask before each attempt. */
  watchPool(pool: string, maxBlockedMs: number): StartGate {
    this.#tell({ type: 'notes', notes: { maxBlockedMs: this.#maxBlockedMs.set(pool, maxBlockedMs) } })
    return (chunk, at) => {
      if (!this.#state.beginClaim()) {
        this.#wake()
        return false
      }
      // The leader knows nothing of a call.
      if (chunk.spec.lane !== 'call')
        this.#begun.add(pool, chunk.specs?.[at] ?? chunk.spec, chunk.indexes[at]!, chunk.numbers[at]!)
      this.#state.open()
      return true
    }
  }

  readonly watchLink = (connection: Connection): UnstartedLink => {
    const link: FilteredLink = new FilteredLink(connection, this.#options.hub.options.platform.clock, {
      onIncoming: header => (this.#onIncoming(header as LeaderMessage), header),
      onOutgoing: header => this.#onOutgoing(header as GreetingAnswer | WorkerMessage),
      onClose: () => {
        this.#links.delete(link)
        if (this.#state.isTaken) this.#wake()
      },
    })
    this.#links.add(link)
    return link
  }

  /** The thread answers, so that no supervisor kills a process for a block that `maxBlockedMs` allows. */
  async serveProbes(endpoint: Endpoint, probes: Probes): Promise<Listener> {
    this.#probes = probes
    await this.loaded
    this.#tell({ type: 'probes', endpoint })
    const [answer] = (await once(this.#thread, 'message')) as [Endpoint | SentError]
    if ('message' in answer) throw receiveError(answer)
    return { endpoint: answer, close: () => this.close() }
  }

  async close(): Promise<void> {
    this.#timer?.cancel()
    this.#stopListening()
    await this.#thread.terminate()
  }

  #tell(message: ToWatchdog): void {
    this.#port.postMessage(message)
  }

  #beat(): void {
    this.#timer = realClock.setTimer(BEAT_MS, () => this.#beat())
    this.#state.beat(this.#probes?.isReady() === true)
    if (this.#state.isTaken) this.#wake()
  }

  /** The old link may still deliver tasks that the leader has taken back, so the gate opens only after its end. */
  #wake(): void {
    for (const link of this.#links) link.destroy()
    if (this.#links.size > 0) return
    this.onBlocked?.(Math.max(1, this.#state.blockedMs))
    this.#state.beat(this.#probes?.isReady() === true)
    this.#state.open()
  }

  #onIncoming(message: LeaderMessage): void {
    if (message.type === 'release') this.#begun.remove(message.pool!, message.jobId, message.indexes)
    else if (message.type === 'drop') this.#begun.remove(message.pool!, message.jobId)
  }

  #onOutgoing(message: GreetingAnswer | WorkerMessage): void {
    if (message.type === 'welcome') {
      for (const { name, held } of message.pools ?? []) this.#begun.keepOnly(name, held)
      this.#introduce(message)
    } else if (message.type === 'poolOpened')
      this.#replacePool(message.introduction.name, message.introduction)
    else if (message.type === 'poolClosed') this.#replacePool(message.pool!, undefined)
  }

  #replacePool(name: string, pool: PoolIntroduction | undefined): void {
    const others = this.#introduction!.pools!.filter(each => each.name !== name)
    this.#begun.keepOnly(name, pool?.held ?? [])
    this.#introduce({ ...this.#introduction!, pools: others.concat(pool ?? []) })
  }

  #introduce(introduction: WorkerIntroduction): void {
    this.#introduction = introduction
    this.#tell({ type: 'notes', notes: { introduction } })
  }
}
