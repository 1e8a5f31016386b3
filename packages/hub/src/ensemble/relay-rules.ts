// What a hub changes in the requests to its own Apache ZooKeeper. Each frame here includes its length.

import { createHmac } from 'node:crypto'
import { HUB_ACCESS_PATH } from '@conclave/cluster'
import { isHeartbeatPath, JuteReader, MultiRequest, OpCode } from '@conclave/protocol'
import type { Fullness } from '@conclave/server'
import { SMALL_WRITE_BYTES } from '../server/room-rules.ts'

/** No application may create it. */
export const ABSENT_PATH = `${HUB_ACCESS_PATH}/absent/absent`

/** The leader needs room to drain what there is. */
const LEADER_RESERVE = 1.4
/** The heap for a znode, a watch and a connection, besides their data. */
const OVERHEAD_BYTES = { zk_znode_count: 500, zk_watch_count: 300, zk_num_alive_connections: 30_000 }

/** Reads the answer to `mntr`. Returns `undefined` for a server that does not serve. */
export function fullnessOf(figures: string, znodeBytes: number): Fullness | undefined {
  let bytes = 0
  for (const [name, each] of Object.entries({ zk_approximate_data_size: 1, ...OVERHEAD_BYTES }))
    bytes += each * Number(new RegExp(`^${name}\\t(\\d+)`, 'm').exec(figures)?.[1])
  if (Number.isNaN(bytes)) return undefined
  return bytes <= znodeBytes ? 'roomy' : bytes <= LEADER_RESERVE * znodeBytes ? 'nearly' : 'full'
}

/** Reads, deletes, heartbeats of short leases and changes of the secrets always fit. Throws `ProtocolError`. */
export function fits(request: Buffer, fullness: Fullness, isApplication: boolean): boolean {
  if (fullness === 'roomy' || (fullness === 'nearly' && !isApplication)) return true
  return growthOf(request) <= (fullness === 'full' && isApplication ? 0 : SMALL_WRITE_BYTES)
}

const GROWING: readonly number[] = [
  OpCode.create,
  OpCode.create2,
  OpCode.createContainer,
  OpCode.createTtl,
  OpCode.setData,
  OpCode.setAcl,
]

function growthOf(request: Buffer): number {
  const reader = new JuteReader(request, 8, request.length)
  const opCode = reader.int32()
  if (opCode === OpCode.setData) {
    const path = reader.string()
    if (path === HUB_ACCESS_PATH || (isHeartbeatPath(path) && reader.int32() <= 0)) return 0
  }
  if (opCode !== OpCode.multi) return GROWING.includes(opCode) ? request.length : 0
  const { ops } = MultiRequest.read(reader)
  return ops.reduce((sum, op) => sum + ('data' in op ? op.path.length + (op.data?.length ?? 0) : 0), 0)
}

/** Clients use no negative xids besides those of `SpecialXid`. */
export const FILLER_XID = -64
const AVERAGE_TRANSACTION_BYTES = 64 * 1024

const FILLER = Buffer.alloc(20 + ABSENT_PATH.length, 0xff)
for (const [at, value] of [FILLER.length - 4, FILLER_XID, OpCode.delete, ABSENT_PATH.length].entries())
  FILLER.writeInt32BE(value, 4 * at)
FILLER.write(ABSENT_PATH, 16)

/**
 * Apache keeps up to three copies of its last 500 transactions, whatever their size. A delete that fails is a tiny transaction too.
 * So these fillers after a large request bound that cache at 100 MB, where it would reach 1.5 GB.
 */
export function fillersAfter(request: Buffer): readonly Buffer[] {
  return new Array<Buffer>(Math.floor(request.length / AVERAGE_TRANSACTION_BYTES)).fill(FILLER)
}

const SESSION_ID_AT = { request: 20, reply: 12 }
const PASSWORD_BYTES = 16

/**
 * Everybody can compute Apache's password from the id of a session, and so end the sessions of others. Clients of a hub therefore
 * know a masked password. Masking it again restores it.
 */
export function maskPassword(handshake: Buffer, kind: 'request' | 'reply', key: string): Buffer {
  const [masked, at] = [Buffer.from(handshake), SESSION_ID_AT[kind]]
  if (masked.readBigInt64BE(at) === 0n || masked.readInt32BE(at + 8) !== PASSWORD_BYTES) return masked
  const mask = createHmac('sha256', key)
    .update(masked.subarray(at, at + 8))
    .digest()
  for (let i = 0; i < PASSWORD_BYTES; i++) masked[at + 12 + i]! ^= mask[i]!
  return masked
}
