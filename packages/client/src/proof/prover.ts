import { MachineRunner, type Clock } from '@conclave/core'
import { ErrorCode, exists, multi, sync, type JuteReader } from '@conclave/protocol'
import { CONFIG_PATH } from '../requests/calls.ts'
import {
  ProofMachine,
  SAMPLE_PART,
  type ProofEffect,
  type ProofEvent,
  type ProofRequest,
} from './proof-machine.ts'
import { ShortLeaseKeeper, type RequestChannel, type ShortLeaseSettings } from './short-lease-keeper.ts'

/** The proof of a session on one connection. It runs in the thread that owns the socket. */
export interface Proof {
  /** The session cannot expire before this time plus its timeout, in monotonic milliseconds. */
  readonly provenMs: number
  /** If `true`, every reply is a proof. */
  readonly isStandalone: boolean
  /** Sets whether anybody relies on the proof. */
  want(isWanted: boolean): void
}

export interface ProofSettings {
  /** The negotiated session timeout. */
  readonly timeoutMs: number
  /** Whether the handshake has created the session. */
  readonly hasCreatedSession: boolean
  /** The xid of the proof's requests. No other request has it. */
  readonly xid: number
  /** Present if the client has the option `shortLease`. */
  readonly shortLease?: ShortLeaseSettings | undefined
}

export interface ProofHandler {
  /** The proof or the short lease has changed. */
  onProven(): void
  /** The server has left a request of the proof unanswered for too long. */
  onOverdue(): void
}

/** Whether a reply with this xid belongs to the prover with these settings. */
export function isProofXid(xid: number, settings: ProofSettings | undefined): boolean {
  return settings !== undefined && (xid === settings.xid || xid === settings.shortLease?.xid)
}

/** What a prover needs of its connection. */
export interface ProofChannel extends RequestChannel {
  /** When the client sent the handshake. */
  readonly greetedMs: number
  /** When the last data arrived. */
  readonly heardMs: number
}

/** A check with one of these results has passed the leader's check of the session, and a quorum has logged it. */
const COMMITTED: readonly number[] = [ErrorCode.noNode, ErrorCode.noAuth]

/** Sends the requests that a proof machine asks for, and reads their replies. */
export class Prover implements Proof {
  readonly #xid: number
  readonly #keeper: ShortLeaseKeeper | undefined
  readonly #channel: ProofChannel
  readonly #clock: Clock
  readonly #machine: ProofMachine
  readonly #runner: MachineRunner<ProofEvent, ProofEffect>
  readonly #sampleMs: number
  /** The machine needs no answers to requests before this time. */
  #nextSampleMs = -Infinity
  #inFlight: { readonly request: ProofRequest; readonly sentMs: number } | undefined
  #answeredMs = -Infinity
  #isWanted = false
  #isPaused = false

  constructor(channel: ProofChannel, clock: Clock, settings: ProofSettings, handler: ProofHandler) {
    this.#xid = settings.xid
    this.#channel = channel
    this.#clock = clock
    this.#sampleMs = settings.timeoutMs * SAMPLE_PART
    this.#machine = new ProofMachine({ ...settings, greetedMs: channel.greetedMs })
    this.#runner = new MachineRunner(this.#machine, clock, {
      run: effect => {
        if (effect.type === 'send') this.#send(effect.request)
        else if (effect.type === 'proven') handler.onProven()
        else handler.onOverdue()
      },
      wakeEvent: () => ({ type: 'wake', heardMs: channel.heardMs }),
    })
    const { shortLease } = settings
    this.#keeper = shortLease && new ShortLeaseKeeper(channel, clock, shortLease, () => handler.onProven())
    if (this.#keeper?.hasLease === true) this.#tellMachines()
  }

  get provenMs(): number {
    return this.#machine.provenMs
  }

  get isStandalone(): boolean {
    return this.#machine.isStandalone
  }

  /** When the prover sent its last answered request. */
  get answeredMs(): number {
    return this.#answeredMs
  }

  want(isWanted: boolean): void {
    this.#isWanted = isWanted
    this.#tellMachines()
  }

  /** While it is paused, the prover sends nothing, because its requests keep the session alive. */
  pause(isPaused: boolean): void {
    this.#isPaused = isPaused
    this.#tellMachines()
  }

  /** The server has answered a ping or a request that the client sent at this time. */
  onAnswered(sentMs: number): void {
    if (sentMs < this.#nextSampleMs) return
    this.#nextSampleMs = sentMs + this.#sampleMs
    this.#runner.step({ type: 'answered', sentMs })
  }

  /** A reply for which `isProofXid` holds. Throws `ProtocolError` if it cannot be read. */
  onReply(xid: number, zxid: bigint, errorCode: number, reader: JuteReader): void {
    if (xid === this.#keeper?.xid) {
      this.#keeper.onReply(errorCode, reader)
      return this.#tellMachines()
    }
    if (this.#inFlight === undefined) return
    const { request, sentMs } = this.#inFlight
    this.#answeredMs = sentMs
    this.#inFlight = undefined
    if (request === 'read') {
      const isStandalone = errorCode === 0 && showsStandalone(zxid, reader)
      this.#runner.step({ type: 'identified', isStandalone })
      if (this.#keeper !== undefined) this.#tellMachines()
    } else {
      const hasSucceeded = errorCode === 0 && (request === 'sync' || showsCommit(reader))
      this.#runner.step({ type: hasSucceeded ? 'succeeded' : 'failed' })
    }
  }

  close(): void {
    this.#runner.close()
    this.#keeper?.close()
  }

  /** A short lease keeps the proof running even without contenders, because only the proof leaves a silent server in time. */
  #tellMachines(): void {
    this.#keeper?.want(this.#isWanted && this.#machine.isEnsemble, this.#isPaused)
    const isWanted = (this.#isWanted || this.#keeper?.hasLease === true) && !this.#isPaused
    this.#runner.step({ type: 'wanted', isWanted })
  }

  #send(request: ProofRequest): void {
    const path = CONFIG_PATH
    this.#inFlight = { request, sentMs: this.#clock.nowMs() }
    if (request === 'read') this.#channel.sendSpecial(this.#xid, exists, { path, watch: false })
    else if (request === 'sync') this.#channel.sendSpecial(this.#xid, sync, { path })
    else this.#channel.sendSpecial(this.#xid, multi, { ops: [{ op: 'check', path, version: -1 }] })
  }
}

/**
 * An ensemble lists its members in the configuration, and counts its elections in the upper half of the zxid. Neither sign is
 * enough if the ensemble has started from the data of a standalone server. Its leader can then have an empty configuration,
 * and its followers keep the old zxid until the first write.
 */
function showsStandalone(zxid: bigint, reader: JuteReader): boolean {
  return exists.response.read(reader).stat.dataLength === 0 && zxid >> 32n === 0n
}

function showsCommit(reader: JuteReader): boolean {
  const [result] = multi.response.read(reader).results
  return result !== undefined && (result.op !== 'error' || COMMITTED.includes(result.errorCode))
}
