import { once } from 'node:events'
import { createServer } from 'node:net'
import { codeOf, UsageError } from '@conclave/core'

const LAST_PORT = 65_535

/** Returns the first ports of the loopback address, from `first` upward, that no program uses. */
export async function freePorts(count: number, first: number): Promise<readonly number[]> {
  const ports: number[] = []
  for (let port = first; ports.length < count; port++) {
    if (port > LAST_PORT) throw new UsageError(`there are not ${count} free ports from ${first} on`)
    if (await isFree(port)) ports.push(port)
  }
  return ports
}

async function isFree(port: number): Promise<boolean> {
  const server = createServer()
  try {
    await once(server.listen(port, '127.0.0.1'), 'listening')
  } catch (error) {
    if (codeOf(error) === 'EADDRINUSE' || codeOf(error) === 'EACCES') return false
    throw error
  }
  server.close()
  await once(server, 'close')
  return true
}
