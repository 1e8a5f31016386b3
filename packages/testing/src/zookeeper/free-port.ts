import { randomInt } from 'node:crypto'
import { createServer, type Server } from 'node:net'

/**
 * Below the ephemeral port range (Linux from 32768, others from 49152), so that no outgoing connection takes the port.
 * Above 10080, the highest port that `fetch` refuses.
 */
const FIRST_PORT = 10_100
/** A local ensemble also takes the ports that follow the one that it is given, so each caller gets a block. */
const BLOCK_SIZE = 10
const BLOCKS = 1_990
const MAX_MARKERS = 100

/**
 * A port looks free until its server has started, and during each restart. So this process listens on the last port of each block
 * that it has handed out. Other processes see these markers, and the system removes them when this process ends.
 */
const markers: Server[] = []

/**
 * Returns a free port of the loopback address. No process gets it from this function again until the caller has ended, or has
 * asked for about 100 further ports. Use port 0 if the server supports it, because other programs can still take this port first.
 */
export async function freePort(): Promise<number> {
  for (;;) {
    const port = FIRST_PORT + randomInt(BLOCKS) * BLOCK_SIZE
    const marker = await listenOn(port + BLOCK_SIZE - 1)
    if (marker === undefined) continue
    markers.push(marker.unref())
    if (markers.length > MAX_MARKERS) await close(markers.shift()!)
    const probe = await listenOn(port)
    if (probe === undefined) continue
    await close(probe)
    return port
  }
}

/** Returns `undefined` if the port is taken. */
function listenOn(port: number): Promise<Server | undefined> {
  return new Promise((resolve, reject) => {
    const server = createServer(socket => socket.destroy())
    server.once('error', (error: NodeJS.ErrnoException) => {
      if (error.code === 'EADDRINUSE' || error.code === 'EACCES') resolve(undefined)
      else reject(error)
    })
    server.listen({ port, host: '127.0.0.1', exclusive: true }, () => resolve(server))
  })
}

function close(server: Server): Promise<void> {
  return new Promise(resolve => server.close(() => resolve()))
}
