import {
  createModeFromFlags,
  CreateRequest,
  isEphemeral,
  MultiRequest,
  OpCode,
  type JuteReader,
  type MultiOp,
} from '@conclave/protocol'
import type { ZnodeAct } from './znode-rights.ts'

export type PathAct = readonly [act: ZnodeAct, path: string]

/** Returns what a request does to which znodes, or `undefined` for a request that only operators may send. Throws `ProtocolError`. */
export function actsOf(opCode: number, body: JuteReader): readonly PathAct[] | undefined {
  switch (opCode) {
    // The guard filters the events of watches instead.
    case OpCode.setWatches:
    case OpCode.setWatches2:
    case OpCode.checkWatches:
    case OpCode.removeWatches:
    case OpCode.ping:
    case OpCode.sync:
    case OpCode.auth:
    case OpCode.sasl:
    case OpCode.whoAmI:
    case OpCode.getEphemerals:
    case OpCode.closeSession:
      return []
    case OpCode.exists:
    case OpCode.getData:
    case OpCode.getAcl:
    case OpCode.getChildren:
    case OpCode.getChildren2:
    case OpCode.getAllChildrenNumber:
    case OpCode.addWatch:
      return [['read', body.string()]]
    case OpCode.create:
    case OpCode.create2:
      return [actOf({ op: 'create', ...CreateRequest.read(body) })]
    case OpCode.createContainer:
    case OpCode.createTtl:
      return [['create', body.string()]]
    case OpCode.setData:
    case OpCode.delete:
      return [['write', body.string()]]
    case OpCode.setAcl:
      return [['admin', body.string()]]
    case OpCode.multi:
    case OpCode.multiRead:
      return MultiRequest.read(body).ops.map(actOf)
    default:
      return undefined
  }
}

function actOf(part: MultiOp): PathAct {
  const { op, path } = part
  if (!('flags' in part)) return [op === 'setData' || op === 'delete' ? 'write' : 'read', path]
  const mode = op === 'create' || op === 'create2' ? createModeFromFlags(part.flags) : undefined
  return [mode !== undefined && isEphemeral(mode) ? 'hold' : 'create', path]
}
