import { OpCode, type Txn } from '@conclave/protocol'
import { getAcl, setAcl } from './acl.ts'
import { create, create2, createContainer, createTtl } from './create.ts'
import { deleteNode } from './delete.ts'
import { multiRead } from './multi.ts'
import type { BodylessOperation, LongOperation, ReadOperation } from './read-operation.ts'
import { exists, getAllChildrenNumber, getChildren, getChildren2, getData } from './read-znode.ts'
import { reconfig } from './reconfig.ts'
import { getEphemerals, ping, sync, whoAmI } from './session-reads.ts'
import { setData } from './set-data.ts'
import { addWatch, checkWatches, removeWatches, setWatches, setWatches2 } from './watches.ts'
import type { AuditedOperation } from './write-operation.ts'

/** Read-only operations, by opcode. */
export const READ_OPERATIONS: ReadonlyMap<number, ReadOperation> = new Map([
  [OpCode.addWatch, addWatch],
  [OpCode.exists, exists],
  [OpCode.getAcl, getAcl],
  [OpCode.getChildren, getChildren],
  [OpCode.getChildren2, getChildren2],
  [OpCode.getData, getData],
  [OpCode.multiRead, multiRead],
  [OpCode.sync, sync],
  [OpCode.whoAmI, whoAmI],
])

/** Operations that change no znode and reply with only a header, by opcode. */
export const BODYLESS_OPERATIONS: ReadonlyMap<number, BodylessOperation> = new Map([
  [OpCode.checkWatches, checkWatches],
  [OpCode.ping, ping],
  [OpCode.removeWatches, removeWatches],
])

/** Read-only operations that can take long, by opcode. */
export const LONG_OPERATIONS: ReadonlyMap<number, LongOperation> = new Map([
  [OpCode.getAllChildrenNumber, getAllChildrenNumber],
  [OpCode.getEphemerals, getEphemerals],
  [OpCode.setWatches, setWatches],
  [OpCode.setWatches2, setWatches2],
])

/** Operations that create one transaction, by opcode. */
export const WRITE_OPERATIONS: ReadonlyMap<number, AuditedOperation<unknown, Txn>> = new Map<
  number,
  AuditedOperation<unknown, Txn>
>([
  [OpCode.create, create],
  [OpCode.create2, create2],
  [OpCode.createContainer, createContainer],
  [OpCode.createTtl, createTtl],
  [OpCode.delete, deleteNode],
  [OpCode.reconfig, reconfig],
  [OpCode.setAcl, setAcl],
  [OpCode.setData, setData],
])
