/**
 * Keeps a session alive while the event loop of its client is busy. This thread owns the connections, passes on their bytes,
 * sends pings and proves the session. It stops when the client's event loop has been blocked for too long. A process that
 * hangs must lose its session and its locks.
 */
import { parentPort, workerData } from 'node:worker_threads'
import {
  codeOf,
  nodeClock,
  nodeNetwork,
  tlsNetwork,
  type Clock,
  type Connection,
  type Timer,
} from '@conclave/core'
import {
  FrameDecoder,
  JuteReader,
  JuteWriter,
  ping,
  ReplyHeader,
  SpecialXid,
  type Operation,
} from '@conclave/protocol'
import { HubDialer } from '../hub/hub-dialer.ts'
import { isProofXid, Prover, type ProofChannel, type ProofSettings } from '../proof/prover.ts'
import type { FromWorker, HeartbeatWorkerData, ToWorker } from './messages.ts'
import { SharedShortLease } from './shared-short-lease.ts'
import { processNs, SharedTime, toNs } from './shared-time.ts'

const port = parentPort!
const { beat, maxStallMs, maxReplyBytes, hubUrl } = workerData as HeartbeatWorkerData
const hub = hubUrl === undefined ? undefined : new HubDialer(hubUrl)
const clientBeat = new SharedTime(beat)
const connections = new Map<number, KeptConnection>()
/** Its scale is that of `SharedTime`. */
const clock: Clock = { ...nodeClock, nowMs: () => Number(processNs()) / 1e6 }

function tell(message: FromWorker): void {
  port.postMessage(message)
}

class KeptConnection implements ProofChannel {
  greetedMs = Infinity
  heardMs = 0
  readonly #stream: Connection
  readonly #answered: SharedTime
  readonly #onTaken: () => void
  /** Finds the replies to pings and proofs. The client handles all other replies. */
  readonly #decoder = new FrameDecoder(maxReplyBytes)
  /** When the thread sent the unanswered pings. */
  readonly #pingsMs: number[] = []
  #untaken = 0
  #timer: Timer | undefined
  #prover: Prover | undefined
  #proofSettings: ProofSettings | undefined
  /** The client hung at the time of the last ping, and has sent nothing since. */
  #isClientHanging = false

  constructor({ id, endpoint, tls, answered }: Extract<ToWorker, { type: 'connect' }>) {
    this.#answered = new SharedTime(answered)
    this.#onTaken = () => {
      tell({ type: 'taken', id, bytes: this.#untaken })
      this.#untaken = 0
    }
    this.#stream = (hub ?? (tls === undefined ? nodeNetwork : tlsNetwork(tls))).connect(endpoint)
    this.#stream.start({
      onConnect: () => tell({ type: 'connected', id, localAddress: this.#stream.localAddress }),
      onData: bytes => {
        this.heardMs = clock.nowMs()
        this.#lookForOwnReplies(bytes)
        tell({ type: 'data', id, bytes })
      },
      onDrain: this.#onTaken,
      onClose: error => {
        this.#timer?.cancel()
        this.#prover?.close()
        connections.delete(id)
        tell({ type: 'closed', id, error, code: codeOf(error) })
      },
    })
  }

  on(message: Exclude<ToWorker, { type: 'connect' | 'exit' }>): void {
    switch (message.type) {
      case 'write':
        if (this.#isClientHanging) this.#updateProver({ isClientHanging: false })
        // The first write is the handshake.
        this.greetedMs = Math.min(this.greetedMs, clock.nowMs())
        this.#untaken += message.bytes.length
        if (this.#stream.write(message.bytes)) this.#onTaken()
        return
      case 'keepAlive':
        return this.#pingEvery(message.intervalMs)
      case 'prove':
        return this.#prove(message)
      case 'wantProof':
        this.#prover?.want(message.isWanted)
        return this.#updateProver({ isClientHanging: false })
      case 'destroy':
        // The prover of the next connection may start before this socket has closed.
        this.#prover?.close()
        return this.#stream.destroy()
      case 'pause':
      case 'resume':
      case 'end':
        return this.#stream[message.type]()
    }
  }

  sendSpecial<Request>(xid: number, operation: Operation<Request, unknown>, request: Request): void {
    const writer = new JuteWriter()
    writer.int32(0)
    writer.int32(xid)
    writer.int32(operation.opCode)
    operation.request.write(writer, request)
    writer.patchInt32(0, writer.length - 4)
    this.#stream.write(writer.detach())
  }

  /** A busy connection gets pings, too. A proof begins with an answered request, and the thread knows only its own. */
  #pingEvery(intervalMs: number): void {
    this.#timer = clock.setTimer(intervalMs, () => {
      this.#pingEvery(intervalMs)
      this.#updateProver({ isClientHanging: clientBeat.ageMs > maxStallMs })
      if (this.#isClientHanging) return
      this.#pingsMs.push(clock.nowMs())
      this.sendSpecial(SpecialXid.ping, ping, undefined)
    })
  }

  #prove({ id, settings: common, shortLease, proven: buffer }: Extract<ToWorker, { type: 'prove' }>): void {
    const settings = (this.#proofSettings = {
      ...common,
      shortLease: shortLease && { ...shortLease, lease: new SharedShortLease(shortLease.lease, clock) },
    })
    const proven = new SharedTime(buffer)
    const onProven = (): void => {
      if (prover.provenMs > -Infinity) proven.set(toNs(prover.provenMs))
      tell({ type: 'proven', id, isStandalone: prover.isStandalone })
    }
    const onOverdue = (): void => tell({ type: 'overdue', id, provenNs: proven.ns })
    const prover: Prover = new Prover(this, clock, settings, { onProven, onOverdue })
    this.#prover = prover
    if (settings.hasCreatedSession) onProven()
  }

  #updateProver({ isClientHanging }: { readonly isClientHanging: boolean }): void {
    this.#isClientHanging = isClientHanging
    this.#prover?.pause(isClientHanging)
  }

  #lookForOwnReplies(bytes: Buffer): void {
    try {
      this.#decoder.push(bytes, (buffer, start, end) => {
        const xid = end - start < 4 ? 0 : buffer.readInt32BE(start)
        if (xid === SpecialXid.ping) return this.#onPingReply()
        if (!isProofXid(xid, this.#proofSettings)) return
        const reader = new JuteReader(buffer, start, end)
        const { zxid, errorCode } = ReplyHeader.read(reader)
        this.#prover!.onReply(xid, zxid, errorCode, reader)
      })
    } catch {
      // The client gets the same bytes and reports the error.
      this.#stream.destroy()
    }
  }

  #onPingReply(): void {
    const sentMs = this.#pingsMs.shift()
    if (sentMs === undefined) return
    this.#answered.set(toNs(sentMs))
    this.#prover?.onAnswered(sentMs)
  }
}

port.on('message', (message: ToWorker) => {
  // The thread sends the remaining data and then ends by itself.
  if (message.type === 'exit') port.close()
  else if (message.type === 'connect') connections.set(message.id, new KeptConnection(message))
  else connections.get(message.id)?.on(message)
})
