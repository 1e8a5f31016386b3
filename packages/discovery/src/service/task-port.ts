import { once } from 'node:events'
// oxlint-disable-next-line no-restricted-imports -- the user's own server needs real sockets
import { createServer, type AddressInfo, type Socket } from 'node:net'
import type { Endpoint } from '@conclave/core'

const LOOPBACK = '127.0.0.1'

/** Listens on a free loopback port until the tasks have finished. Resolves to `undefined` if that is impossible. */
export async function openTaskPort(
  accept: (socket: Socket) => void,
  runningTasks: Promise<void>,
): Promise<Endpoint | undefined> {
  const server = createServer({ allowHalfOpen: true }, accept).on('error', () => {})
  try {
    await once(server.listen(0, LOOPBACK), 'listening')
  } catch {
    return undefined
  }
  void runningTasks.then(() => server.close())
  return { host: LOOPBACK, port: (server.address() as AddressInfo).port }
}
