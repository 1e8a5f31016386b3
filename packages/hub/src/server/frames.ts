import { OpCode } from '@conclave/protocol'

/** The xid, the zxid and the error code. */
export const REPLY_HEAD_BYTES = 16

/** Replies must keep their order. So this request takes the place of a refused request, and `refusalOf` changes its reply. */
export function syncRequest(xid: number): Buffer {
  const frame = Buffer.alloc(17, '/')
  for (const [at, value] of [frame.length - 4, xid, OpCode.sync, '/'.length].entries())
    frame.writeInt32BE(value, 4 * at)
  return frame
}

export function refusalOf(reply: Buffer, errorCode: number): Buffer {
  const frame = Buffer.from(reply.subarray(0, 4 + REPLY_HEAD_BYTES))
  frame.writeInt32BE(REPLY_HEAD_BYTES)
  frame.writeInt32BE(errorCode, REPLY_HEAD_BYTES)
  return frame
}
