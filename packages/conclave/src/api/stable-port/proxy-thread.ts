// The worker thread that serves all stable ports of a process. An uncaught error ends the thread, and `SharedThread`
// starts another.

import { parentPort } from 'node:worker_threads'
import type { Envelope, ToProxy } from './messages.ts'
import { servePort } from './serve-port.ts'

const ports = new Map<number, (message: ToProxy) => void>()

parentPort!.on('message', ({ portId, message }: Envelope<ToProxy>) => {
  if (message.type === 'create')
    ports.set(
      portId,
      servePort(message.options, reply => parentPort!.postMessage({ portId, message: reply })),
    )
  ports.get(portId)?.(message)
  if (message.type === 'close') ports.delete(portId)
})
