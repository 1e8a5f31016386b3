// The worker thread that serves all stable ports of a process. An uncaught error ends the thread, and `SharedThread`
// starts another.

import { parentPort } from 'node:worker_threads'
import type { Envelope, FromProxy, ToProxy } from './messages.ts'
import { onScannerFallback } from './response-parser.ts'
import { servePort } from './serve-port.ts'

const ports = new Map<number, (message: ToProxy) => void>()

onScannerFallback(reason => {
  const message: FromProxy = { type: 'slowScanner', reason }
  for (const portId of ports.keys()) parentPort!.postMessage({ portId, message })
})

parentPort!.on('message', ({ portId, message }: Envelope<ToProxy>) => {
  if (message.type === 'create')
    ports.set(
      portId,
      servePort(message.options, reply => parentPort!.postMessage({ portId, message: reply })),
    )
  ports.get(portId)?.(message)
  if (message.type === 'close') ports.delete(portId)
})
