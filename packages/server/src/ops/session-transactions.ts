import { errorCodeName, type OpCode } from '@conclave/protocol'
import type { TransactionType, TxnOf } from './write-operation.ts'

/** The timeout of the session starts when the server first hears from its client. */
export const createSession: TransactionType<TxnOf<typeof OpCode.createSession>> = {
  apply: ({ sessions }, { timeoutMs }, { sessionId }) => void sessions.add(sessionId, timeoutMs, 0),
  describe: ({ timeoutMs }) => ({ timeoutMs }),
}

export const closeSession: TransactionType<TxnOf<typeof OpCode.closeSession>> = {
  apply({ tree, sessions }, { paths }, { sessionId, zxid }) {
    for (const path of paths ?? []) tree.delete(path, zxid)
    for (const path of [...(tree.ephemerals.get(sessionId) ?? [])]) tree.delete(path, zxid)
    sessions.remove(sessionId)
  },
  describe: ({ paths }) => ({ paths: paths ?? [] }),
}

/** A refused write. It changes nothing, but has a zxid. */
export const refusal: TransactionType<TxnOf<typeof OpCode.error>> = {
  apply: () => {},
  describe: ({ errorCode }) => ({ error: errorCodeName(errorCode) ?? String(errorCode) }),
}
