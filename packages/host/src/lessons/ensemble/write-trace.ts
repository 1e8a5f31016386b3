import type { EnsembleWriteView } from '@conclave/gateway'
import { PacketType, type QuorumPacket } from './quorum-packets.ts'

type Message = EnsembleWriteView['messages'][number]

/** Stands for the client where messages name a server. */
const CLIENT = 0

/** Picks the messages of one write out of all that the servers exchange. */
export class WriteTrace {
  /** The data of the write. No other packet contains them. */
  readonly #data: string
  readonly #startMs: number
  readonly #messages: Message[] = []
  #state: EnsembleWriteView['state'] = 'waiting'
  #zxid: bigint | undefined

  constructor(data: string, startMs: number) {
    this.#data = data
    this.#startMs = startMs
  }

  get view(): EnsembleWriteView {
    const zxid = this.#zxid === undefined ? null : `0x${this.#zxid.toString(16)}`
    return { state: this.#state, zxid, messages: [...this.#messages] }
  }

  sent(serverId: number, nowMs: number): void {
    this.#add('write', CLIENT, serverId, nowMs)
  }

  /** Returns whether the packet belongs to the write. */
  saw({ type, zxid, data }: QuorumPacket, from: number, to: number, nowMs: number): boolean {
    if (type === PacketType.request && data.includes(this.#data)) return this.#add('forward', from, to, nowMs)
    if (type === PacketType.proposal && data.includes(this.#data)) {
      this.#zxid = zxid
      return this.#add('proposal', from, to, nowMs)
    }
    if (zxid !== this.#zxid) return false
    if (type === PacketType.ack) return this.#add('ack', from, to, nowMs)
    return type === PacketType.commit && this.#add('commit', from, to, nowMs)
  }

  answered(serverId: number, nowMs: number): void {
    this.#state = 'done'
    this.#add('reply', serverId, CLIENT, nowMs)
  }

  failed(state: 'refused' | 'unknown'): void {
    this.#state = state
  }

  #add(kind: Message['kind'], from: number, to: number, nowMs: number): true {
    this.#messages.push({ kind, from, to, afterMs: nowMs - this.#startMs })
    return true
  }
}
