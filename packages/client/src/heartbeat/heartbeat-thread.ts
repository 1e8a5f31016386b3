import { once } from 'node:events'
import { Worker } from 'node:worker_threads'
import {
  leaveDeletedFolder,
  shippedFile,
  type Clock,
  type ConnectionHandler,
  type Endpoint,
  type TlsSource,
} from '@conclave/core'
import type { HubDialer } from '../hub/hub-dialer.ts'
import type { Proof, ProofHandler, ProofSettings } from '../proof/prover.ts'
import type { ClientStream } from '../session/connection.ts'
import type { FromWorker, HeartbeatWorkerData, ToWorker } from './messages.ts'
import type { SharedShortLease } from './shared-short-lease.ts'
import { SharedTime } from './shared-time.ts'
import { StallWatch } from './stall-watch.ts'

/** Back-pressure begins when this many bytes are on their way to the thread. */
const HIGH_WATER_BYTES = 1024 * 1024

export interface HeartbeatThreadOptions {
  readonly clock: Clock
  readonly tls: TlsSource | undefined
  readonly hub: HubDialer | undefined
  readonly maxReplyBytes: number
  /** The thread stops its pings when the event loop has been blocked for this time. */
  readonly maxStallMs: number
  /** The event loop was blocked for longer than `maxStallMs`. Called before any other code runs. */
  readonly onStalled: (stalledMs: number) => void
}

/**
 * A thread that owns the connections of a client and keeps them alive while the client's event loop is busy. It also watches
 * the event loop, so that a process that hangs forever loses its session.
 */
export class HeartbeatThread {
  readonly #program = shippedFile(
    'the heartbeat thread',
    () => new URL('./heartbeat-worker.js', import.meta.url),
  )
  readonly #options: HeartbeatThreadOptions
  readonly #stalls: StallWatch
  readonly #streams = new Map<number, ThreadStream>()
  #worker: Worker | undefined
  #nextId = 1

  constructor(options: HeartbeatThreadOptions) {
    this.#options = options
    this.#stalls = new StallWatch(options.clock, options.maxStallMs, options.onStalled)
  }

  start(): void {
    this.#stalls.start()
  }

  /** See `StallWatch.vouchedUntilMs`. */
  get vouchedUntilMs(): number {
    return this.#stalls.vouchedUntilMs
  }

  connect(endpoint: Endpoint): ClientStream {
    const { clock, tls } = this.#options
    this.#worker ??= this.#start()
    const id = this.#nextId++
    const stream = new ThreadStream(id, endpoint, clock, message => this.#worker?.postMessage(message))
    this.#streams.set(id, stream)
    const { buffer: answered } = stream.answered
    this.#post({
      type: 'connect',
      id,
      endpoint,
      tls: typeof tls === 'function' ? tls() : tls,
      answered,
    })
    return stream
  }

  #post(message: ToWorker): void {
    this.#worker?.postMessage(message)
  }

  #start(): Worker {
    const workerData: HeartbeatWorkerData = {
      beat: this.#stalls.beat.buffer,
      maxStallMs: this.#options.maxStallMs,
      maxReplyBytes: this.#options.maxReplyBytes,
      hubUrl: this.#options.hub?.revealUrl(),
    }
    // Do not pass on the options of the process, for example those of a debugger.
    leaveDeletedFolder()
    const worker = new Worker(this.#program, { workerData, execArgv: [] })
    let failure: Error | undefined
    worker.on('message', (message: FromWorker) => this.#onMessage(message))
    worker.on('error', error => (failure = error as Error))
    worker.on('exit', () => {
      if (this.#worker === worker) this.#worker = undefined
      const cause = new Error('the thread of the connection has ended', { cause: failure })
      for (const id of [...this.#streams.keys()]) this.#onMessage({ type: 'closed', id, error: cause })
    })
    return worker
  }

  #onMessage(message: FromWorker): void {
    const stream = this.#streams.get(message.id)
    if (message.type === 'closed') this.#streams.delete(message.id)
    stream?.on(message)
  }

  /** Resolves when the thread has sent all data and ended. */
  async close(): Promise<void> {
    this.#stalls.stop()
    if (this.#worker === undefined) return
    const ended = once(this.#worker, 'exit')
    this.#post({ type: 'exit' })
    await ended
  }
}

/** A byte stream whose socket belongs to the thread. */
class ThreadStream implements ClientStream, Proof {
  readonly remote: Endpoint
  localAddress: string | undefined
  readonly answered = new SharedTime()
  isStandalone = false
  readonly #proven = new SharedTime()
  readonly #id: number
  readonly #clock: Clock
  readonly #post: (message: ToWorker) => void
  #handler: ConnectionHandler | undefined
  #proofHandler: ProofHandler | undefined
  #untaken = 0

  constructor(id: number, remote: Endpoint, clock: Clock, post: (message: ToWorker) => void) {
    this.#id = id
    this.remote = remote
    this.#clock = clock
    this.#post = post
  }

  get answeredMs(): number {
    return this.answered.on(this.#clock)
  }

  get provenMs(): number {
    return this.#proven.on(this.#clock)
  }

  start(handler: ConnectionHandler): void {
    this.#handler = handler
  }

  on(message: FromWorker): void {
    switch (message.type) {
      case 'connected':
        this.localAddress = message.localAddress
        return this.#handler?.onConnect?.()
      case 'data': {
        const { buffer, byteOffset, length } = message.bytes
        return this.#handler?.onData(Buffer.from(buffer, byteOffset, length))
      }
      case 'taken': {
        const wasFull = this.#untaken >= HIGH_WATER_BYTES
        this.#untaken -= message.bytes
        if (wasFull && this.#untaken < HIGH_WATER_BYTES) this.#handler?.onDrain?.()
        return
      }
      case 'proven':
        this.isStandalone = message.isStandalone
        return this.#proofHandler?.onProven()
      case 'overdue':
        if (message.provenNs === this.#proven.ns) this.#proofHandler?.onOverdue()
        return
      case 'closed':
        return this.#handler?.onClose(message.error && Object.assign(message.error, { code: message.code }))
    }
  }

  keepAlive(intervalMs: number): void {
    this.#post({ type: 'keepAlive', id: this.#id, intervalMs })
  }

  prove({ shortLease: own, ...settings }: ProofSettings, handler: ProofHandler): Proof {
    // A session with a thread has only shared leases.
    const shortLease = own && { xid: own.xid, lease: (own.lease as SharedShortLease).data }
    this.#proofHandler = handler
    this.#post({ type: 'prove', id: this.#id, settings, shortLease, proven: this.#proven.buffer })
    return this
  }

  want(isWanted: boolean): void {
    this.#post({ type: 'wantProof', id: this.#id, isWanted })
  }

  write(bytes: Uint8Array): boolean {
    this.#untaken += bytes.length
    this.#post({ type: 'write', id: this.#id, bytes })
    return this.#untaken < HIGH_WATER_BYTES
  }

  pause(): void {
    this.#post({ type: 'pause', id: this.#id })
  }

  resume(): void {
    this.#post({ type: 'resume', id: this.#id })
  }

  end(): void {
    this.#post({ type: 'end', id: this.#id })
  }

  destroy(): void {
    this.#post({ type: 'destroy', id: this.#id })
  }
}
