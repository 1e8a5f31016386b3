// The messages that the servers exchange on their topic. Replicas of two releases share a topic, so add only optional fields.

/** The pending packets of one server may have this size together. */
export const MAX_OUTBOX_BYTES = 32 << 20

/** Receivers confirm each piece whose `serial` is a multiple of this number. */
export const PIECES_PER_RECEIPT = 4

interface Numbered {
  readonly from: string
  /** Grows with each frame of the sender, so that receivers can drop a repeated frame. */
  readonly number: number
  /** The sender has dropped packets before this frame. */
  readonly followsLoss?: boolean | undefined
}

/** A part of one large packet, which is deflated and then encoded as Base64. */
export interface Piece {
  readonly text: string
  readonly index: number
  readonly count: number
  /** Counts all pieces of the sender. */
  readonly serial: number
}

export type Content = { readonly packets: readonly string[] } | { readonly piece: Piece }

export type Frame = Numbered & Content

/** Tells the sender `to` that `from` has read its pieces up to the serial `confirms`. */
export interface Receipt {
  readonly from: string
  readonly to: string
  readonly confirms: number
}
