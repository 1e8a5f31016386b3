// A sandboxed processor of BullMQ, and a task module of Conclave.

import { threadId } from 'node:worker_threads'

export const where = () => `${process.pid}/${threadId}`

// oxlint-disable-next-line import/no-default-export -- BullMQ runs the default export
export default where
